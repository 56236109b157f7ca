package store

import (
	"errors"
	"strings"
	"testing"
)

func TestModifyNoteKeepsWhatOthersWriteMeanwhile(t *testing.T) {
	for conflicts, want := range map[int]struct {
		value string
		err   error
	}{
		0:           {"ours", nil},
		2:           {"xxours", nil},
		maxAttempts: {strings.Repeat("x", maxAttempts), ErrConflict},
	} {
		notes := &Memory{}
		err := ModifyNote(t.Context(), notes, "note", func(old string) string {
			if len(old) < conflicts {
				_ = notes.ReplaceNote(t.Context(), "note", old, old+"x")
			}
			return old + "ours"
		})
		if got, _ := notes.Note(t.Context(), "note"); got != want.value || !errors.Is(err, want.err) {
			t.Errorf("after %d conflicts: got %q and %v, want %v", conflicts, got, err, want)
		}
	}
}
