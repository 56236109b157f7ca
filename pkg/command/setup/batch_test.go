package setup

import (
	"errors"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestBatchesCanBeInterruptedAnywhere(t *testing.T) {
	const size = 2
	for _, c := range recorded {
		t.Run(c.name, func(t *testing.T) {
			text, in := readFile(t, filepath.Join("testdata", c.file)), c.in
			in.Cluster = parse(t, text)
			patch, err := NewPatch(text, New(in).Missing())
			if err != nil {
				t.Fatal(err)
			}
			if patch.Empty() {
				return
			}
			same := func(what string, want Patch, got []byte) {
				t.Helper()
				tree, err := parseTree(got)
				if err != nil {
					t.Fatal(err)
				}
				diff := cmp.Diff(want.after.Child("configuration").String(), tree.root.Child("configuration").String())
				if diff != "" {
					t.Errorf("%s:\n%s", what, diff)
				}
			}
			undo := func(cib []byte) Patch {
				t.Helper()
				p, err := Undo([]byte(patch.UndoText()), cib)
				if err != nil {
					t.Fatal(err)
				}
				return p
			}
			original := Patch{after: patch.before}
			if !undo(text).Empty() {
				t.Error("there is something to undo before the first batch")
			}
			batches := patch.batches(size)
			same("after the last batch", patch, written(batches[len(batches)-1]))
			epoch, _ := strconv.Atoi(patch.before.Attr("epoch"))
			for n, batch := range batches {
				if got := batch.before.Attr("epoch"); got != strconv.Itoa(epoch+n) {
					t.Errorf("batch %d is for epoch %s, and the first for %d", n, got, epoch)
				}
				if got := len(batch.batches(size)); got != 1 {
					t.Errorf("batch %d has the changes of %d", n, got)
				}
				if n < len(batches)-1 && strings.Contains(batch.Text(), "fencing-level") {
					t.Errorf("batch %d changes a level before the hook exists", n)
				}
				// The setup ends here, and then its undo ends after any batch, and is run again.
				for _, back := range undo(written(batch)).batches(size) {
					same("undone", original, written(undo(written(back))))
				}
			}
		})
	}
}

func TestBatchesStopAtSomebodyElsesChange(t *testing.T) {
	text := readFile(t, "testdata/crmsh.xml")
	in := Input{Cluster: parse(t, text), Services: hosts("compute-1", "compute-2", "compute-3"), Parameters: credentials}
	patch, err := NewPatch(text, New(in).Missing())
	if err != nil {
		t.Fatal(err)
	}
	if len(patch.batches(0)) != 1 || len(patch.batches(DefaultBatchSize)) != 1 {
		t.Error("a small cluster gets more than one write")
	}
	batches := patch.batches(2)
	if _, err := batches[1].Rebase([]byte(batches[0].after.String())); err != nil {
		t.Errorf("after the first batch: %v", err)
	}
	if _, err := batches[1].Rebase(written(batches[0])); !errors.Is(err, ErrChanged) {
		t.Errorf("after a further change: %v", err)
	}
}
