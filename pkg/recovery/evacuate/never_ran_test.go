package evacuate

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestAnInstanceThatNeverRanGetsNoRequestAndCallsNobody(t *testing.T) {
	for _, state := range []string{"building", "error"} {
		s := newScene(func(s *scene) {
			s.Snapshot.Servers = []nova.Server{{ID: "a", Host: "src", VMState: state, NeverRan: true}}
		}).situation()
		p := policy
		p.ResetStates = []string{"building"}
		plan := Decide(s, p)
		if len(plan.Send) > 0 || !plan.Finished || plan.Instances[0].Reason != NeverRan {
			t.Errorf("%s: got %+v, want it skipped", state, plan)
		}
		if status := record.Join(Messages(plan, s)...); status.Pages() || status.IsZero() {
			t.Errorf("%s: status: got %q, want it listed without an alert", state, status)
		}
	}
}
