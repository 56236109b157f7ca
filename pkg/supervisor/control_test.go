package supervisor_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestStatusInstancesAreTheSameOnEveryController(t *testing.T) {
	for name, c := range map[string]struct {
		batch  novasim.Batch
		refuse bool
		why    string
	}{
		"a rebuild fails":          {novasim.Batch{RebuildFault: "Image could not be found."}, false, "Image could not be found"},
		"Nova refuses the request": {novasim.Batch{}, true, "did not accept the request"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(w *world) {
				c.batch.Host = "compute-1"
				id := w.addInstance(c.batch)
				if c.refuse {
					w.refusedID = id
				}
				w.start("ctl1")
				w.start("ctl2")
				w.fence()
				w.awaitRecord("failed", func(r record.Record) bool { return r.Done == 2 && r.Failed == 1 })
				time.Sleep(10 * time.Minute) // a long backoff has begun
				on := func(node string) []status.Instance {
					return w.running[node].Handle(w.Context(), control.Request{Op: control.OpStatus, Instances: true}).Hosts[0].Instances
				}
				a, b := on("ctl1"), on("ctl2")
				if !slices.Equal(a, b) || len(a) != 1 || a[0].State != record.InstanceFailed || !strings.Contains(a[0].Why, c.why) {
					w.Errorf("ctl1: %+v\nctl2: %+v", a, b)
				}
			})
		})
	}
}
