package supervisor_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// bootsEarly runs a test from the moment at which a host with refence=no comes on while its instances are rebuilt.
func bootsEarly(t *testing.T, instances int, test func(w *world, h *fakePower)) {
	simulateWithPower(t, instances, func(w *world, h *fakePower) {
		w.refence, h.computeAtPowerOn = false, "held"
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("rebuilding", func(r record.Record) bool { return r.Total > 0 && w.accepted() > 0 })
		time.Sleep(5 * time.Second) // until the first requests are answered
		h.pressButton("compute-1")
		test(w, h)
	}, func(c *novasim.Config) { c.RebuildTime = 2 * time.Minute })
}

func isAlarm(r record.Record) bool {
	return r.Status.Reason == record.ReasonHostPoweredOn && r.Status.Urgency == record.ActionRequired
}

func TestGateHasTimeToReport(t *testing.T) {
	for _, instances := range []int{2, 20} { // all are being rebuilt; some still wait
		t.Run(fmt.Sprintf("%d instances", instances), func(t *testing.T) {
			t.Run("a gate that reports raises no alarm", func(t *testing.T) {
				bootsEarly(t, instances, func(w *world, h *fakePower) {
					reports := time.Now().Add(12 * time.Second)
					w.awaitRecord("time for the gate", func(r record.Record) bool {
						if isAlarm(r) || r.Hold != "" {
							w.Fatalf("%s", r.Encode())
						}
						return time.Now().After(reports)
					})
					h.set(func() { h.gate = cluster.GateHolds })
					w.awaitAllArrived(instances)
				})
			})
			t.Run("a running nova-compute raises it immediately", func(t *testing.T) {
				bootsEarly(t, instances, func(w *world, _ *fakePower) {
					w.awaitRecord("on", func(r record.Record) bool { return r.Power == record.PowerOn })
					on := time.Now()
					_, _, err := cib.Modify(w.Context(), w.records, "compute-1", func(r cib.Stored, _ bool) (record.Record, bool) {
						return r.WithPowerSeen(record.ComputeRunning, on)
					})
					w.must(err)
					w.awaitRecord("an alarm", isAlarm)
					if took := time.Since(on); took > 12*time.Second {
						w.Errorf("the alarm took %v", took)
					}
				})
			})
			t.Run("without a gate the alarm follows", func(t *testing.T) {
				bootsEarly(t, instances, func(w *world, _ *fakePower) {
					on, accepted := time.Now(), w.accepted()
					w.awaitRecord("an alarm", isAlarm)
					if took := time.Since(on); took > 30*time.Second || w.accepted() != accepted {
						w.Errorf("the alarm took %v, and %d instances were sent meanwhile", took, w.accepted()-accepted)
					}
				})
			})
		})
	}
}
