package evacuate

import (
	"cmp"
	"math"
	"slices"
)

// Limit returns how many instances of all hosts together may be under way at once, given how many
// hosts take instances. Nova itself does not limit how many instances a destination rebuilds at once.
func (p Policy) Limit(destinations int) int {
	bound := math.MaxInt32
	if p.PerDestination > 0 {
		bound = p.PerDestination * max(destinations, 1)
	}
	if p.Total > 0 {
		bound = min(bound, p.Total)
	}
	return bound
}

// Share divides slots among several hosts. wants says how many each host can use. The hosts
// that want least are served first, so that a small host does not wait for a big one. Each
// host gets one slot at least, even if there are more hosts than slots. Otherwise two
// supervisors with different settings or records could leave the slot to each other for ever.
func Share(slots int, wants []int) []int {
	order := make([]int, len(wants))
	for n := range order {
		order[n] = n
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(wants[a], wants[b]) })
	parts := make([]int, len(wants))
	for n, host := range order {
		others := len(order) - n
		parts[host] = min(wants[host], max((slots+others-1)/others, 1))
		slots = max(slots-parts[host], 0)
	}
	return parts
}
