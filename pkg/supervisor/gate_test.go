package supervisor_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// bootsEarly runs a test from the moment at which a host comes on while its instances are rebuilt. first is the version
// that its gate has announced when the supervisor starts, and later the one from then until the host fails.
func bootsEarly(t *testing.T, instances int, first, later string, test func(w *world, h *fakePower)) {
	simulateWithPower(t, instances, func(w *world, h *fakePower) {
		w.refence, h.computeAtPowerOn = false, "held"
		var version atomic.Pointer[string]
		version.Store(&first)
		w.options = func(o *fakes) {
			o.GateVersions = func(context.Context) (map[string]string, error) {
				if *version.Load() == "" {
					return nil, nil
				}
				return map[string]string{"compute-1": *version.Load()}, nil
			}
		}
		w.start("ctl1")
		version.Store(&later)
		time.Sleep(10*time.Minute - 5*time.Second) // the next query finds the host fenced
		w.must(h.fenceHost("compute-1"))
		version.Store(new(""))
		w.awaitRecord("rebuilding", func(r record.Record) bool { return r.Total > 0 && w.accepted() > 0 })
		time.Sleep(10 * time.Second) // until the first requests are answered
		h.pressButton("compute-1")
		test(w, h)
	}, func(c *novasim.Config) { c.RebuildTime = 3 * time.Minute })
}

func isAlarm(r record.Record) bool {
	return r.Status.Reason == record.ReasonHostPoweredOn && r.Status.Pages()
}

func TestWhenAHostThatIsOnPages(t *testing.T) {
	const installed, atOnce = "0.3.1", 0
	for _, instances := range []int{2, 8} { // all are being rebuilt; some still wait
		for _, c := range []struct {
			name, first, later string
			runs               bool
			want               time.Duration
		}{
			{name: "no gate is known", want: atOnce},
			{name: "its gate was removed", first: installed, want: atOnce},
			{name: "its gate does not report", first: installed, later: installed, want: record.Patience},
			{name: "its nova-compute runs despite a gate", first: installed, later: installed, runs: true, want: atOnce},
		} {
			t.Run(fmt.Sprintf("%s, %d instances", c.name, instances), func(t *testing.T) {
				bootsEarly(t, instances, c.first, c.later, func(w *world, _ *fakePower) {
					on, accepted := time.Now(), w.accepted()
					if c.runs {
						w.awaitRecord("on", func(r record.Record) bool { return r.Power == record.PowerOn })
						_, _, err := store.Modify(w.Context(), w.records, "compute-1",
							func(r record.Stored, _ bool) (record.Record, bool) { return r.WithPowerSeen(record.ComputeRunning, on) })
						w.must(err)
					}
					r := w.awaitRecord("an alarm", isAlarm)
					if took := time.Since(on); took < c.want || took > c.want+12*time.Second || w.accepted() != accepted {
						w.Errorf("the alarm took %v, and %d instances were sent meanwhile", took, w.accepted()-accepted)
					}
					if !strings.HasPrefix(r.Status.String(), "DANGER") {
						w.Errorf("%s", r.Status)
					}
				})
			})
		}
		t.Run(fmt.Sprintf("its gate reports after 90 seconds, %d instances", instances), func(t *testing.T) {
			bootsEarly(t, instances, installed, installed, func(w *world, h *fakePower) {
				time.AfterFunc(90*time.Second, func() { h.set(func() { h.gate = cluster.GateHolds }) })
				w.awaitRecord("evacuated", func(r record.Record) bool {
					if r.Status.Pages() || strings.Contains(r.Status.String(), "DANGER") {
						w.Fatalf("%s", r.Encode())
					}
					return r.Done == instances
				})
			})
		})
	}
}
