package supervisor_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// movedInstance is a proven instance that was migrated while its old host boots.
type movedInstance struct{ id, first, present string }

// simulateMove migrates an evacuated instance within the shared directory. The gate of compute-1 begins to wait when
// test calls boot.
func simulateMove(t *testing.T, test func(w *world, i movedInstance, boot func())) {
	simulateWithStorage(t, instancemonitor.Files, func(w *world, h *fakePower) {
		h.computeAtPowerOn = "held"
		i := movedInstance{id: w.evacuateWhile(mounted)}
		w.awaitRecord("powered on", func(r record.Record) bool { return r.Power == record.PowerOn && r.Owner == "" })
		i.first = w.instance(i.id).Host
		others := computeHosts[1:]
		i.present = others[slices.IndexFunc(others, func(host string) bool { return host != i.first })]
		w.must(w.cloud.LiveMigrate(i.id, i.present, "req-live"))
		time.Sleep(time.Minute)
		if got := w.instance(i.id).Host; got != i.present {
			w.Fatalf("the instance is on %s, want it on %s", got, i.present)
		}
		test(w, i, func() { h.set(func() { h.gate = cluster.GateHolds }) })
	})
}

func (w *world) requireQuietRelease() {
	w.Helper()
	w.awaitRecord("released", func(r record.Record) bool { return !r.HoldsGate() })
	if h := w.storedStatus(); h.Arrivals.DiskWarnings() > 0 {
		w.Errorf("it warns of a disk: %+v", h.Arrivals)
	}
}

func TestAMountThatReturnsEndsTheDoubtAboutAMovedInstance(t *testing.T) {
	simulateMove(t, func(w *world, i movedInstance, boot func()) {
		w.must(w.cloud.ChangeHost(i.present, unmounted))
		boot()
		w.awaitRecord("in doubt", func(r record.Record) bool { return r.Status.Reason == record.ReasonDiskUnproven })
		w.must(w.cloud.ChangeHost(i.present, mounted))
		w.requireQuietRelease()
	})
}

func TestSilenceDoesNotEndTheDoubtAboutAMovedInstance(t *testing.T) {
	simulateMove(t, func(w *world, i movedInstance, boot func()) {
		w.must(w.cloud.ChangeHost(i.present, unmounted))
		boot()
		time.Sleep(verify.ProofTimeout / 2)
		w.must(w.cloud.ChangeHost(i.present, silenced))
		time.Sleep(verify.ProofTimeout)
		if r := w.record(); !r.HoldsGate() {
			w.Errorf("the gate is open: %s", r.Encode())
		}
		w.requireAlert(i.id)
	})
}

func TestTheAlertNamesARebuilderThatHasLostTheMount(t *testing.T) {
	simulateMove(t, func(w *world, i movedInstance, boot func()) {
		w.must(w.cloud.ChangeHost(i.first, unmounted))
		boot()
		r := w.awaitRecord("blocked", func(r record.Record) bool { return r.Status.Reason == record.ReasonDiskUnproven })
		w.requireAlert(i.id)
		listed := w.storedStatus().Arrivals.ReplacedDisks
		if !r.HoldsGate() || len(listed) != 1 || !strings.Contains(listed[0].Advice, i.first) {
			w.Errorf("got the record %s and the disks %+v; want a closed gate, and advice for %s", r.Encode(), listed, i.first)
		}
	})
}
