package evacuate_test

import (
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// countedPolls is a Nova that counts the full polls.
type countedPolls struct {
	evacuate.Nova
	polls *int
}

func (c countedPolls) Services(ctx context.Context) ([]nova.Service, error) {
	*c.polls++
	return c.Nova.Services(ctx)
}

// Rebuilds that end together leave the list of a slot poll empty, and only a full poll frees their slots.
func TestPollsOfRebuildsThatEndTogether(t *testing.T) {
	const batches = 6
	instances := []novasim.Batch{{Count: 4 * batches, Host: dead}}
	t.Run("the full poll follows immediately", func(t *testing.T) {
		simulateCloud(t, novasim.Config{Instances: instances}, func(w *world) {
			w.engine.PollInterval = func() time.Duration { return 10 * time.Second }
			if took := w.run(nil); took > (batches+3)*11*time.Second {
				w.Errorf("it took %v", took)
			}
			w.requireAllEvacuated(4*batches, 1)
		})
	})
	t.Run("long rebuilds have few full polls", func(t *testing.T) {
		simulateCloud(t, novasim.Config{Instances: instances, ScheduleTime: 25 * time.Second}, func(w *world) {
			polls := 0
			w.engine.Nova = countedPolls{w.nova, &polls}
			if w.run(nil); polls > 30 {
				w.Errorf("%d full polls", polls)
			}
			w.requireAllEvacuated(4*batches, 1)
		})
	})
}
