package supervisor_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// addressedNova gives each host its name as its address, unless the query fails.
type addressedNova struct {
	supervisor.Nova
	fails *atomic.Pointer[nova.Error]
}

func (n addressedNova) Hypervisor(ctx context.Context, host string) (nova.Hypervisor, error) {
	if err := n.fails.Load(); err != nil {
		return nova.Hypervisor{}, err
	}
	h, err := n.Nova.Hypervisor(ctx, host)
	h.Address = host
	return h, err
}

// withRecordsFile is simulate for supervisors that have no cluster, and probe the addresses in Nova.
func withRecordsFile(t *testing.T, n int, test func(w *world, hypervisorFails *atomic.Pointer[nova.Error])) {
	t.Helper()
	simulate(t, n, func(w *world) {
		fails := new(atomic.Pointer[nova.Error])
		w.options = func(o *fakes) {
			o.Nova = addressedNova{o.Nova, fails}
			o.Probe = func(_ context.Context, address string) cluster.ProbeResult {
				for _, h := range w.cloud.State().Hosts {
					if h.Name == address && h.Power == "on" {
						return cluster.Reachable
					}
				}
				return cluster.Unreachable
			}
		}
		w.start("ctl1")
		test(w, fails)
	})
}

// recordRunning has the hook record compute-1, although that keeps running.
func (w *world) recordRunning() {
	w.Helper()
	_, _, err := store.NoteFenced(w.Context(), w.records, "compute-1", "", record.Stamp{At: time.Now()})
	w.must(err)
	w.markInNova("compute-1", w.record())
}

func TestWithoutAClusterTheHostIsProbedAtItsAddressInNova(t *testing.T) {
	t.Run("a host that answers is held until it is fenced", func(t *testing.T) {
		withRecordsFile(t, 5, func(w *world, _ *atomic.Pointer[nova.Error]) {
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Compute: "kill"})) // only the probe can tell
			w.recordRunning()
			time.Sleep(10 * time.Minute)
			if r := w.awaitHeldBySource(); w.accepted() > 0 || !strings.Contains(r.Status.String(), "reachable ever since it was fenced") {
				w.Errorf("%d evacuations; %s", w.accepted(), r.Encode())
			}
			w.fence()
			w.awaitAllArrived(5)
		})
	})
	t.Run("a host that sends heartbeats keeps its instances", func(t *testing.T) {
		withRecordsFile(t, 5, func(w *world, _ *atomic.Pointer[nova.Error]) {
			w.recordRunning()
			time.Sleep(10 * time.Minute)
			if w.requireRunningUnharmed(5); w.accepted() > 0 {
				w.Errorf("%d evacuations", w.accepted())
			}
		})
	})
	t.Run("a host that is off is evacuated at once", func(t *testing.T) {
		withRecordsFile(t, 5, func(w *world, _ *atomic.Pointer[nova.Error]) {
			w.fence()
			if took := w.firstRequest(); took > time.Second {
				w.Errorf("the first request took %v", took)
			}
			w.awaitEvacuated(5)
		})
	})
	t.Run("a failed query for the address proves nothing", func(t *testing.T) {
		withRecordsFile(t, 5, func(w *world, fails *atomic.Pointer[nova.Error]) {
			fails.Store(&nova.Error{Op: "find the hypervisor", Kind: nova.ErrUnknownOutcome, Code: 503})
			w.recordRunning()
			time.Sleep(5 * time.Minute)
			if r := w.record(); !strings.Contains(r.Status.String(), "find the hypervisor") {
				w.Errorf("it does not say why it waits: %s", r.Encode())
			}
			fails.Store(nil)
			time.Sleep(5 * time.Minute)
			if w.accepted() > 0 {
				w.Errorf("%d evacuations", w.accepted())
			}
		})
	})
	t.Run("an account that may not see the address still evacuates", func(t *testing.T) {
		withRecordsFile(t, 5, func(w *world, fails *atomic.Pointer[nova.Error]) {
			fails.Store(&nova.Error{Op: "find the hypervisor", Kind: nova.ErrRefused, Code: 403})
			w.fence()
			w.awaitEvacuated(5)
		})
	})
}

// The purge of the host's queues and its power-on at a cold start depend on whether an instance has left.
func TestANewOwnerKeepsTheCountsUntilItHasItsOwn(t *testing.T) {
	withRecordsFile(t, 40, func(w *world, fails *atomic.Pointer[nova.Error]) {
		w.fence()
		w.awaitOnlyRecord("the first instances to move", func(r record.Record) bool { return r.Done > 0 })
		w.running["ctl1"].stop()
		before := w.record().Counts
		fails.Store(&nova.Error{Op: "find the hypervisor", Kind: nova.ErrUnknownOutcome, Code: 503})
		w.start("ctl2")
		if r := w.awaitText("find the hypervisor"); r.Counts != before {
			w.Errorf("the counts were %+v: %s", before, r.Encode())
		}
	})
}
