package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// The owner cannot write during a lapse, so its record is older than the Patience that the lapse gets.
func TestALapseOfPacemakerCallsAnOperatorOnlyIfItLasts(t *testing.T) {
	simulateWithPower(t, 40, func(w *world, h *fakePower) {
		p := w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitClaim()
		time.Sleep(record.Patience + 30*time.Second)
		w.members.set(func(*cluster.View) { w.members.err = cluster.ErrUnavailable })
		var called, lapsed time.Time
		announcer := event.Announcer{Notify: func(n event.Notification) {
			if n.Name == event.NeedsOperator && called.IsZero() {
				called = time.Now()
			}
		}}
		for end := time.Now().Add(10 * time.Minute); called.IsZero() && time.Now().Before(end); {
			time.Sleep(time.Second)
			shown := status.Build(status.Sources{Unread: p.Unread(), Known: p.Status(), KnownHasRecords: true})
			announcer.Observe(shown, "", time.Now())
			if !lapsed.IsZero() || shown.Hosts[0].Reason != record.ReasonClusterUnavailable {
				continue
			}
			lapsed = time.Now()
			got := shown.Headline(lapsed)
			if !strings.HasPrefix(got, "Not known whether") || !strings.Contains(got, "the cluster's state") {
				w.Errorf("the headline at first: got %q, want what is not known", got)
			}
		}
		if waited := called.Sub(lapsed); lapsed.IsZero() || (waited-record.Patience).Abs() > 10*time.Second {
			w.Errorf("an operator is called after %v, want %v", waited, record.Patience)
		}
	}, func(c *novasim.Config) { c.RebuildTime = 4 * time.Minute })
}
