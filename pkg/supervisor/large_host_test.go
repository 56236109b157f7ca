package supervisor_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// outage is a number of hosts that fail together, in a cloud whose rebuilds usually take a minute.
type outage struct {
	hosts, instances, destinations int // instances are those of one host
	// others is how many instances each destination but the first has.
	others int
	// change, if not nil, changes the cloud's times.
	change func(*novasim.Config)
}

// run has three supervisors evacuate the hosts. It returns the simulated time until the last guest starts, and the
// most rebuilds that one destination has had at once.
func (o outage) run(t *testing.T, maxInFlight int) (took time.Duration, mostOnOne int) {
	simulateWithNames(t, 1, "unused", func(w *world) {
		cfg := novasim.Config{Now: time.Now, RebuildTime: time.Minute, ScheduleTime: 300 * time.Millisecond,
			TakeTime: 700 * time.Millisecond}
		for n := range o.hosts {
			cfg.Instances = append(cfg.Instances, novasim.Batch{Host: fmt.Sprint("failed-", n), Count: o.instances})
		}
		for n := range o.destinations {
			cfg.Hosts = append(cfg.Hosts, fmt.Sprint("destination-", n))
			if n > 0 && o.others > 0 {
				cfg.Instances = append(cfg.Instances, novasim.Batch{Host: cfg.Hosts[n], Count: o.others})
			}
		}
		if o.change != nil {
			o.change(&cfg)
		}
		w.cloud, w.slots = novasim.New(cfg), maxInFlight
		began := time.Now()
		for n := range o.hosts {
			w.cutPower(fmt.Sprint("failed-", n))
			w.runHook(fmt.Sprint("failed-", n), "")
		}
		for _, node := range []string{"ctl1", "ctl2", "ctl3"} { // only now, or the first host might begin alone
			w.start(node)
		}
		for w.cloud.Report().Evacuated < o.hosts*o.instances && time.Since(began) < time.Hour {
			time.Sleep(time.Second)
		}
		took = time.Since(began)
		if r := w.cloud.Report(); r.Evacuated != o.hosts*o.instances || r.MostAccepted != 1 || len(r.Breaches) > 0 {
			t.Errorf("not every instance has moved at its first request: %+v", r)
		}
		for _, h := range w.cloud.State().Hosts {
			mostOnOne = max(mostOnOne, h.MostRebuilding)
		}
	})
	return took, mostOnOne
}

func TestLargeHostLeavesInAWideWave(t *testing.T) {
	for destinations, want := range map[int]float64{10: 0.2, 5: 0.35, 2: 0.8} {
		o := outage{hosts: 1, instances: 100, destinations: destinations}
		wide, _ := o.run(t, settings.DefaultPolicy.MaxInFlight)
		narrow, _ := o.run(t, 16)
		if got := wide.Seconds() / narrow.Seconds(); got > want {
			t.Errorf("%d destinations: %v, or %.2f of the time of 16 at once; want %.2f", destinations, wide, got, want)
		}
	}
}

// Three hosts have shares of 6, 5 and 5. Which one has the 6 changes with their counts, so each may have used it.
func TestFailedHostsDoNotFloodAnEmptyDestination(t *testing.T) {
	for _, c := range []struct{ hosts, least, most int }{{1, 10 + 16, 10 + 16}, {3, 3*10 + 16, 3 * (10 + 6)}} {
		o := outage{hosts: c.hosts, instances: 40, destinations: 8, others: 30 * c.hosts}
		if _, got := o.run(t, settings.DefaultPolicy.MaxInFlight); got < c.least || got > c.most {
			t.Errorf("%d hosts gave one destination %d rebuilds at once, want %d to %d", c.hosts, got, c.least, c.most)
		}
	}
}

func TestTheBurstWidensOnlyIfRequestsSpread(t *testing.T) {
	const hosts, waiting = 10, 10 * 2 // without the widening, it takes 192 s
	for _, c := range []struct {
		name           string
		schedule, take time.Duration
		within         time.Duration
		most           int
	}{
		{"the scheduler sees each claim at once", 6 * time.Second, 0, 150 * time.Second, waiting},
		// A host that has claimed only a part of them may still be the emptiest, and get the next ones too.
		{"it gives all waiting requests to one host", 0, 6 * time.Second, 210 * time.Second, 2 * waiting},
	} {
		o := outage{hosts: hosts, instances: 50, destinations: 20, change: func(cfg *novasim.Config) {
			cfg.RebuildTime, cfg.ScheduleTime, cfg.TakeTime = 20*time.Second, c.schedule, c.take
		}}
		if took, most := o.run(t, settings.DefaultPolicy.MaxInFlight); took > c.within || most > c.most {
			t.Errorf("%s: it took %v, and one destination had %d rebuilds at once", c.name, took, most)
		}
	}
}

// Each host of a rack has only two requests that are not begun, so its wave takes eight polls to build up.
func TestRackLeavesInOneWave(t *testing.T) {
	alone, _ := outage{hosts: 1, instances: 16, destinations: 30}.run(t, settings.DefaultPolicy.MaxInFlight)
	rack, most := outage{hosts: 8, instances: 16, destinations: 30}.run(t, settings.DefaultPolicy.MaxInFlight)
	if rack.Seconds() > 1.3*alone.Seconds() || most > evacuate.Burst {
		t.Errorf("eight hosts took %v, and one %v; one destination had %d rebuilds at once", rack, alone, most)
	}
}
