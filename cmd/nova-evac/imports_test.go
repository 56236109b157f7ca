package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// The packages that were split from the supervisor stay independent of it, also through other packages.
func TestImports(t *testing.T) {
	const prefix = "github.com/nova-evac/nova-evac/pkg/"
	for pkg, forbidden := range map[string][]string{
		"config":    {"supervisor"},
		"check":     {"supervisor"},
		"metrics":   {"check"},
		"lifecycle": {"supervisor", "loop"},
		"losthosts": {"supervisor"},
		"permit":    {"supervisor", "lifecycle", "losthosts"},
		"remaining": {"supervisor"},
		"verifier":  {"supervisor"},
	} {
		out, err := exec.Command("go", "list", "-deps", prefix+pkg).Output()
		if err != nil {
			t.Fatalf("list the dependencies of %s: %v", pkg, err)
		}
		for _, other := range forbidden {
			if slices.Contains(strings.Fields(string(out)), prefix+other) {
				t.Errorf("%s depends on %s", pkg, other)
			}
		}
	}
}
