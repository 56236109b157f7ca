package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// declareLivingHostOff cuts compute-1 off, and records it as off although its guests run.
func (w *world) declareLivingHostOff() {
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Isolated: new(true), Compute: "kill"}))
	w.fakePower.set(func() { w.fakePower.probeResults = map[string]cluster.ProbeResult{"compute-1": cluster.Unreachable} })
	time.Sleep(10 * time.Second)
	r := record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()})
	_, err := w.records.Create(w.Context(), r.WithFound(record.ConfirmedOff))
	w.must(err)
}

// Neither supervisor has seen the host before its silence. Only the cluster's note says who shares its storage.
func TestSupervisorEvacuatesNoHostThatStillWrites(t *testing.T) {
	for name, c := range map[string]struct {
		isShell   bool
		instances int
	}{"a daemon": {false, 2}, "a shell": {true, 2}, "nothing has to move": {false, 0}} {
		t.Run(name, func(t *testing.T) {
			simulateWithStorage(t, instancemonitor.Ceph, func(w *world, _ *fakePower) {
				for range c.instances {
					_, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1"})
					w.must(err)
				}
				w.must(w.records.ReplaceSharing(w.Context(), "", "groups=compute-1,compute-2,compute-3"))
				w.declareLivingHostOff()
				if c.isShell {
					w.only = func(record.Record) bool { return true }
				}
				w.start("ctl1")
				time.Sleep(3 * time.Minute)
				r, sent := w.record(), len(w.cloud.Migrations("compute-1"))
				if sent > 0 || r.Status.Reason != record.ReasonHostPoweredOn || !r.Status.Pages() {
					w.Fatalf("%d evacuations, and the record %s", sent, r.Encode())
				}
				shown := status.OfRecord(r, nil)
				headline := status.Summary([]status.Host{shown}, status.Pace{}, status.Viewer{Now: time.Now()})
				if shown.Power != "on" || strings.Contains(headline, "Down") {
					w.Errorf("status has the power as %s, and says: %s", shown.Power, headline)
				}
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
				w.awaitRecord("evacuated", func(r record.Record) bool { return !r.Unfinished() && r.Done == c.instances })
			})
		})
	}
}
