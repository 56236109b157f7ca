package evacuate

import (
	"cmp"
	"slices"
)

// Share divides slots among hosts, given how many each can use, and returns the shares in the order of wants. The
// smallest demands are served first, so that a small host does not wait for a large one. Each host that wants a slot
// gets at least one, even if there are more hosts than slots. Otherwise two supervisors with different settings or
// records could yield the slot to each other forever.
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
