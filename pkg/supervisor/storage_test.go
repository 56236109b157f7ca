package supervisor_test

import (
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

var computeHosts = []string{"compute-1", "compute-2", "compute-3"}

// simulateWithStorage is simulateWithPower with hosts that have instance monitors, and share one storage.
func simulateWithStorage(t *testing.T, kind instancemonitor.StorageKind, test func(w *world, h *fakePower)) {
	t.Helper()
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		coverage := cluster.Coverage{Nodes: map[string]cluster.Cover{}}
		for _, host := range computeHosts {
			w.must(w.cloud.ChangeHost(host, novasim.HostChange{Storage: "shared", StorageKind: kind}))
			coverage.Nodes[host] = cluster.Cover{Plug: host, Hooked: true, StaysOff: true, CutsPower: true}
		}
		w.coverage = func(context.Context) (cluster.Coverage, error) { return coverage, nil }
		w.askForDisks()
		test(w, h)
	})
}

// askForDisks has the supervisors ask the instance monitors.
func (w *world) askForDisks() {
	options := w.options
	w.options = func(o *fakes) {
		if options != nil {
			options(o)
		}
		o.monitors, o.judgesDisks = w.cloud.Monitors(), true
	}
}

// forceDown does in Nova what the hook does.
func (w *world) forceDown(host string) {
	direct := novasim.Direct{Cloud: w.cloud}
	services, err := direct.Services(w.Context())
	w.must(err)
	for _, s := range services {
		if s.Host == host {
			w.must(direct.ForceDown(w.Context(), s, record.NovaMarker{Gen: 1, Since: time.Now()}.DisabledReason()))
		}
	}
}

func TestAMarkIsJudgedByTheHostAndNotByALateFencing(t *testing.T) {
	for name, c := range map[string]struct {
		// meanwhile runs between the end of the host's marks and its fencing.
		meanwhile  func(w *world)
		isReported bool
	}{
		"by its last report": {func(*world) {}, true},
		"by its last heartbeat, after a restart of all supervisors": {func(w *world) {
			w.killController("ctl1")
			w.start("ctl2")
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithStorage(t, instancemonitor.Files, func(w *world, h *fakePower) {
				w.keepOff = true
				w.start("ctl1")
				time.Sleep(5 * time.Minute)
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
				died := time.Now()
				time.Sleep(10 * time.Minute)
				c.meanwhile(w)
				time.Sleep(2 * time.Hour)
				w.forceDown("compute-1")
				w.must(h.fenceHost("compute-1"))
				claimed := w.awaitRecord("claimed", func(r record.Record) bool { return r.Claim != "" }).Storage
				age := died.Sub(claimed.LastMark)
				if age < 0 || age > 2*instancemonitor.MarkInterval || claimed.IsReported != c.isReported ||
					claimed.Kind != string(instancemonitor.Files) {
					w.Errorf("the host has died at %v, and its claim has stored %+v", died, claimed)
				}
			})
		})
	}
}

func TestASupervisorAddsTheLastMarkThatTheOwnerDoesNotKnow(t *testing.T) {
	simulateWithStorage(t, instancemonitor.Files, func(w *world, h *fakePower) {
		w.start("ctl1")
		time.Sleep(5 * time.Minute)
		written := time.Now()
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Monitor: novasim.MonitorStopped}))
		time.Sleep(2 * time.Hour)
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		owned := record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()}).Claimed("ctl2", false, time.Now())
		owned.Storage.LastMark = time.Now()
		w.members.set(func(v *cluster.View) { v.Supervisors["ctl2"] = true })
		w.running["ctl1"].OnClusterEvent(true)
		_, err := w.records.Create(w.Context(), owned)
		w.must(err)
		got := w.awaitRecord("corrected", func(r record.Record) bool { return r.Storage.IsReported })
		if got.Storage.LastMark.After(written) || got.Owner != "ctl2" {
			w.Errorf("the marks have ended at %v: %s", written, got.Encode())
		}
	})
}
