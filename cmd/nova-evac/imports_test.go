package main

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// documentedLayers returns the layer of each package, from CONTRIBUTING.md. The top layer is 1.
func documentedLayers(t *testing.T) map[string]int {
	page, err := os.ReadFile("../../CONTRIBUTING.md")
	if err != nil {
		t.Fatal(err)
	}
	layers := map[string]int{}
	for layer, rows := range strings.Split(string(page), "\n| **") {
		for _, row := range regexp.MustCompile("(?m)^\\| `pkg/(\\w+)`").FindAllStringSubmatch(rows, -1) {
			layers[row[1]] = layer
		}
	}
	return layers
}

// No package imports one of a higher layer. Those that were split from the supervisor stay independent of it.
func TestImports(t *testing.T) {
	const prefix = "github.com/nova-evac/nova-evac/pkg/"
	out, err := exec.Command("go", "list", "-f", `{{.Name}}:{{join .Imports " "}}:{{join .Deps " "}}`, prefix+"...").Output()
	if err != nil {
		t.Fatalf("list the packages: %v", err)
	}
	layers := documentedLayers(t)
	forbidden := map[string]string{"config": "supervisor", "check": "supervisor", "lifecycle": "loop", "permit": "lifecycle",
		"cib": "nova", "hostname": "cib", "settings": "evacuate", "status": "evacuate"}
	for line := range strings.Lines(string(out)) {
		fields := strings.Split(line, ":")
		pkg, imports, dependencies := fields[0], strings.Fields(fields[1]), strings.Fields(fields[2])
		switch layers[pkg] {
		case 0:
			t.Errorf("CONTRIBUTING.md has pkg/%s in no layer", pkg)
		case layers["supervisor"]:
			forbidden[pkg] = "supervisor"
		}
		if slices.Contains(dependencies, prefix+forbidden[pkg]) {
			t.Errorf("%s depends on %s", pkg, forbidden[pkg])
		}
		for _, path := range imports {
			other, isOurs := strings.CutPrefix(path, prefix)
			if isOurs && layers[other] < layers[pkg] {
				t.Errorf("%s imports %s, which is in a higher layer", pkg, other)
			}
		}
	}
}
