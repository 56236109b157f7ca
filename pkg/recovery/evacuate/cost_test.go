package evacuate_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// A full poll of 50 instances costs Nova over half as much as an evacuation. If a count here grows, measure its cost
// with `make bench PARTS=nova`.
func TestTheRequestsOfAnEvacuation(t *testing.T) {
	for instances, want := range map[int]map[string]int{
		// Each full poll lists the services. "servers" counts both the full polls' lists and the slot polls.
		16: {"evacuate": 16, "services": 7, "migrations": 12, "servers": 6, "hypervisors": 7,
			"keystone": 1, "version": 1, "service": 1, "volumes": 1},
		50: {"evacuate": 50, "services": 7, "migrations": 12, "servers": 7 + 29, "hypervisors": 7,
			"keystone": 1, "version": 1, "service": 1, "volumes": 1},
	} {
		t.Run(fmt.Sprint(instances, " instances"), func(t *testing.T) {
			simulate(t, instances, func(w *world) {
				w.engine.Policy.MaxInFlight, w.maxInFlight = 16, 16
				w.run(nil)
				w.requireAllEvacuated(instances, 1)
				if diff := cmp.Diff(want, w.api.Requests().Counts); diff != "" {
					w.Errorf("requests by kind (-want +got):\n%s", diff)
				}
			})
		})
	}
}

// Neither a wave that lasts, nor one that waits for its destination, has a full poll every second.
func TestLongRebuildsArePolledRarely(t *testing.T) {
	for name, c := range map[string]struct{ instances, others, wantPolls int }{
		"one wave":             {4, 1, 20},
		"an empty destination": {52, 60, 45},
	} {
		batches := []novasim.Batch{{Count: c.instances, Host: dead}, {Count: c.others, Host: "d2"}, {Count: c.others, Host: "d3"}}
		simulateCloud(t, novasim.Config{Instances: batches, ScheduleTime: 300 * time.Millisecond}, func(w *world) {
			w.changeHost("d1", novasim.HostChange{RebuildTime: "1m"})
			w.engine.Policy = settings.DefaultPolicy
			w.run(nil)
			if polls := w.api.Requests().Counts["services"]; polls > c.wantPolls {
				w.Errorf("%s: %d full polls, want at most %d", name, polls, c.wantPolls)
			}
		})
	}
}
