package evacuate_test

import (
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

// firstByOperator shows the evacuations of the first seconds as another user's.
type firstByOperator struct {
	evacuate.Nova
	began time.Time
}

func (n firstByOperator) RebuildEvents(ctx context.Context, id string, created time.Time) (nova.RebuildEvents, error) {
	events, err := n.Nova.RebuildEvents(ctx, id, created)
	events.ByUs = events.ByUs && created.After(n.began.Add(3*time.Second))
	return events, err
}

func TestTheGuestOfAnotherUsersEvacuationIsNotRemoved(t *testing.T) {
	simulateLostResults(t, volumes(1), func(h *healing) {
		h.engine.Nova = firstByOperator{h.engine.Nova, time.Now()}
		h.runFor(3 * time.Minute)
		if all := h.cloud.Removals(); len(all) > 0 {
			t.Errorf("removed: %+v", all)
		}
		h.expectAlert("has started that guest for nova-evac")
	})
}
