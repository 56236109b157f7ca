package hostmonitor

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestLastBeatDiscountsOnlyWhatWasSeenToBeARequest(t *testing.T) {
	t0 := time.Date(2027, 1, 8, 13, 40, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		after       time.Duration
		next        nova.Service
		isHeartbeat bool
	}{
		"a heartbeat":                       {10 * time.Second, nova.Service{Up: true, Enabled: true}, true},
		"disabled while up":                 {10 * time.Second, nova.Service{Up: true}, false},
		"a request without effect, if down": {10 * time.Second, nova.Service{Enabled: true}, false},
		"disabled after a gap in the polls": {2 * time.Minute, nova.Service{}, true},
	} {
		c.next.ID, c.next.Updated = "1", t0.Add(c.after)
		seen := lastBeat{}.after(nova.Service{ID: "1", Up: true, Enabled: true, Updated: t0}, t0)
		seen = seen.after(c.next, c.next.Updated).after(c.next, c.next.Updated.Add(time.Hour))
		if got := seen.beat.After(t0); got != c.isHeartbeat {
			t.Errorf("%s: counts as a heartbeat: got %v, want %v", name, got, c.isHeartbeat)
		}
	}
	forcedDown := nova.Service{ID: "1", ForcedDown: true, Updated: t0}
	seen := lastBeat{}.after(forcedDown, t0)
	forcedDown.Updated = t0.Add(10 * time.Second)
	if !seen.after(forcedDown, forcedDown.Updated).beat.After(t0) {
		t.Error("the heartbeat of a service that is forced down does not count")
	}
}
