package tools

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// cephStubs stand in for Ceph's clients, and print with which key they would connect. TestGuestsOnCeph runs the script
// against a real Ceph.
var cephStubs = map[string]string{
	"getent": "#!/bin/sh\necho 192.0.2.1 STREAM\n",
	"ceph":   "#!/bin/sh\necho \"ceph $*\"\n",
	"rbd.py": "class RBD:\n    def list(self, pool): return []\n",
	"rados.py": `class Rados:
    def __init__(self, rados_id=None, conffile=None): self.id = rados_id
    def __enter__(self): return self
    def __exit__(self, *_): pass
    def open_ioctx(self, pool): print("open", pool, "as", self.id)
`,
}

// A command gets no CEPH_ARGS from the supervisor, so its arguments have to select the key.
func TestCephLocksUsesTheKeyOfItsArguments(t *testing.T) {
	dir := t.TempDir()
	for name, text := range cephStubs {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	const add, remove = "osd blocklist add 192.0.2.1:0/0", "osd blocklist rm 192.0.2.1:0/0"
	for args, want := range map[string][]string{
		"before vms":                   {"ceph " + add, "open vms as None"},
		"after":                        {"ceph " + remove},
		"--id evac before":             {"ceph --id evac " + add},
		"--id evac before vms volumes": {"ceph --id evac " + add, "open vms as evac", "open volumes as evac"},
		"before --id=evac vms":         {"ceph --id evac " + add, "open vms as evac"},
		"after --id evac":              {"ceph --id evac " + remove},
		// Usage errors:
		"": nil, "--id before": nil, "before --id": nil, "--id= before": nil, "before --name evac": nil,
	} {
		line := append(Line{"/bin/sh", "../../../crm-examples/ceph-locks.sh"}, strings.Fields(args)...)
		got, err := line.Run(t.Context(), time.Minute, "NOVA_EVAC_HOST=compute-1", "PYTHONPATH="+dir)
		refused := err != nil && len(got) == 1 && strings.HasPrefix(got[0], "usage:")
		if want == nil && !refused || want != nil && (err != nil || !slices.Equal(got, want)) {
			t.Errorf("%q: %q, %v", args, got, err)
		}
	}
}
