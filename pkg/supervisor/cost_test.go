package supervisor_test

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// Each write of the CIB starts a run of Pacemaker's scheduler. The count includes the hook's write and the verification's,
// and ends at phase=evacuated, before the power-on adds its own.
func TestTheCIBWritesOfAnEvacuation(t *testing.T) {
	const instances = 60
	for rebuild, most := range map[time.Duration]int{5 * time.Second: 8, time.Minute: 24} {
		simulate(t, instances, func(w *world) {
			w.slots = settings.DefaultPolicy.MaxInFlight
			w.options = func(o *fakes) { o.VerifyTimeout = 3 * time.Minute }
			for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
				w.start(node)
			}
			w.fence()
			began := time.Now()
			w.awaitEvacuated(instances)
			if got := w.records.Changes(); got > most {
				w.Errorf("rebuilds of %v: got %d writes in %v, want at most %d", rebuild, got, time.Since(began), most)
			}
		}, func(c *novasim.Config) { c.RebuildTime = rebuild })
	}
}
