package forecast

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// An evacuation claims the instance's allocations on its source again, together with those on the destination
// (nova/scheduler/client/report.py, _move_operation_alloc_request). Placement checks both against the current
// inventories (placement/objects/allocation.py, _check_capacity_exceeded), so a source can make every claim fail.

// oneTimeUseTrait marks a device that Nova reserves as soon as it is allocated, and that is then over its capacity.
const oneTimeUseTrait = "HW_PCI_ONE_TIME_USE"

// toleratesOvercommit reports whether placement is known to accept a claim that leaves a provider as far over its
// capacity as it was. It does from 2025.2 on (bug 2104040), but shows no version. One-time-use devices came with that
// release, and placement is upgraded before Nova.
func (c *Cloud) toleratesOvercommit() bool {
	for _, usage := range c.Placement.Value.Usage {
		if slices.Contains(usage.Traits, oneTimeUseTrait) {
			return true
		}
	}
	return c.NewerThanFlamingo
}

// unclaimable returns the evidence about the allocations that placement would not grant again, by their consumers.
func (c *Cloud) unclaimable() map[string]evidence {
	p, tolerated := c.Placement.Value, c.toleratesOvercommit()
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
			inventory, used := usage.Inventories[class], allocated(usage, class)
			for consumer, resources := range usage.Allocations {
				amount := resources[class]
				if amount > 0 && used > inventory.Capacity() && !tolerated {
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
