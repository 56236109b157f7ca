package supervisor_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// simulateWithCoverage is simulateWithPower, with one supervisor. cover says how compute-1 is recorded, and coverage
// has the cluster's options.
func simulateWithCoverage(t *testing.T, coverage cluster.Coverage, cover cluster.Cover, test func(w *world)) {
	t.Helper()
	cover.Plug, cover.Hooked = "compute-1", true
	coverage.Nodes = map[string]cluster.Cover{"compute-1": cover}
	simulateWithPower(t, 12, func(w *world, _ *fakePower) {
		w.coverage = func(context.Context) (cluster.Coverage, error) { return coverage, nil }
		w.start("ctl1").OnClusterEvent(true)
		time.Sleep(time.Minute)
		test(w)
	})
}

func TestLostWithoutQuorum(t *testing.T) {
	simulateWithCoverage(t, cluster.Coverage{OutlivesQuorum: true}, cluster.Cover{}, func(w *world) {
		w.members.set(func(v *cluster.View) { v.Quorum = false })
		w.running["ctl1"].OnClusterEvent(true)
		w.loseHost()
		if h := w.shownHost(); h.Phase != status.Unfenced || h.Cause != status.NoQuorum || h.Total != 12 || w.record().Phase != "" {
			w.Errorf("%+v, %+v", h, w.record())
		}
		w.members.set(func(v *cluster.View) { v.Quorum = true })
		w.must(w.fakePower.fenceHost("compute-1"))
		w.endFencing(cluster.Fencing{})
		w.awaitEvacuated(12)
		if h := w.shownHost(); h.Phase == status.Unfenced {
			w.Errorf("it was fenced, and is still named: %+v", h)
		}
	})
}

func TestLostWhileDisarmed(t *testing.T) {
	for disarmed, named := range map[string]bool{"compute-1": false, record.AllHosts: false, "compute-2": true} {
		t.Run(disarmed, func(t *testing.T) {
			simulateWithCoverage(t, cluster.Coverage{}, cluster.Cover{Gap: true, Level: 1}, func(w *world) {
				window := record.Disarmed{Host: disarmed, Reason: "new disks"}
				w.must(w.records.Disarm(w.Context(), window))
				time.Sleep(30 * time.Second)
				if h := w.shownHost(); (h.Phase == status.Unprotected) != named {
					w.Errorf("before it dies: %+v", h)
				}
				w.loseHost()
				w.endFencing(cluster.Fencing{})
				time.Sleep(time.Minute)
				if h := w.shownHost(); (h.Phase == status.Unfenced) != named || !named && h.Host != "" {
					w.Errorf("after its fencing: %+v", h)
				}
				w.must(w.records.Arm(w.Context(), window))
				time.Sleep(time.Minute)
				if h := w.running["ctl1"].Status()[0]; h.Phase != status.Unfenced || h.Cause != status.NoHook {
					w.Errorf("after the maintenance: %+v", h)
				}
			})
		})
	}
}

// TestWatchdogAsSecondLevel has a first level with the BMC and the hook. Pacemaker's history does not tell which level
// has succeeded.
func TestWatchdogAsSecondLevel(t *testing.T) {
	for name, cover := range map[string]cluster.Cover{"member": {Watchdog: true}, "remote node": {RemoteWatchdog: true}} {
		t.Run("the BMC of a "+name+" works", func(t *testing.T) {
			simulateWithCoverage(t, cluster.Coverage{}, cover, func(w *world) {
				w.loseHost()
				w.must(w.fakePower.fenceHost("compute-1"))
				w.endFencing(cluster.Fencing{})
				w.awaitEvacuated(12)
				w.awaitReturn()
				time.Sleep(10 * time.Minute)
				if h := w.shownHost(); h.Host != "" || !w.service().Enabled {
					w.Errorf("%+v, %+v", h, w.service())
				}
				for _, e := range w.log.AllEntries() {
					if strings.Contains(e.Message, "watchdog") {
						w.Error(e.Message)
					}
				}
			})
		})
	}
	t.Run("the BMC of a remote node is dead", func(t *testing.T) {
		simulateWithCoverage(t, cluster.Coverage{}, cluster.Cover{RemoteWatchdog: true}, func(w *world) {
			w.loseHost()
			w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true} })
			w.endFencing(cluster.Fencing{})
			time.Sleep(time.Hour)
			h := w.shownHost()
			if h.Cause != status.FencingFailed || h.Urgency != record.ActionRequired || w.record().Phase != "" {
				w.Errorf("%+v, %+v", h, w.record())
			}
			w.endFencing(cluster.Fencing{Confirmed: true})
			w.awaitEvacuated(12)
		})
	})
	t.Run("the BMC of a member is dead", func(t *testing.T) {
		simulateWithCoverage(t, cluster.Coverage{}, cluster.Cover{Watchdog: true}, func(w *world) {
			w.loseHost()
			w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true} })
			w.endFencing(cluster.Fencing{})
			if r := w.record(); r.Phase != "" {
				w.Errorf("Nova still has it up: %+v", r)
			}
			if r := w.awaitEvacuated(12); r.Gen != 1 {
				w.Errorf("%+v", r)
			}
		})
	})
	t.Run("the watchdog does not reset the host", func(t *testing.T) {
		simulateWithCoverage(t, cluster.Coverage{}, cluster.Cover{Watchdog: true}, func(w *world) {
			w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true} })
			w.fakePower.set(func() { w.fakePower.probeResults = map[string]cluster.ProbeResult{"compute-1": cluster.Unreachable} })
			w.endFencing(cluster.Fencing{})
			time.Sleep(10 * time.Minute)
			if h := w.shownHost(); h.Cause != status.Watchdog || w.record().Phase != "" {
				w.Errorf("%+v, %+v", h, w.record())
			}
		})
	})
}
