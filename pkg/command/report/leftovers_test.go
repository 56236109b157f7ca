package report

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

func TestLeftoverGuestMayHaveWorkedUntilItsRemoval(t *testing.T) {
	removed := event.Event{Time: after(280), Name: event.GuestRemoved, Instance: "a", Dest: "compute-2",
		Why: "Nova lost it."}
	for _, c := range []struct {
		name, failedOn string
		journal        []event.Event
		isRetried      bool
		want           []string
	}{
		{"the owner has removed it", "compute-2", []event.Event{removed}, true, []string{"Downtime: 21–335 s.",
			"1 removed guest", "a had a leftover guest, which was shut down: Nova lost it.", "may have worked until"}},
		{"another controller sees a retry on the same host", "compute-2", nil, true, []string{"Downtime: 21–335 s."}},
		{"the retry is still to come", "compute-2", []event.Event{removed}, false, []string{"Downtime: ≥14 s."}},
		{"an ordinary failure", "compute-3", nil, true, []string{"Downtime: 317–335 s."}},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := oneArrival()
			f.Now, f.Fencing.Events = after(400), c.journal
			f.Migrations[0].Status, f.Migrations[0].Dest = nova.StatusFailed, c.failedOn
			f.Verifications = map[string]verify.Result{"a": {State: verify.Working, AliveAt: after(320)}}
			if c.isRetried {
				f.Migrations = append(f.Migrations, evacuated(2, "a", "compute-1", 300))
				f.Servers["a"] = nova.Server{ID: "a", Host: "compute-2", VMState: "active", Launched: after(308)}
				f.Fencing.Verifications = []event.Event{{Time: after(320), Name: event.Working, Evacuation: 2}}
			}
			text := Build(f).Text(screen.Terminal{})
			for _, want := range c.want {
				if !strings.Contains(text, want) {
					t.Errorf("no %q in:\n%s", want, text)
				}
			}
		})
	}
}
