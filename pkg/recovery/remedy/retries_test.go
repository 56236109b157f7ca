package remedy

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestWhichFailureToResumeIsMended(t *testing.T) {
	boot := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	before, after := boot.Add(-time.Hour), boot.Add(time.Minute)
	for name, c := range map[string]struct {
		action         string
		requested, now time.Time
		launched       time.Time
		want           bool
	}{
		"it was created":           {"create", before, after, before.Add(time.Minute), true},
		"it was being rebuilt":     {"rebuild", before, after, before.Add(-time.Hour), false},
		"it was rescued":           {"rescue", before, after, before, false},
		"its resize is open":       {"resize", before, after, before, false},
		"its resize is confirmed":  {"confirmResize", before, after, before, true},
		"it was paused":            {"pause", before, after, before, false},
		"a request has failed":     {"attach_volume", after, after, before, false},
		"the boot was a month ago": {"create", before, boot.AddDate(0, 1, 0), before, false},
	} {
		in := Inspection{Fencing: history.Outage(history.Stamp(boot), history.Stamp(boot)), AllGuests: true,
			Now: func() history.Time { return history.Stamp(c.now) }}
		i := nova.Server{VMState: "error", Updated: c.now, Launched: c.launched}
		if got := in.mayResume(i, []nova.Action{{Name: c.action, Started: c.requested}}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
