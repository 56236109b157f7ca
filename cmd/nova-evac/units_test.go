package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// systemd restarts a unit together with the one that it is part of. Without an order, it starts beside the old process.
func TestUnitsStartAfterWhatTheyArePartOf(t *testing.T) {
	for _, pattern := range []string{"packaging/*.service", "../../ansible/roles/install/templates/kolla/*.service.j2"} {
		files, _ := filepath.Glob(pattern)
		if len(files) == 0 {
			t.Errorf("nothing matches %s", pattern)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			settings := map[string][]string{}
			for line := range strings.Lines(string(text)) {
				key, value, _ := strings.Cut(line, "=")
				settings[key] = append(settings[key], strings.Fields(value)...)
			}
			for _, unit := range settings["PartOf"] {
				if !slices.Contains(settings["After"], unit) {
					t.Errorf("%s lacks After=%s", file, unit)
				}
			}
		}
	}
}
