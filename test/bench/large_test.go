package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// largeHostOnNovasim reads the log of these tests.

// compare empties the host with a plain loop, with 16 slots, and with the default policy.
func (h failedHost) compare(t *testing.T) (loop, sixteen, ours outcome) {
	t.Helper()
	h.policy = movingAll()
	loop, ours = h.empty(t, senders.plainLoop), h.empty(t, senders.engineAlone)
	h.policy.MaxInFlight = 16
	return loop, h.empty(t, senders.engineAlone), ours
}

func TestALargeHostIsBackAboutAsFastAsWithAPlainLoop(t *testing.T) {
	for _, c := range []struct {
		what string
		host failedHost
		// With few destinations, max_per_destination keeps the wave narrower than the loop's. 0 is no goal.
		ofLoop, ofNarrow float64
	}{
		{"2 destinations", failedHost{destinations: 2}, 0, 0.8},
		{"5 destinations", failedHost{destinations: 5}, 0, 0.35},
		{"10 destinations", failedHost{destinations: 10}, 1.2, 0.2},
		{"10 destinations, images", failedHost{destinations: 10, fromImage: true}, 1.2, 0.2},
		{"10 destinations, Cinder takes 2 s", failedHost{destinations: 10, slow: attachIn(2 * time.Second)}, 1.2, 0.25},
		{"10 destinations, Cinder takes 5 s", failedHost{destinations: 10, slow: attachIn(5 * time.Second)}, 0, 0.25},
	} {
		c.host.instances, c.host.rebuild = 100, largeRebuild
		loop, sixteen, ours := c.host.compare(t)

		goal := fmt.Sprintf("%g × 16 at a time", c.ofNarrow)
		if c.ofLoop > 0 {
			goal = fmt.Sprintf("%g × the loop; %s", c.ofLoop, goal)
		}
		what := fmt.Sprintf("%d instances, %s", c.host.instances, c.what)
		measured := compareTimes(ours.took, loop.took) + "; " + compareWithSixteen(ours, sixteen)
		t.Log(rowPrefix + what + "\t" + measured + "\t" + goal)
		lagsLoop := c.ofLoop > 0 && ours.took.Seconds() > c.ofLoop*loop.took.Seconds()
		if lagsLoop || ours.took.Seconds() > c.ofNarrow*sixteen.took.Seconds() {
			t.Errorf("%s: got %s, want at most %s", what, measured, goal)
		}
	}
}

func TestALargeHostGetsPastASlowService(t *testing.T) {
	for _, c := range []struct {
		what     string
		slow     novasim.SlowServices
		ofNarrow float64
		failures int
	}{
		{"Cinder attaches one volume at a time, in 2 s", novasim.SlowServices{VolumeLock: 2 * time.Second}, 1, 0},
		{"Cinder attaches one volume at a time, in 5 s", novasim.SlowServices{VolumeLock: 5 * time.Second}, 1.2, 20},
		{"Neutron needs 2 s for each port", novasim.SlowServices{Wiring: 2 * time.Second}, 1, 0},
		{"Neutron needs 4 s for each port", novasim.SlowServices{Wiring: 4 * time.Second}, 1.5, 100},
	} {
		host := failedHost{instances: 100, destinations: 10, rebuild: largeRebuild, slow: c.slow}
		loop, sixteen, ours := host.compare(t)

		what := fmt.Sprintf("%d instances, %s", host.instances, c.what)
		measured := fmt.Sprintf("%.0f s, with %d failed rebuilds; %s, with %d; the plain loop leaves %d down",
			ours.took.Seconds(), ours.failed, compareWithSixteen(ours, sixteen), sixteen.failed, loop.down)
		goal := fmt.Sprintf("%g × 16 at a time; %d failed rebuilds", c.ofNarrow, c.failures)
		t.Log(rowPrefix + what + "\t" + measured + "\t" + goal)
		if ours.down > 0 || ours.failed > c.failures || ours.took.Seconds() > c.ofNarrow*sixteen.took.Seconds() {
			t.Errorf("%s: got %s, want at most %s", what, measured, goal)
		}
	}
}

func attachIn(d time.Duration) novasim.SlowServices { return novasim.SlowServices{Attach: d} }

func compareWithSixteen(ours, sixteen outcome) string {
	return fmt.Sprintf("%.2f × the %.0f s of 16 at a time", ours.took.Seconds()/sixteen.took.Seconds(), sixteen.took.Seconds())
}
