package hangs

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// Each case has a report every minute, with a letter for each of the guests a, b and c. The rules select a and b.
//
//	B  its QEMU is blocked     -  it has no pulse
//	.  its QEMU answers        x  it does not run
func TestBlockedHasTheSelectedGuestsWhoseQEMUDoesNotAnswer(t *testing.T) {
	ids, began := []string{"a", "b", "c"}, time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		reports []string
		want    []string
		since   time.Duration
	}{
		"all answer":                      {reports: []string{"..."}},
		"one stays blocked":               {[]string{"...", "B..", "B.."}, []string{"a"}, time.Minute},
		"all are blocked":                 {[]string{"BBB"}, []string{"a", "b"}, 0},
		"only an unselected one is":       {reports: []string{"..B"}},
		"it answers again":                {reports: []string{"B..", "..."}},
		"it has stopped":                  {reports: []string{"B..", "x.."}},
		"its monitor has restarted":       {[]string{"B..", "---"}, []string{"a"}, 0},
		"another one follows it":          {[]string{"B..", ".B."}, []string{"b"}, 0},
		"it is blocked again after a gap": {[]string{"B..", "...", "B.."}, []string{"a"}, 2 * time.Minute},
	} {
		selected := guest{isSelected: true}
		h := host{guests: map[string]guest{"a": selected, "b": selected}}
		var got Findings
		for minute, letters := range c.reports {
			r := Report{Domains: map[string]instancemonitor.Domain{}, Pulses: map[string]instancemonitor.Pulse{}}
			for n, id := range ids {
				if letters[n] != 'x' {
					r.Domains[id] = instancemonitor.Domain{ID: id, State: instancemonitor.Running}
				}
				if letters[n] == 'B' || letters[n] == '.' {
					r.Pulses[id] = instancemonitor.Pulse{IsBlocked: letters[n] == 'B'}
				}
			}
			got = h.observe(r, began.Add(time.Duration(minute)*time.Minute))
		}
		var since time.Time
		if c.want != nil {
			since = began.Add(c.since)
		}
		if !slices.Equal(got.Blocked, c.want) || !got.BlockedSince.Equal(since) {
			t.Errorf("%s: got %v since %v, want %v since %v", name, got.Blocked, got.BlockedSince, c.want, since)
		}
	}
}
