package supervisor_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// simulateLargeHosts runs one supervisor with the default limits, in a cloud with 20 destinations. The hosts failed-N have
// the given numbers of instances, and are still running.
func simulateLargeHosts(t *testing.T, cfg novasim.Config, sizes []int, test func(w *world)) {
	t.Helper()
	simulateWithNames(t, 1, "unused", func(w *world) {
		cfg.Now, cfg.RebuildTime = time.Now, 20*time.Second
		for n, size := range sizes {
			cfg.Instances = append(cfg.Instances, novasim.Batch{Host: fmt.Sprint("failed-", n), Count: size})
		}
		for n := range 20 {
			cfg.Hosts = append(cfg.Hosts, fmt.Sprint("destination-", n))
		}
		w.cloud, w.slots = novasim.New(cfg), settings.DefaultPolicy.MaxInFlight
		w.start("ctl1")
		test(w)
	})
}

// failLargeHosts fences the hosts failed-N.
func (w *world) failLargeHosts(numbers ...int) {
	for _, n := range numbers {
		w.cutPower(fmt.Sprint("failed-", n))
		w.runHook(fmt.Sprint("failed-", n), "")
	}
}

// countEvacuations counts the evacuations from the hosts failed-N that have one of the given statuses.
func (w *world) countEvacuations(numbers []int, statuses ...nova.Status) (count int) {
	for _, n := range numbers {
		for _, m := range w.cloud.Migrations(fmt.Sprint("failed-", n)) {
			if slices.Contains(statuses, m.Status) {
				count++
			}
		}
	}
	return count
}

func TestOneHostsFailedRebuildsNarrowTheWaveOfTheNext(t *testing.T) {
	cfg := novasim.Config{Slow: novasim.SlowServices{Wiring: 4 * time.Second}}
	simulateLargeHosts(t, cfg, []int{100, 100}, func(w *world) {
		w.failLargeHosts(0)
		time.Sleep(6 * time.Minute)
		w.failLargeHosts(1)
		most := 0
		for began := time.Now(); w.cloud.Report().Evacuated < 200 && time.Since(began) < 20*time.Minute; time.Sleep(5 * time.Second) {
			most = max(most, w.countEvacuations([]int{0, 1}, nova.StatusPreMigrating))
		}
		moved, failed := w.cloud.Report().Evacuated, w.countEvacuations([]int{1}, nova.StatusFailed)
		if moved < 200 || failed > 0 || most < 2*evacuate.Burst {
			t.Errorf("%d have moved, the second host had %d failures, and the wave grew to %d; want 200, 0, and at least 32",
				moved, failed, most)
		}
	})
}

// Nova has a nova-compute as up for a minute after its death, and the scheduler prefers it, because it claims nothing.
func TestRequestsForADeadDestinationDoNotStopTheOthers(t *testing.T) {
	for _, diedBefore := range []time.Duration{0, 45 * time.Second} {
		simulateLargeHosts(t, novasim.Config{ScheduleTime: time.Second}, []int{100}, func(w *world) {
			w.must(w.cloud.ChangeHost("destination-3", novasim.HostChange{Compute: "kill"}))
			time.Sleep(diedBefore)
			w.failLargeHosts(0)
			time.Sleep(150*time.Second - 2*diedBefore/3)
			moved, stuck := w.cloud.Report().Evacuated, w.countEvacuations([]int{0}, nova.StatusAccepted)
			if moved+stuck < 100 || stuck > evacuate.Burst+2 {
				t.Errorf("%v after its death: %d have moved and %d are stuck, want 100 in all and at most 18 stuck",
					diedBefore, moved, stuck)
			}
		})
	}
}

func TestLostRequestsDoNotStopTheHostsOfARack(t *testing.T) {
	rack := []int{0, 1, 2, 3, 4, 5, 6, 7}
	simulateLargeHosts(t, novasim.Config{Conductors: []string{"a", "b"}}, slices.Repeat([]int{20}, len(rack)), func(w *world) {
		requests := 0
		w.cloud.BeginGap(novasim.Gap{Conductor: "a", Length: time.Hour, Fate: func(string, bool) novasim.Fate {
			if requests++; requests <= evacuate.Burst { // the whole share of each host
				return novasim.Vanishes
			}
			return novasim.Passes
		}})
		w.failLargeHosts(rack...)
		time.Sleep(2 * time.Minute)
		if got, want := w.cloud.Report().Evacuated, 160-evacuate.Burst; got < want {
			t.Errorf("moved instances: got %d, want %d", got, want)
		}
	})
}

func TestASlowSchedulerGetsNoFlood(t *testing.T) {
	for _, c := range []struct {
		hosts []int
		most  int
	}{{[]int{0}, evacuate.Burst + 2}, {[]int{0, 1, 2, 3, 4, 5, 6, 7}, 2 * evacuate.Burst}} {
		sizes := slices.Repeat([]int{160 / len(c.hosts)}, len(c.hosts))
		simulateLargeHosts(t, novasim.Config{ScheduleTime: 55 * time.Second}, sizes, func(w *world) {
			w.failLargeHosts(c.hosts...)
			most := 0
			for range 100 {
				time.Sleep(3 * time.Second)
				most = max(most, w.countEvacuations(c.hosts, nova.StatusAccepted))
			}
			if most < evacuate.Burst || most > c.most {
				t.Errorf("%d hosts had %d requests waiting for the scheduler, want 16 to %d", len(c.hosts), most, c.most)
			}
		})
	}
}
