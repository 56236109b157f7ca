package supervisor_test

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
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
		send := func(dest string) {
			for id := range want {
				w.must(novasim.Direct{Cloud: w.cloud}.Evacuate(w.Context(), id, dest))
			}
		}
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Power: "off"}))
		w.must(w.cloud.SetService("compute-3", nova.Down("")))
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		send("compute-1")
		time.Sleep(time.Minute)
		send("compute-2")
		time.Sleep(time.Minute)

		w.fence()
		meanwhile(w)
		w.start("ctl1")
		w.until("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
		w.power()
		w.letIn()
		for _, i := range w.cloud.State().Instances {
			if state := want[i.ID]; state != "" && (i.VMState != state || i.TaskState != "" || i.Host != "compute-2") {
				w.Errorf("%s, expected %s: %+v", i.Name, state, i)
			}
		}
	})
}
