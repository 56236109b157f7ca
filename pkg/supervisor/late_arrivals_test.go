package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// A live migration ends on a host that is dead for good, after its evacuation has found no instance there.
func TestLateArrivalOnAHostThatStaysDead(t *testing.T) {
	for _, action := range []string{"off", "reboot"} {
		t.Run("stonith-action="+action, func(t *testing.T) {
			simulateWithPower(t, 0, func(w *world, h *fakePower) {
				ids, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2"})
				w.must(err)
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Burnt: new(true)}))
				w.start("ctl1")
				w.must(w.cloud.LiveMigrate(ids[0], "compute-1", "req-operator"))
				time.Sleep(11 * time.Second)
				w.must(h.fenceHost("compute-1"))
				if action == "reboot" {
					w.powerOnManually()
				}
				time.Sleep(16 * time.Minute)
				if action == "reboot" { // only another fencing proves that the host is off
					if r := w.record(); r.Total != 1 || r.Status.Urgency != record.ActionRequired ||
						!strings.Contains(r.Status.String(), "nova-evac host --fence compute-1") {
						t.Fatalf("nobody is told of the instance: %s", r.Encode())
					}
					w.must(h.fenceHost("compute-1"))
					time.Sleep(time.Minute)
				}
				if i := w.instance(ids[0]); i.Host == "compute-1" {
					t.Fatalf("the instance is still on the dead host: %s", w.record().Encode())
				}
				w.requireRunningUnharmed(1)
			})
		})
	}
}

// The CIB goes back to an earlier fencing, which the host's nova-compute had survived.
func TestLateArrivalOnADeadHostThatIsRecordedAsRunning(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		ids, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2"})
		w.must(err)
		w.must(w.cloud.LiveMigrate(ids[0], "compute-1", "req-operator"))
		time.Sleep(11 * time.Second)
		w.must(h.fenceHost("compute-1"))
		older := w.record()
		older.Power = record.ComputeRunning
		w.records.Restore(map[string]string{"compute-1": older.Encode()})
		w.start("ctl1") // an earlier owner would restore the newer record
		w.awaitRecord("evacuated", func(r record.Record) bool { return !r.Unfinished() && r.Total == 0 })
		time.Sleep(3 * time.Minute)
		if r := w.record(); r.Total != 1 || r.Status.Urgency != record.ActionRequired ||
			!strings.Contains(r.Status.String(), "nova-evac host --fence compute-1") {
			t.Fatalf("nobody is told of the instance: %s", r.Encode())
		}
		w.must(h.fenceHost("compute-1"))
		time.Sleep(time.Minute)
		w.requireRunningUnharmed(1)
	})
}
