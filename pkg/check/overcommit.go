package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// An evacuation claims the instance's allocations on its source again, together with those on the destination
// (nova/scheduler/client/report.py, _move_operation_alloc_request). Placement checks both against the current
// inventories (placement/objects/allocation.py, _check_capacity_exceeded), so a source can make every claim fail.

// unclaimable returns the evidence about the allocations that placement would not grant again, by their consumers.
func (p Placement) unclaimable() map[string]evidence {
	found := map[string]evidence{}
	add := func(consumer, obstacle, fact string) {
		if found[consumer] == nil {
			found[consumer] = evidence{}
		}
		found[consumer].add(obstacle, fact)
	}
	for _, provider := range p.Providers {
		usage, name := p.Usage[provider.ID], cmp.Or(provider.Name, provider.ID)
		for _, class := range slices.Sorted(maps.Keys(usage.Inventories)) {
			inventory := usage.Inventories[class]
			var used int64
			for _, resources := range usage.Allocations {
				used += resources[class]
			}
			for consumer, resources := range usage.Allocations {
				amount := resources[class]
				if amount > 0 && used > inventory.Capacity() {
					add(consumer, overCapacity,
						fmt.Sprintf("%s has %d of %d %s allocated", name, used, inventory.Capacity(), class))
				}
				if amount > 0 && !inventory.Accepts(amount) {
					add(consumer, allocationSize, fmt.Sprintf("%d %s on %s", amount, class, name))
				}
			}
		}
	}
	return found
}
