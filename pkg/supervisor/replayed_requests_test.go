package supervisor_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// Both instances were sent to compute-1 when it was dead and Nova did not know, and then to compute-2.
func TestAnOldRequestLeavesNoInstanceInError(t *testing.T) {
	t.Run("the host returns", func(t *testing.T) { replayOldRequests(t, func(*world) {}) })
	t.Run("the host runs the request, and is fenced again before it returns", func(t *testing.T) {
		replayOldRequests(t, func(w *world) {
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "on"}))
			time.Sleep(5 * time.Minute)
			w.fence()
		})
	})
}

// replayOldRequests runs that scenario. meanwhile follows the first fencing, before a supervisor runs.
func replayOldRequests(t *testing.T, meanwhile func(*world)) {
	simulate(t, 1, func(w *world) {
		want := map[string]string{}
		for _, state := range []string{"active", "stopped"} {
			ids, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-3", VMState: state})
			w.must(err)
			want[ids[0]] = state
		}
		queueOldRequests(w, slices.Sorted(maps.Keys(want)))
		w.fence()
		meanwhile(w)
		returnToService(w)
		for _, i := range w.cloud.State().Instances {
			if state := want[i.ID]; state != "" && (i.VMState != state || i.TaskState != "" || i.Host != "compute-2") {
				w.Errorf("%s, expected %s: %+v", i.Name, state, i)
			}
		}
	})
}

func TestAnOldRequestForAShelvedInstanceIsReported(t *testing.T) {
	simulate(t, 1, func(w *world) {
		ids, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-3"})
		w.must(err)
		queueOldRequests(w, ids)
		w.must(w.cloud.Shelve(ids[0], "req-user"))
		w.fence()
		w.evacuateAndBoot()
		w.awaitPage("vm_state='shelved_offloaded', task_state=NULL WHERE uuid='" + ids[0])
	})
}

// queueOldRequests evacuates instances of compute-3 to compute-1, which is dead, and then to compute-2.
func queueOldRequests(w *world, ids []string) {
	w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Power: "off"}))
	w.must(w.cloud.SetService("compute-3", nova.Down("")))
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
	for _, dest := range []string{"compute-1", "compute-2"} {
		for _, id := range ids {
			w.must(novasim.Direct{Cloud: w.cloud}.Evacuate(w.Context(), id, dest))
		}
		time.Sleep(time.Minute)
	}
}

// returnToService starts a supervisor, and has the fenced host evacuated and returned to service.
func returnToService(w *world) {
	w.evacuateAndBoot()
	w.awaitReturn()
}

// evacuateAndBoot starts a supervisor, and powers the fenced host on once it is evacuated.
func (w *world) evacuateAndBoot() {
	w.Helper()
	w.start("ctl1")
	w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
	w.bootHost()
}
