package evacuate_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// The first rebuild fails with a fault that suggests no guest.
func TestADomainBindsARetryToItsHostWhateverTheFaultSays(t *testing.T) {
	for name, c := range map[string]struct {
		hasGuest bool
		monitor  novasim.MonitorState
		want     string
	}{
		"it has left a guest":      {true, novasim.MonitorRuns, "d3"},
		"it has left none":         {false, novasim.MonitorRuns, "d1"},
		"its host does not answer": {false, novasim.MonitorUnreachable, "d1"},
	} {
		t.Run(name, func(t *testing.T) {
			batches := []novasim.Batch{{Host: dead}, {Host: "d1", Count: 5}, {Host: "d2", Count: 5}}
			simulateCloud(t, novasim.Config{Instances: batches}, func(w *world) {
				instance := func() novasim.InstanceState { return w.cloud.State().Instances[0] }
				w.engine.Monitors, w.engine.AsksMonitors = w.cloud.Monitors(), true
				w.changeHost("d2", novasim.HostChange{Capacity: new(5)})
				w.changeHost("d3", novasim.HostChange{Fail: new("libvirtError"), FailCount: 1, Monitor: c.monitor})
				w.run(func() {
					for instance().VMState != "error" {
						time.Sleep(100 * time.Millisecond)
					}
					if !c.hasGuest {
						return
					}
					w.cloud.StartBehindNova(instance().ID, "d3")
					time.Sleep(6 * time.Minute)
					if got := instance().GuestsOn; !slices.Equal(got, []string{"d3"}) {
						w.Errorf("guests: got %v, want only the one on d3", got)
					}
					w.expectAlert("probably runs on d3")
					w.cloud.Undefine(instance().ID, "d3")
				})
				if got := instance().Host; got != c.want {
					w.Errorf("it is on %s, want %s", got, c.want)
				}
			})
		})
	}
}
