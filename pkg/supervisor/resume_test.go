package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// holdHalfway fences compute-1, holds its evacuation once that has begun, and lets the rebuilds end.
func (w *world) holdHalfway() {
	w.must(w.fakePower.fenceHost("compute-1"))
	w.awaitRecord("rebuilding", func(record.Record) bool { return w.accepted() > 0 })
	w.must(w.operator().Hold(w.Context(), "compute-1", "storage work"))
	time.Sleep(10 * time.Minute)
}

func resumeGuests(c *novasim.Config) { c.ResumeGuests = true }

// "After a hold, resume evacuates nothing while the host is on, unless its gate holds."
func TestResumeEvacuatesNothingFromAHostThatIsOn(t *testing.T) {
	resume := func(w *world) { w.must(w.operator().Resume(w.Context(), "compute-1")) }
	resumeAsOlderRelease := func(w *world) {
		values := w.records.Copy()
		values["compute-1"] = strings.Replace(values["compute-1"], "hold=operator", "hold=resumed", 1)
		w.records.Restore(values)
	}
	for _, c := range []struct {
		name            string
		powerOn, resume func(*world)
	}{
		{"the hook has recorded the power-on", (*world).powerOnManually, resume},
		{"nobody has noted it", func(w *world) { w.fakePower.pressButton("compute-1") }, resume},
		{"only its heartbeats show it", func(w *world) {
			w.fakePower.withoutAddress()
			w.fakePower.pressButton("compute-1")
		}, resume},
		{"release 0.8.0 has stored the resume", (*world).powerOnManually, resumeAsOlderRelease},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateWithPower(t, 30, func(w *world, h *fakePower) {
				w.start("ctl1")
				w.holdHalfway()
				c.powerOn(w)
				time.Sleep(10 * time.Minute)
				sent := w.accepted()
				c.resume(w)
				time.Sleep(time.Hour)
				if got := w.accepted(); got != sent || got == 30 {
					w.Fatalf("evacuations: %d before resume, and %d of 30 afterwards", sent, got)
				}
				if r := w.awaitHeldBySource(); !strings.Contains(r.Status.String(), "nova-evac host --fence compute-1") {
					w.Errorf("the status lacks the way on: %s", r.Status)
				}
				w.requireFencedAgain(0)
				w.must(h.fenceHost("compute-1"))
				w.awaitAllArrived(30)
			}, resumeGuests)
		})
	}
}

func TestResumeOfAHostThatHasStayedOffTakesEffectAtOnce(t *testing.T) {
	simulateWithPower(t, 30, func(w *world, _ *fakePower) {
		w.start("ctl1")
		w.holdHalfway()
		sent := w.accepted()
		w.must(w.operator().Resume(w.Context(), "compute-1"))
		time.Sleep(15 * time.Second)
		if w.accepted() == sent {
			w.Errorf("no further evacuation: %s", w.record().Encode())
		}
	})
}

func TestResumeOverridesAStormForAHostBehindItsGate(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.guard, h.computeAtPowerOn = settings.Guard{Share: 50}, "held"
		w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true, Unclean: true} })
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("held by the guard", func(r record.Record) bool { return r.Hold == record.HeldByGuard && r.Owner == "" })
		time.Sleep(time.Minute)
		w.powerOnManually()
		h.set(func() { h.gate = cluster.GateHolds })
		time.Sleep(time.Minute)
		if got := w.accepted(); got != 0 {
			w.Fatalf("evacuations during the storm: got %d, want 0", got)
		}
		w.must(w.operator().Resume(w.Context(), "compute-1"))
		w.awaitAllArrived(5)
	})
}
