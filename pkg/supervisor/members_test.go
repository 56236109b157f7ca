package supervisor_test

import (
	"errors"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// simulateMember is simulateWithPower, with a compute-1 that is a full member. cluster.Power cannot probe one.
func simulateMember(t *testing.T, test func(w *world, h *fakePower)) {
	t.Helper()
	simulateWithPower(t, 2, func(w *world, h *fakePower) {
		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{} })
		h.probeResults, h.computeAtPowerOn = map[string]cluster.ProbeResult{"compute-1": cluster.NotProbed}, "held"
		test(w, h)
	})
}

func (w *world) joinAsMember() {
	w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Online: true} })
}

func TestMemberThatStaysOfflineIsPoweredOnOnlyOnceUnasked(t *testing.T) {
	simulateMember(t, func(w *world, h *fakePower) {
		w.start("ctl1")
		w.start("ctl2")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("powered on", func(r record.Record) bool { return r.Power == record.PowerOn })
		time.Sleep(10 * time.Minute)
		w.requirePoweredOn(1)
		for want := 2; want <= 3; want++ {
			_, _, err := store.Modify(w.Context(), w.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
				return r.WithRequest(record.RequestAdmit, time.Now()), true
			})
			w.must(err)
			time.Sleep(2 * time.Minute)
			w.requirePoweredOn(want)
		}
	})
}

func TestMemberIsReleasedAlthoughItsGateDoesNotReport(t *testing.T) {
	simulateMember(t, func(w *world, h *fakePower) {
		w.keepOff = true
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("evacuated", isFinished)
		time.Sleep(time.Minute)
		w.powerOnManually()
		w.joinAsMember()
		time.Sleep(5 * time.Minute)
		if r := w.record(); r.HoldsGate() {
			w.Errorf("%s", r.Encode())
		}
	})
}

// No hook reports a power-on by the button, and a closed gate keeps nova-compute from showing it.
func TestMemberWithADeadBMCReturnsAfterAManualPowerOn(t *testing.T) {
	simulateMember(t, func(w *world, h *fakePower) {
		h.set(func() { h.switchErr = errors.New("the BMC does not answer") })
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitReason(record.ReasonPowerOn)

		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Online: true, Unclean: true} })
		time.Sleep(5 * time.Minute)
		if r := w.record(); r.Power != record.PowerOff {
			w.Fatalf("an unclean member counts as on: %s", r.Encode())
		}

		w.bootBehindGate("compute-1")
		w.joinAsMember()
		w.awaitReturn()
		w.requireNoViolations()
	})
}
