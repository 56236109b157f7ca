package evacuate

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
)

func TestHostsShareTheSlots(t *testing.T) {
	for _, c := range []struct {
		name  string
		slots int
		wants []int
		want  []int
	}{
		{"there are enough for all", 100, []int{16, 3, 16}, []int{16, 3, 16}},
		{"a small one has what it can use, the others the rest", 20, []int{16, 3, 16}, []int{9, 3, 8}},
		{"each has one before any has two", 4, []int{16, 16, 16, 16}, []int{1, 1, 1, 1}},
		{"fewer than hosts: each has one all the same", 2, []int{16, 1, 16, 2}, []int{1, 1, 1, 1}},
	} {
		if got := Share(c.slots, c.wants); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, expected %v", c.name, got, c.want)
		}
	}
}

func TestSlotsOfAllHostsAreBounded(t *testing.T) {
	for _, c := range []struct {
		total, perDestination, destinations, want int
	}{{256, 10, 2, 20}, {256, 10, 100, 256}, {0, 10, 0, 10}, {7, 0, 3, 7}} {
		if got := (settings.Policy{Total: c.total, PerDestination: c.perDestination}).Limit(c.destinations); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
