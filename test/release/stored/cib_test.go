package stored

import (
	"encoding/xml"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/command/setup"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/support/suite"
)

// useCIB makes Pacemaker's tools work on a new file with a text, and returns its path.
func useCIB(t *testing.T, text string) string {
	t.Helper()
	if _, err := exec.LookPath("cibadmin"); err != nil {
		suite.Lacks(t, "Pacemaker's cibadmin, which 'make test' as root installs")
	}
	path := filepath.Join(t.TempDir(), "cib.xml")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	t.Setenv("CIB_file", path)
	return path
}

func TestRecordsAndWindowsInTheCIBOpenWhole(t *testing.T) {
	inEach(t, "property_set.xml", func(t *testing.T, path string) {
		text := read(t, path)
		useCIB(t, strings.Replace(read(t, "record/cluster.xml"), "<crm_config>", "<crm_config>"+text, 1))
		records, windows, err := store.Pacemaker{}.All(t.Context())
		must(t, err)
		var set struct {
			Pairs []struct {
				Name  string `xml:"name,attr"`
				Value string `xml:"value,attr"`
			} `xml:"nvpair"`
		}
		must(t, xml.Unmarshal([]byte(text), &set))
		for _, pair := range set.Pairs {
			isRecord := func(r record.Stored) bool { return "host-"+r.Host == pair.Name && r.Raw() == pair.Value }
			isWindow := func(d record.Disarmed) bool { return strings.TrimSuffix("disarmed-"+d.Host, "-*") == pair.Name }
			if at := slices.IndexFunc(records, isRecord); at >= 0 {
				checkRecord(t, records[at])
			} else if at := slices.IndexFunc(windows, isWindow); at >= 0 {
				checkWindow(t, windows[at], pair.Value)
			} else {
				t.Errorf("%s is read neither as a record nor as a window", pair.Name)
			}
		}
	})
}

// configuration returns the configuration section of a CIB, in one layout.
func configuration(t *testing.T, path string) string {
	t.Helper()
	root, err := cib.ParseElement([]byte(read(t, path)))
	must(t, err)
	return root.Child("configuration").String()
}

// The test takes the two steps of 'setup --undo'.
func TestUndoFilesRestoreTheCIB(t *testing.T) {
	inEach(t, "setup", func(t *testing.T, dir string) {
		current := useCIB(t, read(t, filepath.Join(dir, "after.xml")))
		want := configuration(t, filepath.Join(dir, "before.xml"))
		if configuration(t, current) == want {
			t.Fatal("setup has changed nothing")
		}
		undo := filepath.Join(t.TempDir(), "undo.xml") // others may be allowed to write to a checkout
		must(t, os.WriteFile(undo, []byte(read(t, filepath.Join(dir, "undo.xml"))), 0o600))
		applier, err := setup.NewApplier()
		must(t, err)
		defer applier.Close()
		applier.Writing = true
		patch, err := applier.PrepareUndo(t.Context(), undo)
		must(t, err)
		must(t, applier.Revert(t.Context(), patch))
		if got := configuration(t, current); got != want {
			t.Errorf("configuration after the undo:\n%s\nwant:\n%s", got, want)
		}
	})
}
