package plan

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// fakeHistory is a fake of Nova with some evacuations.
type fakeHistory struct {
	records []nova.Migration
	actions map[string]nova.EvacuateAction
}

func (n fakeHistory) LatestEvacuations(context.Context, int) ([]nova.Migration, error) {
	return n.records, nil
}

func (n fakeHistory) EvacuateActions(_ context.Context, id string, since time.Time) ([]nova.EvacuateAction, error) {
	a, found := n.actions[id]
	if !found {
		return nil, &nova.Error{Kind: nova.ErrNotFound}
	}
	if a.Started.Before(since) {
		return nil, nil
	}
	return []nova.EvacuateAction{a}, nil
}

func TestEvacuationDurations(t *testing.T) {
	at := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	after := func(s int) time.Time { return at.Add(time.Duration(s) * time.Second) }
	n := fakeHistory{
		records: []nova.Migration{
			{Instance: "one that is done", Status: nova.StatusDone, Created: at, Updated: after(12)},
			{Instance: "one that has failed", Status: nova.StatusFailed, Created: at, Updated: after(3)},
			{Instance: "one whose source was started since", Status: nova.StatusCompleted, Created: at, Updated: after(4000)},
			{Instance: "one that was deleted since", Status: nova.StatusCompleted, Created: at, Updated: after(4000)},
			{Instance: "one that failed before its source was started", Status: nova.StatusCompleted, Created: at,
				Updated: after(4000)},
			{Instance: "one that is under way", Status: nova.StatusPreMigrating, Created: at, Updated: after(1)},
		},
		actions: map[string]nova.EvacuateAction{
			"one whose source was started since":            {Started: after(-1), Finished: after(20)},
			"one that failed before its source was started": {Started: at, Finished: after(2), Failed: true},
		},
	}
	took, err := EvacuationDurations(context.Background(), n)
	if want := []time.Duration{12 * time.Second, 21 * time.Second}; err != nil || !slices.Equal(took, want) {
		t.Errorf("%v, %v, expected %v", took, err, want)
	}
}
