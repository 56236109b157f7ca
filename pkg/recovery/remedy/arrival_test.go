package remedy

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestArrivalIsJudgedByItsFaultIfItsEventShowsNoCause(t *testing.T) {
	erred := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	lostWrite := nova.ReadException("MessagingTimeout", "")
	for _, c := range []struct {
		name, result  string
		fault         nova.Exception
		age           time.Duration
		stoppedByRule bool
		want          Remedy
	}{
		{"Nova hides the event's cause", "Error", lostWrite, 0, false, ByReset},
		{"a rule leaves it stopped", "Error", lostWrite, 0, true, ByStop},
		{"the event may still end", "", lostWrite, history.MaxTransitTime - time.Second, false, ByWaiting},
		{"the event's end is lost", "", lostWrite, history.MaxTransitTime, false, ByReset},
		{"the fault is lost too", "", nova.Exception{}, time.Hour, false, ByWaiting},
		{"the evacuation has succeeded", "Success", lostWrite, time.Hour, false, ByOperator},
	} {
		rebuild := nova.ActionEvent{Host: "new", Started: erred.Add(-time.Minute), Result: c.result}
		if c.result != "" {
			rebuild.Finished = erred
		}
		evacuation := nova.Action{Name: "evacuate", Started: rebuild.Started}
		l := leftover{
			Host: "new", VMState: "error", Updated: erred, Exception: c.fault,
			actions: []nova.Action{evacuation}, now: history.Stamp(erred.Add(c.age)),
			runs: true, stoppedByRule: c.stoppedByRule,
		}
		l.trail = readTrail([]nova.Operation{{Action: evacuation, Steps: []nova.ActionEvent{rebuild}}}, l.Server, "old",
			l.outage)
		if got, why := l.decide(); got != c.want {
			t.Errorf("%s: got remedy %d, want %d: %s", c.name, got, c.want, why)
		}
	}
}
