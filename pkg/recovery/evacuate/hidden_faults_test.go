package evacuate_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestDiskCheckReadsARefusalThatIsTranslatedOrHidden(t *testing.T) {
	for name, change := range map[string]novasim.HostChange{
		"translated": {Translates: new(true)},
		"hidden":     {CleanupFails: new(true)},
		"both":       {Translates: new(true), CleanupFails: new(true)},
	} {
		t.Run(name, func(t *testing.T) {
			simulateSharedDisks(t, disks(3), func(w *world) {
				w.declareAll("true")
				change.Monitor = novasim.MonitorUnreachable
				w.changeHost("d3", change)
				w.run(func() {
					time.Sleep(10 * time.Minute)
					w.expectAlert("d3")
					w.changeHost("d3", novasim.HostChange{Power: "off"})
					w.must(w.nova.ForceDown(w.Context(), w.service("d3"), "fenced"))
				})
				w.expectDisksOnPeers(3)
			})
		})
	}
}

// The first rebuild starts its guest, and fails. Nothing that follows may send the instance to another host.
func TestRetryStaysOnTheHostOfAStartedGuest(t *testing.T) {
	for name, c := range map[string]struct{ first, later novasim.HostChange }{
		"the cleanup hides the failure":            {first: novasim.HostChange{CleanupFails: new(true)}},
		"the host finds the guest, and translates": {first: novasim.HostChange{Translates: new(true)}},
		"the retries fail before they look for it": {later: novasim.HostChange{Fail: new(novasim.ClaimFailure)}},
		"all of it": {novasim.HostChange{CleanupFails: new(true), Translates: new(true)},
			novasim.HostChange{CleanupFails: new(false), Fail: new(novasim.ClaimFailure)}},
	} {
		t.Run(name, func(t *testing.T) {
			batches := []novasim.Batch{{Host: dead}, {Host: "d1", Count: 5}, {Host: "d2", Count: 5}}
			simulateCloud(t, novasim.Config{Instances: batches}, func(w *world) {
				instance := func() novasim.InstanceState { return w.cloud.State().Instances[0] }
				c.first.CutOff = new(true)
				w.changeHost("d3", c.first)
				w.run(func() {
					for instance().VMState != "error" {
						time.Sleep(100 * time.Millisecond)
					}
					w.changeHost("d3", c.later)
					time.Sleep(30 * time.Minute)
					if i := instance(); i.Accepted < 3 || !slices.Equal(i.GuestsOn, []string{"d3"}) {
						w.Errorf("after %d requests it has guests on %v, want retries, and only d3", i.Accepted, i.GuestsOn)
					}
					w.expectAlert("d3")
					w.changeHost("d3", novasim.HostChange{CutOff: new(false), CleanupFails: new(false), Fail: new("")})
					w.cloud.Undefine(instance().ID, "d3")
				})
			})
		})
	}
}
