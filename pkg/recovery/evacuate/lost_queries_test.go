package evacuate_test

import (
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// takeOverAfter lets the first owner work for a while, and then gives the host to another one.
func (w *world) takeOverAfter(after time.Duration) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), after)
	defer cancel()
	if err := w.engine.Run(ctx); err == nil {
		w.Fatal("the first owner has done all")
	}
	w.takeOver()
}

// takeOver gives the host to an owner that continues for the present one.
func (w *world) takeOver() {
	before, hooks := w.engine, w.owner
	w.newOwner(record.NovaMarker{Gen: 1, Since: before.Marker.Since, Claim: "next/1"}, before.Policy)
	w.engine.PriorClaim, w.engine.Unconfirmed, w.engine.Log = before.Marker.Claim, true, before.Log
	w.owner.PollInterval, w.owner.CheckQuorum, w.owner.OnProgress = hooks.PollInterval, hooks.CheckQuorum, hooks.OnProgress
}

// In each second of an evacuation, Nova's database loses a query: for one list, or for all that is asked.
func TestALostQueryHasNoInstanceForgottenAndNoneSentTwice(t *testing.T) {
	for _, kind := range []string{"servers", "migrations", "*"} {
		for second := range 25 {
			simulate(t, 12, func(w *world) {
				w.run(func() {
					time.Sleep(time.Duration(second) * time.Second)
					w.addFault(api.Fault{Match: api.Match{Kind: kind}, LostQuery: true, For: "1s"})
				})
				w.requireAllEvacuated(12, 1)
				if w.Failed() {
					w.Fatalf("%s, second %d", kind, second)
				}
			})
		}
	}
}

// Rebuilds take minutes, and their owner has died. Then a list lacks the records
// of these rebuilds, when nothing else keeps the instances from being sent again.
func TestALostQueryHasWhoTakesOverSendNothingAgain(t *testing.T) {
	for _, after := range []time.Duration{0, 30 * time.Second, 2 * time.Minute} {
		simulate(t, 4, func(w *world) {
			for _, host := range []string{"d1", "d2", "d3"} {
				w.changeHost(host, novasim.HostChange{RebuildTime: "5m"})
			}
			w.takeOverAfter(20 * time.Second)
			w.run(func() {
				time.Sleep(after)
				w.addFault(api.Fault{Match: api.Match{Kind: "migrations"}, LostQuery: true, For: "3s"})
			})
			w.requireAllEvacuated(4, 1)
		})
	}
}

// The cell's database is restored, and has instances on the dead host that run elsewhere. Placement knows where.
func TestAnInstanceThatARestoredDatabaseHasOnItsOldHostIsSentToItsGuest(t *testing.T) {
	simulate(t, 6, func(w *world) {
		restore := w.cloud.Backup()
		w.run(nil)
		restore()
		w.takeOver()
		seen := w.captureReport("remove the leftover guest")
		w.run(func() {
			time.Sleep(10 * time.Minute)
			for w.cloud.Report().Running < 6 {
				for _, i := range w.cloud.State().Instances {
					if i.VMState == "error" && len(i.GuestsOn) > 0 {
						w.cloud.DestroyGuest(i.Name, i.GuestsOn[0])
					}
				}
				time.Sleep(time.Minute)
			}
		})
		if r := w.cloud.Report(); len(r.Breaches) > 0 || *seen == "" {
			w.Errorf("%+v; the operator was told: %q", r, *seen)
		}
	})
}

func TestARebuildThatARestoredDatabaseHasForgottenGetsNoSecondRequest(t *testing.T) {
	const rebuild = 4 * time.Minute
	for name, c := range map[string]struct {
		restoredAfter, runs time.Duration
		monitors            bool
		wantRequests        int
	}{
		"it is under way":           {0, rebuild - time.Minute, true, 1},
		"a monitor shows its guest": {rebuild + time.Minute, 3 * time.Minute, true, 2},
		"it would be overdue":       {rebuild + time.Minute, history.MinOverdue + 3*time.Minute, false, 2},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(w *world) {
				restore := w.cloud.Backup()
				hang := func(hangs bool) {
					for _, host := range []string{"d1", "d2", "d3"} {
						w.changeHost(host, novasim.HostChange{Hang: &hangs})
					}
				}
				hang(true)
				defer time.AfterFunc(rebuild, func() { hang(false) }).Stop()
				w.takeOverAfter(10 * time.Second)
				time.Sleep(c.restoredAfter)
				restore()
				w.engine.Monitors, w.engine.AsksMonitors = w.cloud.Monitors(), c.monitors
				w.runFor(c.runs)
				if r := w.cloud.Report(); len(r.Breaches) > 0 || min(r.MostAccepted, 2) != c.wantRequests {
					w.Errorf("got %+v, want %d requests and no harm", r, c.wantRequests)
				}
			})
		})
	}
}

func TestWhoTakesOverSendsInstancesAlsoIfPlacementDoesNotAnswer(t *testing.T) {
	simulate(t, 12, func(w *world) {
		w.takeOverAfter(3 * time.Second)
		w.engine.Nova = withoutPlacement{w.nova}
		w.run(nil)
		w.requireAllEvacuated(12, 1)
	})
}

// withoutPlacement is a cloud whose placement never answers.
type withoutPlacement struct{ evacuate.Nova }

func (withoutPlacement) AllocatedHosts(ctx context.Context, _ string) ([]string, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}
