package verify

import (
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// retriedInstance is oneInstance after a retry that has taken the record of a lost request.
type retriedInstance struct{ oneInstance }

func (*retriedInstance) Evacuations(context.Context, string, time.Time) ([]nova.Migration, error) {
	return []nova.Migration{
		{ID: 8, Instance: "i", Source: "old", Status: nova.StatusAccepted, Created: t0.Add(4 * time.Minute)},
		{ID: 7, Instance: "i", Source: "old", Status: nova.StatusDone, Created: t0, Updated: t0.Add(5 * time.Minute)},
	}, nil
}

func TestALateRequestReopensAVerification(t *testing.T) {
	evacuation := func(host string, requested, ended time.Duration) nova.Operation {
		return nova.Operation{Name: "evacuate", Started: t0.Add(requested * time.Minute),
			Steps: []nova.ActionEvent{{Host: host, Result: "Success", Finished: t0.Add(ended * time.Minute)}}}
	}
	// The copy's success has replaced the failure of the late request, whose host is the instance's.
	doubled := func(requested time.Duration) nova.Operation {
		o := evacuation("new", requested, requested+9)
		o.Steps = append(o.Steps, nova.ActionEvent{Host: "other"})
		return o
	}
	for name, c := range map[string]struct {
		state, task string
		operations  []nova.Operation
		want        Cause
	}{
		"it never arrives":               {state: "active"},
		"it leaves an error":             {state: "error", want: InError},
		"it leaves an error, and a task": {state: "error", task: "rebuilding", want: InError},
		"it starts a second guest": {state: "active", want: SecondGuest,
			operations: []nova.Operation{evacuation("other", 4, 5), evacuation("new", 0, 9)}},
		"its copy goes to another host": {state: "active", want: SecondGuest,
			operations: []nova.Operation{evacuation("new", 4, 5), doubled(0)}},
		"a request of an earlier failure was doubled": {state: "active",
			operations: []nova.Operation{evacuation("new", 4, 5), doubled(-60)}},
		"the next host is evacuated too": {state: "active",
			operations: []nova.Operation{evacuation("new", 8, 9), evacuation("other", 4, 5)}},
	} {
		t.Run(name, func(t *testing.T) {
			cloud, now := &retriedInstance{oneInstance{Evidence: healthy()}}, t0.Add(5*time.Minute)
			tracker := Tracker{Nova: cloud, Timeout: usualTimeout, Now: func() time.Time { return now }}
			tracker.Track(Verification{Host: "c1", Source: "old", Since: t0})
			watch := func() Verification {
				for range 3 * time.Minute / PollInterval {
					tracker.Poll(t.Context(), []string{"c1"}, 0)
					now = now.Add(PollInterval)
				}
				return tracker.Get("c1")
			}
			stored := watch()
			if stored.Count(Working) != 1 || !tracker.ExpectsLateRequests("c1") {
				t.Fatalf("at first: %+v", stored)
			}
			cloud.Evidence.Server.VMState, cloud.Evidence.Server.TaskState, cloud.operations = c.state, c.task, c.operations
			v, got := watch().Merge(stored), Cause("")
			for _, finding := range v.Findings() {
				got = finding.Cause
			}
			if got != c.want || v.Count(Working)+v.Count(NeedsLook) != 1 {
				t.Errorf("the results are %+v", v.Results)
			}
			tracker.Track(v.Dismiss())
			if v := watch(); v.Open() {
				t.Errorf("after the dismissal: %+v", v.Results)
			}
		})
	}
}
