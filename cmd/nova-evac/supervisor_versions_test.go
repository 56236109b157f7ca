package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestAHostIsKeptApartOnlyWhereASupervisorLetsItBack(t *testing.T) {
	const told = `echo 'name="x" host="ctl1" value="0s"'`
	for _, tt := range []struct {
		name, version, clock string
		want                 bool
	}{
		{"be46dcd runs, which tells nothing", "exit 78", "exit 78", false},
		{"2cb2d71 runs, which tells its clock", "exit 78", told, true},
		{"this version runs", told, "exit 1", true},
		{"nobody answers", "exit 1", "exit 1", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tools := t.TempDir()
			script := "#!/bin/sh\ncase \"$*\" in\n*nova-evac-version*) " + tt.version + ";;\n*) " + tt.clock + ";;\nesac\n"
			if err := os.WriteFile(filepath.Join(tools, "attrd_updater"), []byte(script), 0o755); err != nil {
				t.Fatal(err)
			}
			t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
			if got := anySupervisorRuns(t.Context()); got != tt.want {
				t.Errorf("got %v", got)
			}
		})
	}
}
