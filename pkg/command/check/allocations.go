package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// checkLeakedAllocations reports the allocations that instances have on hosts other than their own. Nova never frees
// those on a destination that died during an evacuation. Both hosts must be up: a source frees its allocations when it
// starts, and an instance of a failed host may still be moving.
func (ck *checker) checkLeakedAllocations(c *Cloud) {
	p := c.Placement.Value
	up := map[string]bool{}
	for _, s := range c.Services.Value {
		up[s.Host] = s.Up && !s.ForcedDown
	}
	hostOf, settled := map[string]string{}, map[string]nova.Server{} // by root provider; by instance
	for _, h := range p.Hypervisors {
		if !up[h.Host] {
			continue
		}
		hostOf[h.ID] = h.Host
		for _, i := range c.Instances[h.Host].Value {
			if _, allocated := p.Usage[h.ID].Allocations[i.ID]; allocated && i.Settled() {
				settled[i.ID] = i
			}
		}
	}
	for _, provider := range p.Providers {
		host := hostOf[provider.Root]
		for _, id := range slices.Sorted(maps.Keys(p.Usage[provider.ID].Allocations)) {
			if i, found := settled[id]; found && host != "" && host != i.Host {
				ck.add(Hint, Allocations, host,
					fmt.Sprintf("It has capacity allocated to instance %s, which is on %s",
						record.QuoteName(cmp.Or(i.Name, id)), i.Host),
					"to free it: "+nova.UnsetAllocationCommand(provider.ID, id))
			}
		}
	}
}
