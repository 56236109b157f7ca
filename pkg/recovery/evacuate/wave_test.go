package evacuate

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestWaveHeadroom(t *testing.T) {
	// A group is a number of requests in one state.
	type group struct {
		count int
		progress
	}
	on := func(count int, dest string) group { return group{count, progress{begunOn: dest}} }
	notBegun := func(count int, seconds time.Duration) group {
		return group{count, progress{age: seconds * time.Second}}
	}
	inCinder := func(count int, dest string, seconds time.Duration) group {
		return group{count, progress{age: seconds * time.Second, begunOn: dest, awaitsCinder: true}}
	}
	stuck := func(g group) group { g.isStuck = true; return g }
	aged := func(g group, seconds time.Duration) group { g.age = seconds * time.Second; return g }
	alone := wave{burst: 16, perDestination: 10}
	inRack := wave{burst: 2, perDestination: 10}
	narrowed := wave{burst: 16, perDestination: 10, width: 8}
	for _, c := range []struct {
		name   string
		wave   wave
		groups []group
		want   int
	}{
		{"nothing in flight", alone, nil, 16},
		{"requests that are not begun", alone, []group{notBegun(12, 0)}, 4},
		{"rebuilds that are spread", alone, []group{on(10, "a"), on(10, "b")}, 16},
		{"only the busiest destination counts", alone, []group{on(15, "a"), on(13, "b"), notBegun(2, 0)}, 9},
		{"a full destination", alone, []group{on(26, "a")}, 0},
		{"a share of the burst", inRack, []group{on(11, "a")}, 1},
		{"no limit for a destination", wave{burst: 16}, []group{on(50, "a")}, 16},

		{"a share grows as requests spread", inRack, []group{on(1, "a"), on(1, "b"), on(1, "c")}, 4},
		{"nor if as many share a destination", inRack, []group{on(3, "a"), on(1, "b"), on(1, "c")}, 2},
		{"also if a second ends between them", inRack, []group{on(1, "a"), aged(on(1, "b"), 1)}, 3},
		{"not for those that are further apart", inRack, []group{on(1, "a"), aged(on(1, "b"), 2)}, 2},
		{"nor for late ones", inRack, []group{aged(on(1, "a"), 20), aged(on(1, "b"), 20)}, 2},
		{"nor for those that wait for Cinder", inRack, []group{on(1, "a"), on(1, "b"), inCinder(1, "c", 0)}, 1},
		{"nor beyond the whole burst", alone, []group{on(1, "a"), on(1, "b")}, 16},
		{"nor beyond a destination's limit", wave{burst: 2, perDestination: 2}, []group{on(1, "a"), on(1, "b"), on(1, "c")}, 3},

		{"stuck requests give up their room", inRack, []group{stuck(notBegun(16, 30))}, 2},
		{"but only once", alone, []group{stuck(on(42, "a"))}, 0},
		{"stuck rebuilds that took no room make none", alone, []group{stuck(on(5, "a")), notBegun(16, 0)}, 0},

		{"rebuilds that wait for Cinder", alone, []group{inCinder(5, "a", 19), inCinder(5, "b", 0), notBegun(2, 0)}, 4},
		{"late ones take two places", alone, []group{inCinder(5, "a", 20)}, 6},
		{"unless they are stuck", alone, []group{stuck(inCinder(16, "a", 60))}, 16},
		{"they count for their destination", alone, []group{on(20, "a"), inCinder(4, "a", 0)}, 2},

		{"no probe before requests are late", alone, []group{notBegun(16, 19)}, 0},
		{"one probe after that", alone, []group{notBegun(16, 20)}, 1},
		{"no second one while the first is young", alone, []group{notBegun(16, 39), notBegun(1, 19)}, -1},
		{"the pause doubles", alone, []group{notBegun(16, 79), notBegun(1, 59), notBegun(1, 39)}, -2},
		{"and ends", alone, []group{notBegun(16, 80), notBegun(1, 60), notBegun(1, 40)}, 1},
		{"no probe for a full destination", alone, []group{on(26, "a"), notBegun(1, 20)}, 0},
		{"no probe beyond one more burst", inRack, []group{stuck(notBegun(16, 60)), notBegun(2, 20)}, 0},

		{"a narrowed wave", narrowed, []group{on(3, "a"), notBegun(2, 0)}, 3},
		{"stuck requests take none of it", narrowed, []group{stuck(on(9, "a")), stuck(notBegun(3, 30))}, 8},
		{"it has a probe too", narrowed, []group{notBegun(8, 20)}, 1},
	} {
		var inFlight []string
		c.wave.requests = map[string]progress{}
		for _, g := range c.groups {
			for range g.count {
				id := fmt.Sprint(len(inFlight))
				inFlight, c.wave.requests[id] = append(inFlight, id), g.progress
			}
		}
		if got := c.wave.headroom(inFlight); got != c.want {
			t.Errorf("%s: headroom %d, want %d", c.name, got, c.want)
		}
	}
}

func TestShareBurst(t *testing.T) {
	for _, c := range []struct{ wants, want []int }{
		{[]int{128}, []int{16}},
		{[]int{100, 100, 100}, []int{6, 5, 5}},
		{[]int{100, 3}, []int{13, 3}},
		{slices.Repeat([]int{16}, 20), slices.Repeat([]int{2}, 20)},
	} {
		if got := ShareBurst(c.wants); !slices.Equal(got, c.want) {
			t.Errorf("ShareBurst(%v) = %v, want %v", c.wants, got, c.want)
		}
	}
}
