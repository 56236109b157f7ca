package record

import (
	"strings"
	"testing"
)

func TestPurgeDue(t *testing.T) {
	const head = "gen=1 since=2026-03-01T03:00:00Z updated=2026-03-01T03:05:00Z phase="
	for _, c := range []struct {
		name, value string
		want        bool
	}{
		{"nothing asks for it", "evacuated", false},
		{"its key", "evacuated purge_due=2026-03-01T03:05:00Z waiting_for=It is held.", true},
		{"an older version has written since", "evacuated purge_due=2026-03-01T03:04:00Z wish=admit/1", false},
		{"an older version asks for it", "evacuated waiting_for=Run: " + PurgeCommand + " compute.h", true},
		{"more instances have to move", "evacuating purge_due=2026-03-01T03:05:00Z", false},
	} {
		r, err := Parse("h", head+c.value)
		if err != nil || r.PurgeDue != c.want || r.Extra != "" {
			t.Errorf("%s: %+v, %v", c.name, r, err)
		}
		if text := r.TextForAdmit("h"); (strings.Count(text, PurgeCommand+" compute.h") == 1) != c.want {
			t.Errorf("%s: admit shows: %s", c.name, text)
		}
		r.Status, r.Updated = AwaitingOwner, t0
		if again, _ := Parse("h", r.Encode()); again != r {
			t.Errorf("%s: another status changes it: %s", c.name, r.Encode())
		}
	}
}
