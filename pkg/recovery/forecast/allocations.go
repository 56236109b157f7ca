package forecast

import (
	"maps"
	"slices"
)

// allocations holds the amounts that consumers have on hypervisors and their parts: by consumer, then by the ID of the
// hypervisor, then by resource class.
type allocations map[string]map[string]map[string]int64

func (p Placement) allocations() allocations {
	all, isHypervisor := allocations{}, map[string]bool{}
	for _, h := range p.Hypervisors {
		isHypervisor[h.ID] = true
	}
	for _, provider := range p.Providers {
		if !isHypervisor[provider.Root] {
			continue
		}
		for consumer, resources := range p.Usage[provider.ID].Allocations {
			if all[consumer] == nil {
				all[consumer] = map[string]map[string]int64{}
			}
			if all[consumer][provider.Root] == nil {
				all[consumer][provider.Root] = map[string]int64{}
			}
			for class, amount := range resources {
				all[consumer][provider.Root][class] += amount
			}
		}
	}
	return all
}

// of returns what an instance has on a hypervisor, or else on any other: a migrating instance has its allocation on the
// destination. It returns nil if the instance has none.
func (a allocations) of(instance, hypervisor string) map[string]int64 {
	byHypervisor := a[instance]
	if own := byHypervisor[hypervisor]; own != nil || len(byHypervisor) == 0 {
		return own
	}
	return byHypervisor[slices.Min(slices.Collect(maps.Keys(byHypervisor)))]
}
