package remedy

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Nova is nil, so any query about such an instance fails the test.
func TestAnInstanceThatNeverRanNeedsNoOperatorAndNoStart(t *testing.T) {
	fenced := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	outage := history.FencedAt(history.Stamp(fenced))
	for _, c := range []struct {
		name, state, task string
		updated           time.Duration
		want              Remedy
	}{
		{"the outage has ended its build", "error", "", 5 * time.Minute, ByUser},
		{"its build had failed long before", "error", "", -24 * time.Hour, 0},
		{"it is being built now", "building", "spawning", 10 * time.Minute, 0},
	} {
		i := nova.Server{ID: "id", Host: "a", VMState: c.state, TaskState: c.task, Updated: fenced.Add(c.updated), NeverRan: true}
		got, err := Inspection{Host: "a", Fencing: outage}.instance(t.Context(), i)
		if err != nil || got.Remedy != c.want || got.Why.NeedsOperator() {
			t.Errorf("%s: got the remedy %d (%s, %v), want %d", c.name, got.Remedy, got.Why, err, c.want)
		}
		if off, err := NewBoot(nil, "a", outage, nil).HasLeftOff(t.Context(), i); off || err != nil {
			t.Errorf("%s: a boot has left it off: got %v, %v, want false", c.name, off, err)
		}
	}
}
