package wording

import (
	"strings"
	"testing"
)

func TestItFindsWhatIsNotInThatForm(t *testing.T) {
	for text, want := range map[string]int{
		"compute-1 is off. Nothing to do.":                                  0,
		"Its owner let in generation 2 (in doubt).":                         1,
		"Run 'nova-evac hold " + strings.Repeat("x ", 30) + "'. Then wait.": 0,
		strings.Repeat("word ", 26):                                         1,
		"One; two; three.":                                                  1,
	} {
		if got := faults(text); len(got) != want {
			t.Errorf("%s: %d faults, %d expected: %q", text, len(got), want, got)
		}
	}
}
