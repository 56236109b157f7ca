package supervisor_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// evacuateTwice has an instance evacuated from source to dest, which dies in mid-rebuild, and then to compute-3.
func (w *world) evacuateTwice(id, source, dest string) {
	w.Helper()
	for _, step := range [][2]string{{source, dest}, {dest, "compute-3"}} {
		w.must(w.cloud.ChangeHost(step[0], novasim.HostChange{Power: "off"}))
		w.must(w.cloud.SetService(step[0], nova.Down("")))
		w.must(w.cloud.ResetState(id, "error", ""))
		w.must(w.cloud.Evacuate(id, step[1], false, "req-"+step[1]))
		time.Sleep(3 * time.Second)
	}
	time.Sleep(time.Minute)
	_, _, err := store.NoteFenced(w.Context(), w.records, "compute-1", "", record.Stamp{At: time.Now()})
	w.must(err)
	w.guard.Share = 100
	w.start("ctl1")
	w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
	w.bootHost()
}

func TestDeadDestinationReturns(t *testing.T) {
	simulate(t, 0, func(w *world) {
		ids, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2"})
		w.must(err)
		w.evacuateTwice(ids[0], "compute-2", "compute-1")
		w.awaitRecord("deleted", func(r record.Record) bool { return r.Host == "" })
	})
}

func TestDeadDestinationIsWhyTheSourceNeedsARestart(t *testing.T) {
	simulate(t, 0, func(w *world) {
		w.evacuateTwice(w.addInstance(novasim.Batch{}), "compute-1", "compute-2")
		r := w.awaitRecord("asking for a restart", func(r record.Record) bool {
			return r.Status.Reason == record.ReasonEvacuationsOpen
		})
		if !strings.Contains(r.Status.String(), "more than once") {
			w.Errorf("%s", r.Encode())
		}
	})
}

// A third party has sent the instance away from the guest that its failed rebuild has left.
func TestDeadDestinationHidesNoEarlierGuest(t *testing.T) {
	simulate(t, 0, func(w *world) {
		id := w.failWith("active")
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{CutOff: new(true)}))
		w.must(w.cloud.Evacuate(id, "compute-3", false, "req-owner"))
		time.Sleep(time.Minute)
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{CutOff: new(false)}))
		w.must(w.cloud.Evacuate(id, "compute-2", false, "req-other"))
		time.Sleep(2 * time.Second)
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
		w.must(w.cloud.SetService("compute-2", nova.Down("")))
		w.guard.Share = 100
		w.start("ctl1")
		time.Sleep(5 * time.Minute)
		if w.requireNoViolations(); !strings.Contains(w.record().Status.String(), "On compute-3, remove the leftover guest") {
			w.Error(w.record().Encode())
		}
	}, func(c *novasim.Config) { c.Hosts = append(c.Hosts, "compute-4") })
}

// checkedNova calls check just before each request for an evacuation.
type checkedNova struct {
	supervisor.Nova
	check func(id string)
}

func (n checkedNova) Evacuate(ctx context.Context, id, dest string) error {
	n.check(id)
	return n.Nova.Evacuate(ctx, id, dest)
}

// A colleague who has not seen the first operator remove a guest would destroy the new one.
func TestLeftoverGuestIsNamedUntilItIsRebuilt(t *testing.T) {
	simulate(t, 1, func(w *world) {
		id := w.leaveGuestsOnCompute2()[0]
		w.options = func(o *fakes) {
			o.Nova = checkedNova{o.Nova, func(id string) {
				if text := w.record().Status.String(); strings.Contains(text, "virsh destroy") {
					w.Errorf("%s is sent while the record says: %s", id, text)
				}
			}}
		}
		w.start("ctl1")
		w.fence()
		w.awaitRecord("naming the guest", func(r record.Record) bool { return strings.Contains(r.Status.String(), id) })
		w.cloud.Undefine(id, "compute-2")
		w.awaitRecord("evacuated", isFinished)
		w.requireNoViolations()
	})
}
