package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// requestForgetUnchecked writes the request as the command of release 0.8.0 does.
func (w *world) requestForgetUnchecked() {
	_, _, err := store.Modify(w.Context(), w.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
		return r.WithRequest(record.RequestForget, time.Now()), true
	})
	w.must(err)
}

func TestForgetIsNotCarriedOutDuringAnEvacuation(t *testing.T) {
	t.Run("the evacuation continues", func(t *testing.T) {
		simulateWithPower(t, 30, func(w *world, h *fakePower) {
			w.start("ctl1")
			w.must(h.fenceHost("compute-1"))
			w.awaitRecord("rebuilding", func(record.Record) bool { return w.accepted() > 0 })
			w.requestForgetUnchecked()
			w.awaitAllArrived(30)
		})
	})
	t.Run("a hold stays", func(t *testing.T) {
		simulateWithPower(t, 30, func(w *world, _ *fakePower) {
			w.start("ctl1")
			w.holdHalfway()
			w.requestForgetUnchecked()
			time.Sleep(10 * time.Minute)
			if r := w.record(); !r.IsPausedByOperator() || r.Request != "" || r.Status.Reason != record.ReasonOperatorHold {
				w.Errorf("the record: %s", r.Encode())
			}
		})
	})
}

// Nothing checks the queue of a host that stays off, so its record does not ask for a purge yet.
func TestForgetFindsAQueuedRequest(t *testing.T) {
	simulateWithPower(t, 2, func(w *world, h *fakePower) {
		w.keepOff = true
		w.start("ctl1")
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		w.must(w.cloud.Stop(w.cloud.Servers("compute-1")[0].ID, "req-user"))
		w.must(h.fenceHost("compute-1"))
		w.awaitReason(record.ReasonPowerOn)
		o := w.operator()
		if err := o.Forget(w.Context(), "compute-1"); err == nil || !strings.Contains(err.Error(), record.PurgeCommand) {
			w.Fatalf("forget: got %v, want the request for a purge", err)
		}
		if r := w.record(); !r.HoldsGate() || !r.PurgeDue {
			w.Errorf("the record: %s", r.Encode())
		}
		o.PurgeConfirmed = map[string]bool{"compute-1": true}
		w.must(o.Forget(w.Context(), "compute-1"))
	})
}
