package evacuate

import (
	"os"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// TestEachReasonSaysWhatToDo keeps the file current.
func TestGivingUpDisksIsNeverTheFirstAdvice(t *testing.T) {
	all, err := os.ReadFile("testdata/reasons.golden")
	if err != nil {
		t.Fatal(err)
	}
	command := giveUpDisksCommand("compute-1")
	if !strings.Contains(string(all), command) {
		t.Fatalf("no message has %q", command)
	}
	for message := range strings.Lines(string(all)) {
		if strings.Contains(record.Lines(message)[0], command) {
			t.Errorf("no harmless step comes first: %s", message)
		}
	}
}
