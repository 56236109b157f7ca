package supervisor_test

import (
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// failedBuilds is a Nova whose instances in error have never run.
type failedBuilds struct{ supervisor.Nova }

func (n failedBuilds) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	servers, err := n.Nova.Servers(ctx, host)
	for k := range servers {
		servers[k].NeverRan = servers[k].VMState == "error"
	}
	return servers, err
}

func TestAnInstanceThatNeverRanIsNotMissedWhileItsHostStaysOff(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		w.addInstance(novasim.Batch{VMState: "error"})
		w.keepOff, w.options = true, func(o *fakes) { o.Nova = failedBuilds{o.Nova} }
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		time.Sleep(time.Minute)
		r := w.record()
		if down, _ := status.OfRecord(r, nil).InstancesDown(); r.Skipped != 1 || down != 0 || w.accepted() > 0 {
			w.Errorf("got %d requests and %d instances that are down, want none: %s", w.accepted(), down, r.Encode())
		}
	})
}
