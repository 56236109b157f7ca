package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestGateAnnouncesItsVersionOnceTheClusterResponds(t *testing.T) {
	dir := t.TempDir()
	script := "#!/bin/sh\n[ -e " + dir + "/joined ] || exit 102\necho \"$*\" >>" + dir + "/calls\n"
	for _, tool := range []string{"attrd_updater", "crm_attribute"} {
		if err := os.WriteFile(filepath.Join(dir, tool), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	attest := newAttestation()
	if err := attest(t.Context(), false); err == nil {
		t.Fatal("no error without a cluster")
	}
	if err := os.WriteFile(filepath.Join(dir, "joined"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{
		attest(t.Context(), false), attest(t.Context(), false), updateGateAttribute(t.Context(), ""),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	calls, err := os.ReadFile(filepath.Join(dir, "calls"))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"--name nova-evac-gate-holds --delete --private",
		"--name nova-evac-gate-version --update " + version + " --private --delay 0",
		"--name nova-evac-gate-holds --delete --private",
		"--lifetime reboot --name nova-evac-gate --delete",
		"--name nova-evac-gate-version --delete --private",
	}
	if diff := cmp.Diff(want, strings.Split(strings.TrimSpace(string(calls)), "\n")); diff != "" {
		t.Error(diff)
	}
}
