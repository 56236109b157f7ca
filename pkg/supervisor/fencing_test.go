package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// The power device says that it has switched the host off, but the host answers: the device has switched off another
// machine, or none. Nothing is sent. Nor is the host fenced again, which would hit the other machine once more.
func TestAHostThatAnswersSinceItWasFencedIsLeftAlone(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		w.slots = 16
		w.start("ctl1")
		w.start("ctl2")
		time.Sleep(time.Minute)
		_, _, err := store.NoteFenced(w.Context(), w.records, "compute-1", "", record.Stamp{At: time.Now()})
		w.must(err)
		r := w.awaitHeldBySource()
		if !strings.Contains(r.Status.String(), "switched off the wrong machine, or none") {
			w.Errorf("it says: %s", r.Status)
		}
		time.Sleep(10 * time.Minute)
		w.requireRunningUnharmed(20)
		w.requireFencedAgain(0)
		if w.accepted() > 0 {
			w.Errorf("%d were sent", w.accepted())
		}
	})
}

// A power device may report success a moment before the host is off.
func TestAHostThatIsGoingOffIsEvacuatedWhenItIsSilent(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.start("ctl1")
		_, _, err := store.NoteFenced(w.Context(), w.records, "compute-1", "", record.Stamp{At: time.Now()})
		w.must(err)
		time.Sleep(8 * time.Second)
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		r := w.awaitAllArrived(5)
		w.requireFencedAgain(0)
		if r.Gen != 1 || r.Updated.Sub(r.Since) > time.Minute {
			w.Errorf("%s", r.Encode())
		}
	})
}

// An operator has mistaken the name, and says that a running host is off.
func TestAnOperatorsWordDoesNotCountAgainstTheHostsOwn(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		w.start("ctl1")
		time.Sleep(time.Minute)
		_, err := operator.ManualEvacuation{Nova: novasim.Direct{Cloud: w.cloud}, Records: w.records, Now: time.Now,
			PoweredOff: true}.Record(w.Context(), "compute-1")
		w.must(err)
		w.awaitHeldBySource()
		time.Sleep(10 * time.Minute)
		w.requireRunningUnharmed(20)
	})
}

// Nova or the CIB may tell of an old fencing: a backup of Nova's database was restored, or somebody has pushed an
// older configuration of the cluster. The host has been back since, and runs its instances.
func TestARecordOfAnotherDayHasNoLivingHostFenced(t *testing.T) {
	begin := func(w *world) {
		resume := true
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{ResumeGuests: &resume}))
		w.start("ctl1")
		w.start("ctl2")
	}
	alive := func(w *world, h *fakePower) {
		w.Helper()
		time.Sleep(10 * time.Minute)
		if _, offs, _ := h.calls(); len(offs) > 0 {
			w.Errorf("fenced: %v", offs)
		}
		for _, b := range w.cloud.Report().Breaches {
			w.Errorf("%s: %s", b.Kind, b.What)
		}
	}
	t.Run("Nova's database was restored", func(t *testing.T) {
		simulateWithPower(t, 8, func(w *world, h *fakePower) {
			begin(w)
			time.Sleep(time.Hour)
			down, status, at := true, "disabled", time.Now().Add(-30*time.Hour)
			reason := record.NovaMarker{Gen: 1, ID: "76xfrfcl13b4", Since: at, FencedAt: at, Claim: "ctl2/c2wfp7n4/5"}.DisabledReason()
			w.must(w.cloud.SetService("compute-1", nova.ServiceChange{ForcedDown: &down, Status: &status, DisabledReason: &reason}))
			alive(w, h)
		})
	})
	t.Run("the cluster's configuration is an older one", func(t *testing.T) {
		simulateWithPower(t, 20, func(w *world, h *fakePower) {
			begin(w)
			w.must(h.fenceHost("compute-1"))
			w.awaitRecord("some under way", func(r record.Record) bool { return w.accepted() > 2 })
			w.must(w.operator().Hold(w.Context(), "compute-1", "an operator"))
			w.awaitRecord("left alone", func(r record.Record) bool { return r.OnHold() && r.Owner == "" })
			time.Sleep(time.Minute)
			w.powerOnManually() // the other instances are to stay there
			time.Sleep(10 * time.Minute)
			w.records.Restore(nil)
			alive(w, h)
		})
	})
}

// The older configuration has the record of the host's last death, and not that of this one.
func TestAnEvacuationGoesOnAlthoughTheRecordOfAnEarlierOneIsThereAgain(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitOwner()
		past := w.records.Copy()
		w.awaitEvacuated(20)
		w.bootHost()
		w.awaitReturn()
		_, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", Count: 20})
		w.must(err)
		w.fence()
		w.awaitOwner()
		now := w.record()
		w.records.Restore(past)
		r := w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
		if r.ID != now.ID || r.Claim != now.Claim || r.Done != 20 {
			w.Errorf("%s\nbefore: %s", r.Encode(), now.Encode())
		}
	})
}
