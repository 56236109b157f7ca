package main

import (
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// layers are the folders of pkg, from the top.
var layers = []string{
	"command", "agent", "supervisor", "status", "recovery", "config", "openstack", "pacemaker", "record", "util",
}

// forbidden has further packages on which a package must not depend, also by way of others.
var forbidden = map[string]string{
	"command/check": "supervisor", "recovery/lifecycle": "util/loop", "recovery/permit": "recovery/lifecycle",
	"recovery/hostname": "pacemaker/store", "status": "recovery/evacuate",
}

// No package imports one of a higher folder. The supervisor's loops do not import the supervisor.
func TestImports(t *testing.T) {
	const prefix = "github.com/nova-evac/nova-evac/pkg/"
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}}:{{join .Deps " "}}`, prefix+"...").Output()
	if err != nil {
		t.Fatalf("list the packages: %v", err)
	}
	page, err := os.ReadFile("../../CONTRIBUTING.md")
	if err != nil {
		t.Fatal(err)
	}
	layerOf := func(pkg string) int { return slices.Index(layers, strings.Split(pkg, "/")[0]) }
	for line := range strings.Lines(string(out)) {
		pkg, dependencies, _ := strings.Cut(strings.TrimPrefix(line, prefix), ":")
		if layerOf(pkg) < 0 || !strings.Contains(string(page), "| `pkg/"+layers[layerOf(pkg)]+"` |") {
			t.Errorf("pkg/%s is in no layer, or its folder has no row in CONTRIBUTING.md", pkg)
		}
		for dependency := range strings.FieldsSeq(dependencies) {
			other, isOurs := strings.CutPrefix(dependency, prefix)
			isOwnSupervisor := other == "supervisor" && path.Dir(pkg) == other
			if isOurs && (layerOf(other) < layerOf(pkg) || other == forbidden[pkg] || isOwnSupervisor) {
				t.Errorf("%s depends on %s", pkg, other)
			}
		}
	}
}
