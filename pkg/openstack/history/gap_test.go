package history

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// every returns the seconds of heartbeats at an interval, from one second until before another.
func every(interval, from, until int) (seconds []int) {
	for second := from; second < until; second += interval {
		seconds = append(seconds, second)
	}
	return seconds
}

func TestGap(t *testing.T) {
	const start, end = -300, 400
	// after returns the default heartbeats until the loss at 0, then single ones, of which the last begins a series.
	after := func(singles ...int) []int {
		return slices.Concat(every(10, start-5, 0), singles, every(10, singles[len(singles)-1]+10, end))
	}
	for name, c := range map[string]struct {
		a, b []int
		// want are the seconds at which the gap opens, closes, opens, and so on.
		want []int
	}{
		"the controller ran no part of Nova":  {after(5), after(5), []int{0, 25}},
		"each destination counts":             {after(5), after(100), []int{0, 120}},
		"single heartbeats, as seen":          {after(5), after(24, 64, 124, 134, 155), []int{0, 175}},
		"one after each timeout":              {after(5), after(1, 61, 121, 150), []int{0, 170}},
		"delayed ones that arrive together":   {after(5), after(72, 73, 74), []int{0, 94}},
		"heartbeats pause again":              {after(5), after(5, 15, 25, 95), []int{0, 25, 41, 115}},
		"one host is not heard":               {after(5), after(end), []int{0, 180}},
		"the first is heard late":             {after(200), after(end), []int{0, 220}},
		"none is heard":                       {after(end), after(end), []int{0, 300}},
		"a host that was down is not awaited": {after(5), []int{start}, []int{0, 25}},
		"an interval of a minute":             {after(5), every(60, start-55, end), []int{0, 125}},
		"the API never shows a heartbeat":     {[]int{start}, []int{start}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			at := func(second int) time.Time { return time.Date(2026, 3, 1, 3, 0, second, 0, time.UTC) }
			clock := Clock{Ahead: time.Hour}
			var tracker GapTracker
			var changes []int
			for second := start; second < end; second++ {
				service := func(host string, beats []int) nova.Service {
					n, _ := slices.BinarySearch(beats, second+1)
					return nova.Service{Host: host, Enabled: true, Updated: at(beats[n-1]).Add(clock.Ahead)}
				}
				services := []nova.Service{service("a", c.a), service("b", c.b),
					{Host: "fenced", Enabled: true, ForcedDown: true, Updated: at(0).Add(clock.Ahead)}}
				if second == 0 {
					tracker.NoteLoss(at(0))
				}
				if second >= 0 || second%30 == 0 { // an idle supervisor lists the services rarely
					tracker.Observe(services, clock, at(second))
				}
				if wasOpen := len(changes)%2 == 1; tracker.Gap(services, clock, at(second)).IsOpen() != wasOpen {
					changes = append(changes, second)
				}
			}
			if !slices.Equal(changes, c.want) {
				t.Errorf("it opens and closes at %v, want %v", changes, c.want)
			}
		})
	}
}

// gapAt returns the gap at a second, after a loss at 0 and lists of services at the given seconds. Each host has
// heartbeats at its seconds, plus fraction.
func gapAt(end int, lists []int, fraction time.Duration, hosts ...[]int) Gap {
	var tracker GapTracker
	var services []nova.Service
	for _, at := range lists {
		if at >= 0 {
			tracker.NoteLoss(second(0))
		}
		services = nil
		for n, beats := range hosts {
			next, _ := slices.BinarySearch(beats, at+1)
			services = append(services,
				nova.Service{Host: strconv.Itoa(n), Enabled: true, Updated: second(beats[next-1]).Add(fraction)})
		}
		tracker.Observe(services, Clock{}, second(at))
	}
	return tracker.Gap(services, Clock{}, second(end))
}

func TestGapHasOnlyAPauseThatEachSteadyHostWasSeenToHave(t *testing.T) {
	const start, end = -120, 400
	pausing := func(until int) []int { return slices.Concat(every(10, start, 0), every(10, until, end)) }
	always, unbroken := every(2, start, end), every(10, start, end)
	for name, c := range map[string]struct {
		lists, a, b []int
		want        Time
	}{
		"both pause":           {always, pausing(100), pausing(150), Stamp(second(100))},
		"one never pauses":     {always, pausing(100), unbroken, Time{}},
		"one is not heard":     {always, pausing(100), pausing(end), Stamp(second(100))},
		"only the lists pause": {slices.Concat(every(2, start, 0), every(2, 100, end)), unbroken, unbroken, Time{}},
		"an interval of a minute is no pause after the loss": {always, every(60, start, end), pausing(end),
			Stamp(second(-60))},
	} {
		if got := gapAt(end, c.lists, 0, c.a, c.b).ResumedAt; got != c.want {
			t.Errorf("%s: resumed at %v, want %v", name, got, c.want)
		}
	}
}

func TestHeartbeatsInMemcachedProveNothing(t *testing.T) {
	for end, wantOpen := range map[int]bool{290: true, 310: false} {
		g := gapAt(end, every(2, -60, end), 123456*time.Microsecond, every(10, -60, end))
		if g.IsOpen() != wantOpen || len(g.Steady) > 0 {
			t.Errorf("after %d s: got %+v, want it open: %v, and no steady host", end, g, wantOpen)
		}
	}
}
