package evacuate

import (
	"fmt"
	"slices"
	"testing"
)

func TestWaveHeadroom(t *testing.T) {
	// A group is a number of requests in one state. An empty dest is not begun.
	type group struct {
		count   int
		dest    string
		overdue bool
	}
	for _, c := range []struct {
		name                  string
		burst, perDestination int
		groups                []group
		want                  int
	}{
		{"nothing in flight", 16, 10, nil, 16},
		{"requests that are not begun", 16, 10, []group{{12, "", false}}, 4},
		{"rebuilds that are spread", 16, 10, []group{{10, "a", false}, {10, "b", false}}, 16},
		{"only the busiest destination counts", 16, 10, []group{{15, "a", false}, {13, "b", false}, {2, "", false}}, 9},
		{"a full destination", 16, 10, []group{{26, "a", false}}, 0},
		{"a share of the burst", 5, 10, []group{{13, "a", false}}, 2},
		{"no limit for a destination", 16, 0, []group{{50, "a", false}}, 16},
		{"lost requests give up their room", 2, 10, []group{{16, "", true}}, 2},
		{"but only once", 16, 10, []group{{42, "a", true}}, 0},
		{"overdue rebuilds that took no room make none", 16, 10, []group{{5, "a", true}, {16, "", false}}, 0},
	} {
		plan := Plan{Burst: c.burst, PerDestination: c.perDestination}
		for _, g := range c.groups {
			for range g.count {
				plan.Instances = append(plan.Instances, Verdict{ID: fmt.Sprint(len(plan.Instances)), State: Rebuilding,
					Dest: g.dest, NotBegun: g.dest == "", Overdue: g.overdue})
			}
		}
		inFlight, _ := occupiedSlots(plan, Situation{})
		if got := newWave(plan).headroom(inFlight); got != c.want {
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
