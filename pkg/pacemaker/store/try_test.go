package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestAChangeOfNothing(t *testing.T) {
	for sentence, test := range map[string]struct {
		code  int
		fails bool
	}{
		"is taken where there is no such element": {105, false},
		"is refused without a permission":         {4, true},
		"is lost without a cluster":               {102, true},
	} {
		t.Run(sentence, func(t *testing.T) {
			dir := t.TempDir()
			t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
			// The XPath must match nothing.
			script := fmt.Sprintf("#!/bin/sh\ncase \"$*\" in\n\"--modify --xpath //nvpair[@id='nova-evac-no-record' and @value=''] \"*) exit %d;;\nesac\n", test.code)
			if err := os.WriteFile(filepath.Join(dir, "cibadmin"), []byte(script), 0o755); err != nil {
				t.Fatal(err)
			}
			err := Pacemaker{}.Try(t.Context())
			if errors.Is(err, ErrUnavailable) != test.fails || !test.fails && err != nil {
				t.Error(err)
			}
		})
	}
}
