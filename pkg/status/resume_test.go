package status

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestAHeldHostThatIsOnIsShownWithTheWayOn(t *testing.T) {
	for fields, want := range map[string]bool{
		"phase=evacuating hold=operator back=yes": true,
		"phase=fenced hold=guard back=running":    true,
		"phase=evacuating hold=operator":          false,
		"phase=returning hold=operator back=yes":  false,
		"phase=fenced hold=name back=yes":         false,
	} {
		r, err := record.Parse("compute-1", fields+" gen=1 since=2026-03-01T03:00:00Z")
		text := OfRecord(r, err).WaitingFor
		if got := strings.Contains(text, "nova-evac host --fence compute-1"); err != nil || got != want {
			t.Errorf("%s: advises a fencing: got %v, want %v: %s", fields, got, want, text)
		}
	}
}
