package supervisor_test

import (
	"errors"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Supervisors that disagree on a status rewrite the record again and again.
func TestWritesOfTheRecordDoNotDecideTheSecondPowerOn(t *testing.T) {
	for name, c := range map[string]struct {
		responds bool
		every    time.Duration
		want     int
	}{
		"the host has stayed off":                     {false, time.Minute, 1},
		"somebody has switched it off after its boot": {true, 6 * time.Minute, 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 5, func(w *world, h *fakePower) {
				h.set(func() { h.switchErr = errors.New("the BMC does not answer") })
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				w.awaitReason(record.ReasonPowerOn)
				_, _, err := store.NotePowerOn(w.Context(), w.records, "compute-1", "", time.Now())
				w.must(err)
				h.set(func() { h.switchErr = nil })
				if c.responds {
					h.set(func() { h.probeResults = map[string]cluster.ProbeResult{"compute-1": cluster.Reachable} })
					time.Sleep(time.Minute)
					h.set(func() { h.probeResults = nil })
				}
				for range 12 * time.Minute / c.every {
					time.Sleep(c.every)
					_, _, err := store.Modify(w.Context(), w.records, "compute-1", func(r record.Stored, found bool) (record.Record, bool) {
						r.Updated = time.Now()
						return r.Record, found
					})
					w.must(err)
				}
				if ons, _, _ := h.calls(); len(ons) != c.want {
					t.Errorf("it was powered on %d times, not %d", len(ons), c.want)
				}
			})
		})
	}
}
