package evacuate_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A full poll of 50 instances costs Nova over half as much as an evacuation. If a count here grows, measure its cost
// with `make bench PARTS=nova`.
func TestTheRequestsOfAnEvacuation(t *testing.T) {
	for instances, want := range map[int]map[string]int{
		// Each full poll lists the services. "servers" counts both the full polls' lists and the slot polls.
		16: {"evacuate": 16, "services": 8, "migrations": 13, "servers": 7, "hypervisors": 8,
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
