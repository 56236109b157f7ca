// Package collection runs the unit tests of the Ansible collection's plugins. test/site runs its playbooks.
package collection

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestPlugins(t *testing.T) {
	const python = "/usr/bin/python3" // the one that has the distribution's ansible-core
	if exec.Command(python, "-c", "import ansible").Run() != nil && os.Getenv("CI") != "true" {
		t.Skip("there is no ansible-core")
	}
	source, err := filepath.Abs("../../ansible")
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	if err := os.CopyFS(filepath.Join(root, "ansible_collections/nova_evac/ha/plugins"), os.DirFS(source+"/plugins")); err != nil {
		t.Fatal(err)
	}
	tests, err := os.ReadFile("testdata/plugins.py") // so that Go's cache knows the file
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), python, "-c", string(tests))
	cmd.Env = append(os.Environ(), "PYTHONPATH="+root)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
