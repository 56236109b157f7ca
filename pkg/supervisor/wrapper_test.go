package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// TestStartWrapper has nova-compute wait until forced_down is cleared, as it does behind TripleO's check-run-nova-compute.
func TestStartWrapper(t *testing.T) {
	train := func(cfg *novasim.Config) { cfg.StartWrapper, cfg.ForcesUpUnchecked = true, true }

	t.Run("the host returns", func(t *testing.T) {
		simulateWithPower(t, 5, func(w *world, _ *fakePower) {
			w.start("ctl1")
			w.fence()
			w.awaitAllArrived(5)
			if took := w.awaitReturn(); took < 2*time.Minute || took > 4*time.Minute {
				w.Errorf("it took %v", took)
			}
			if s := w.service(); !s.Up || !s.Enabled {
				w.Errorf("%+v", s)
			}
		}, train)
	})

	t.Run("the host stays disabled until it may return", func(t *testing.T) {
		simulateWithPower(t, 5, func(w *world, _ *fakePower) {
			w.manualReturn = true
			w.start("ctl1")
			w.fence()
			w.awaitAllArrived(5)
			time.Sleep(time.Hour)
			if s := w.service(); !s.Up || s.Enabled {
				w.Errorf("%+v", s)
			}
			w.must(w.operator().Admit(w.Context(), "compute-1"))
			w.awaitReturn()
		}, train)
	})

	t.Run("the CIB loses the record after forced_down was cleared", func(t *testing.T) {
		simulateWithPower(t, 5, func(w *world, _ *fakePower) {
			w.start("ctl1")
			w.fence()
			w.awaitAllArrived(5)
			w.awaitRecord("forced up", func(r record.Record) bool { return !w.service().ForcedDown && r.Owner == "" })
			time.Sleep(time.Second)
			w.records.Restore(nil)
			time.Sleep(5 * time.Minute)
			if s := w.service(); !s.Up || !s.Enabled || w.record().Phase != "" {
				w.Errorf("%+v, %+v", s, w.record())
			}
		}, train)
	})

	t.Run("a queued RPC message keeps the wrapper closed", func(t *testing.T) {
		simulateWithPower(t, 5, func(w *world, _ *fakePower) {
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
			w.must(w.cloud.Stop(w.cloud.State().Instances[0].ID, "req-user"))
			w.start("ctl1")
			w.fence()
			w.awaitAllArrived(5)
			w.powerOnManually()
			time.Sleep(time.Hour)
			if r := w.record(); !w.service().ForcedDown || !strings.Contains(r.Status.String(), "purge_queue") {
				w.Fatalf("%+v, %s", w.service(), r.Encode())
			}
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Queue: "purge"}))
			o := w.operator()
			o.PurgeConfirmed = map[string]bool{"compute-1": true}
			w.must(o.Admit(w.Context(), "compute-1"))
			w.awaitReturn()
			w.requireRunningUnharmed(5)
		}, train)
	})

	t.Run("Nova refuses since Xena", func(t *testing.T) {
		simulateWithPower(t, 5, func(w *world, _ *fakePower) {
			w.start("ctl1")
			w.fence()
			w.awaitAllArrived(5)
			time.Sleep(time.Hour)
			hints := 0
			for _, e := range w.log.AllEntries() {
				if strings.Contains(e.Message, "/var/lib/nova/instanceha/enabled") {
					hints++
				}
			}
			if r := w.record(); hints != 6 || r.Phase != record.Returning || r.Owner != "" || w.service().Enabled {
				w.Errorf("%d attempts in an hour; %s", hints, r.Encode())
			}
			if r := w.record(); !status.OfRecord(r, nil).NeedsOperator(time.Now()) {
				w.Errorf("the attempts keep the host from becoming overdue: %s", r.Encode())
			}
		}, func(cfg *novasim.Config) { cfg.StartWrapper = true })
	})
}
