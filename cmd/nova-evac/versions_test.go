package main

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// kept holds the nodes that KeepApart was called for.
type kept []string

func (k *kept) BanRemote(_ context.Context, node string) error {
	*k = append(*k, node)
	return nil
}

func TestAHostIsKeptApartOnlyWhereASupervisorLetsItBack(t *testing.T) {
	const told = `echo 'name="x" host="ctl1" value="0s"'`
	for _, tt := range []struct {
		name, version, clock string
		want                 kept
	}{
		{"be46dcd runs, which tells nothing", "exit 78", "exit 78", nil},
		{"2cb2d71 runs, which tells its clock", "exit 78", told, kept{"compute-1"}},
		{"this version runs", told, "exit 1", kept{"compute-1"}},
		{"nobody answers", "exit 1", "exit 1", kept{"compute-1"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tools := t.TempDir()
			script := "#!/bin/sh\ncase \"$*\" in\n*nova-evac-version*) " + tt.version + ";;\n*) " + tt.clock + ";;\nesac\n"
			if err := os.WriteFile(filepath.Join(tools, "attrd_updater"), []byte(script), 0o755); err != nil {
				t.Fatal(err)
			}
			t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
			var got kept
			if err := (apart{&got}).BanRemote(t.Context(), "compute-1"); err != nil || !slices.Equal(got, tt.want) {
				t.Errorf("%v, %v", got, err)
			}
		})
	}
}
