package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// leakedAllocations reports the allocations that instances have on other hosts than their own. Nova never frees those
// on a destination that died during an evacuation. Both hosts must be up: a source frees its allocations when it
// starts, and an instance of a failed host may be on its way.
func (ck *checker) leakedAllocations(c *Cloud) {
	p := c.Placement.Answer
	up := map[string]bool{}
	for _, s := range c.Services.Answer {
		up[s.Host] = s.Up && !s.ForcedDown
	}
	hostOf, atHome := map[string]string{}, map[string]nova.Server{} // by root provider; by instance
	for _, h := range p.Hypervisors {
		if !up[h.Host] {
			continue
		}
		hostOf[h.ID] = h.Host
		for _, i := range c.Instances[h.Host].Answer {
			if _, allocated := p.Rooms[h.ID].Allocations[i.ID]; allocated && i.Settled() {
				atHome[i.ID] = i
			}
		}
	}
	for _, provider := range p.Providers {
		host := hostOf[provider.Root]
		for _, id := range slices.Sorted(maps.Keys(p.Rooms[provider.ID].Allocations)) {
			if i, found := atHome[id]; found && host != "" && host != i.Host {
				ck.add(Hint, Allocations, host,
					fmt.Sprintf("It has capacity allocated to instance %s, which is on %s",
						record.QuoteName(cmp.Or(i.Name, id)), i.Host),
					"to free it: "+nova.UnsetAllocationCommand(provider.ID, id))
			}
		}
	}
}
