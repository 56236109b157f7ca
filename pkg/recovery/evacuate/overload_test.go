package evacuate_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const narrowedLog = "a service may be overloaded"

// simulateLargeHost has 60 instances on the dead host, and the default limits.
func simulateLargeHost(t *testing.T, like novasim.Batch, slow novasim.SlowServices, test func(w *world)) {
	t.Helper()
	like.Host, like.Count = dead, 60
	simulateCloud(t, novasim.Config{Instances: []novasim.Batch{like}, Slow: slow}, func(w *world) {
		w.engine.Policy, w.maxInFlight = settings.DefaultPolicy, 60
		w.engine.Policy.Rules.LocalDisks = rules.Leave
		if slow.Wiring > 0 { // such an evacuation takes up to half an hour, and its polls cost real time
			w.owner.PollInterval = func() time.Duration { return 10 * time.Second }
		}
		test(w)
	})
}

// runFor evacuates the host for a time in which that does not end.
func (w *world) runFor(d time.Duration) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), d)
	defer cancel()
	if err := w.engine.Run(ctx); ctx.Err() == nil {
		w.Fatalf("the evacuation has ended early: %v", err)
	}
}

// requests counts the evacuations that Nova has accepted.
func (w *world) requests() int { return len(w.cloud.Migrations(dead)) }

func TestASlowCinderFailsNoRebuild(t *testing.T) {
	simulateLargeHost(t, novasim.Batch{}, novasim.SlowServices{VolumeLock: 3 * time.Second}, func(w *world) {
		took := w.run(func() {
			time.Sleep(time.Minute)
			w.requireMessage("so that Cinder is not overloaded")
		})
		w.requireAllEvacuated(60, 1)
		if took > 200*time.Second {
			w.Errorf("the evacuation took %v, and Cinder needs 180 s", took)
		}
	})
}

func TestACinderThatOneBurstOverloadsGetsAShorterQueue(t *testing.T) {
	simulateLargeHost(t, novasim.Batch{}, novasim.SlowServices{VolumeLock: 5 * time.Second}, func(w *world) {
		w.run(nil)
		w.requireAllEvacuated(60, 6)
		if failed := w.requests() - 60; failed > 40 { // without a narrower wave there are hundreds
			w.Errorf("failed rebuilds: got %d, want at most 40", failed)
		}
	})
}

func TestRebuildsThatWaitForADeadCinderVolumeMakeRoom(t *testing.T) {
	simulateLargeHost(t, novasim.Batch{}, novasim.SlowServices{Attach: 55 * time.Second}, func(w *world) {
		w.cloud.SetVolumePool(downPool)
		w.runFor(50 * time.Second)
		if got := w.requests(); got <= evacuate.Burst || got > 2*evacuate.Burst {
			w.Errorf("requests: got %d, want more than one burst, and at most two", got)
		}
	})
}

func TestASlowNeutronFailsOnlyTheFirstWave(t *testing.T) {
	simulateLargeHost(t, novasim.Batch{}, novasim.SlowServices{Wiring: 16 * time.Second}, func(w *world) {
		w.run(func() {
			time.Sleep(6 * time.Minute)
			w.requireMessage("at a time, because rebuilds have failed")
		})
		w.requireAllEvacuated(60, 2)
	})
}

func TestANewOwnerDoesNotRepeatTheWaveThatHasFailed(t *testing.T) {
	simulateLargeHost(t, novasim.Batch{}, novasim.SlowServices{Wiring: 8 * time.Second}, func(w *world) {
		w.runFor(time.Minute)
		time.Sleep(5 * time.Minute)
		w.engine.Ledger, w.engine.Throttle = evacuate.NewLedger(w.engine.Policy), new(evacuate.Throttle)
		w.run(nil)
		w.requireAllEvacuated(60, 2)
	})
}

func TestOnlyFailuresWithoutAnotherKnownCauseNarrowTheWave(t *testing.T) {
	fail := func(fault string, hosts ...string) func(*world) {
		return func(w *world) {
			for _, host := range hosts {
				w.changeHost(host, novasim.HostChange{Fail: &fault})
			}
		}
	}
	all := []string{"d1", "d2", "d3"}
	for name, c := range map[string]struct {
		prepare      func(*world)
		wantNarrowed bool
	}{
		"timeouts":             {fail("MessagingTimeout", all...), true},
		"a broken destination": {fail("MessagingTimeout", "d1"), false},
		"locked disks":         {fail(`Failed to get "write" lock`, all...), false},
		"a deleted image":      {fail("Image 1 could not be found.", all...), false},
		"a dead cinder-volume": {func(w *world) { fail("MessagingTimeout", all...)(w); w.cloud.SetVolumePool(downPool) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulateLargeHost(t, novasim.Batch{}, novasim.SlowServices{}, func(w *world) {
				for _, host := range all {
					w.changeHost(host, novasim.HostChange{RebuildTime: "1m"})
				}
				c.prepare(w)
				w.runFor(100 * time.Second)
				if isNarrowed := w.countLogged(narrowedLog) > 0; isNarrowed != c.wantNarrowed {
					w.Errorf("narrowed: got %t, want %t", isNarrowed, c.wantNarrowed)
				}
			})
		})
	}
}

func TestRefusedDisksDoNotNarrowTheWave(t *testing.T) {
	simulateLargeHost(t, novasim.Batch{FromImage: true}, novasim.SlowServices{}, func(w *world) {
		hosts := []string{dead}
		for n := range 3 {
			hosts = append(hosts, fmt.Sprint("d", n+1))
			w.changeHost(hosts[n+1], novasim.HostChange{ClaimDelay: "40s"})
		}
		w.cloud.SetAggregate(nova.Aggregate{Name: "nfs", Hosts: hosts, Metadata: map[string]string{rules.SharedDisks: "true"}})
		ctx, cancel := context.WithTimeout(w.Context(), 2*time.Minute)
		defer cancel()
		_ = w.engine.Run(ctx) // it may end, because no host has the disks
		if refused := w.requests(); refused < 60 || w.countLogged(narrowedLog) > 0 {
			w.Errorf("after %d refusals the wave was narrowed %d times, want 60 and 0", refused, w.countLogged(narrowedLog))
		}
	})
}

func TestQuickFailuresNarrowTheWaveOnlyWhereARebuildHasSucceeded(t *testing.T) {
	for name, c := range map[string]struct {
		haveSucceeded, wantNarrowed bool
	}{"broken hosts": {false, false}, "hosts that have worked": {true, true}} {
		t.Run(name, func(t *testing.T) {
			simulateLargeHost(t, novasim.Batch{}, novasim.SlowServices{}, func(w *world) {
				if c.haveSucceeded {
					w.engine.Policy.MaxInFlight = 6
					w.runFor(10 * time.Second)
					w.engine.Policy.MaxInFlight = settings.DefaultPolicy.MaxInFlight
				}
				w.changeHosts(novasim.HostChange{Fail: new("Connection refused"), RebuildTime: "10s"}, "d1", "d2", "d3")
				w.runFor(30 * time.Second)
				if isNarrowed := w.countLogged(narrowedLog) > 0; isNarrowed != c.wantNarrowed {
					w.Errorf("narrowed: got %t, want %t", isNarrowed, c.wantNarrowed)
				}
			})
		})
	}
}
