package forecast

import (
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// part is a resource provider below a hypervisor's: a GPU, a PCI device, or the bandwidth of a physical network.
// Placement grants an allocation from one provider, which must itself have the traits that go with the resource.
type part struct {
	nova.ProviderUsage
	free map[string]int64 // by resource class
}

// partNeed is what an instance needs of a single part.
type partNeed struct {
	needs               []need
	required, forbidden []string
}

// physnetTrait begins the trait of a physical network. A port requires it, not the flavor.
const physnetTrait = "CUSTOM_PHYSNET_"

func newPart(usage nova.ProviderUsage) part {
	p := part{usage, map[string]int64{}}
	for class, inventory := range usage.Inventories {
		p.free[class] = max(inventory.Capacity()-allocated(usage, class), 0)
	}
	return p
}

// allocated returns how much of a resource class a provider has allocated.
func allocated(usage nova.ProviderUsage, class string) (used int64) {
	for _, resources := range usage.Allocations {
		used += resources[class]
	}
	return used
}

// partNeeds returns what an instance on this host needs of the parts of another. No API shows its request, so a
// required trait counts for a part if only that part, and not the hypervisor, provides it here.
func (h *hostCapacity) partNeeds(inst instance) (all []partNeed) {
	for _, p := range h.parts {
		resources := p.Allocations[inst.id]
		if len(resources) == 0 {
			continue
		}
		n := partNeed{needs: sortedNeeds(resources)}
		for _, trait := range slices.Sorted(slices.Values(p.Traits)) {
			wanted := slices.Contains(inst.required, trait) || strings.HasPrefix(trait, physnetTrait)
			if wanted && !h.ownTraits[trait] {
				n.required = append(n.required, trait)
			}
		}
		n.forbidden = lists.Without(inst.forbidden, p.has)
		all = append(all, n)
	}
	// A need with more traits has fewer parts to choose from.
	slices.SortStableFunc(all, func(a, b partNeed) int { return len(b.required) - len(a.required) })
	return all
}

func sortedNeeds(resources map[string]int64) (needs []need) {
	for _, class := range slices.Sorted(maps.Keys(resources)) {
		needs = append(needs, need{class, resources[class]})
	}
	return needs
}

func (p part) has(trait string) bool { return slices.Contains(p.Traits, trait) }

// satisfies reports whether the part can grant a need now.
func (p part) satisfies(n partNeed) bool {
	isShort := func(n need) bool { return n.amount > p.free[n.class] || !p.Inventories[n.class].Accepts(n.amount) }
	lacks := func(trait string) bool { return !p.has(trait) }
	return !slices.ContainsFunc(n.needs, isShort) && !slices.ContainsFunc(n.required, lacks) &&
		!slices.ContainsFunc(n.forbidden, p.has)
}

// shortage describes the need for an operator.
func (n partNeed) shortage() string {
	text := n.needs[0].class + " on one provider"
	if len(n.required) > 0 {
		text += " with " + strings.Join(n.required, " and ")
	}
	if len(n.forbidden) > 0 {
		text += " without " + strings.Join(n.forbidden, " and ")
	}
	return text
}

// takeParts subtracts each need from the first part that satisfies it, and returns the positions of those parts. It
// stops at a need that no part satisfies.
func (h *hostCapacity) takeParts(needs []partNeed) (taken []int) {
	for _, n := range needs {
		i := slices.IndexFunc(h.parts, func(p part) bool { return p.satisfies(n) })
		if i < 0 {
			break
		}
		for _, resource := range n.needs {
			h.parts[i].free[resource.class] -= resource.amount
		}
		taken = append(taken, i)
	}
	return taken
}

// returnParts reverses takeParts.
func (h *hostCapacity) returnParts(needs []partNeed, taken []int) {
	for n, i := range taken {
		for _, resource := range needs[n].needs {
			h.parts[i].free[resource.class] += resource.amount
		}
	}
}

// partShortage returns the first need of an instance that the host's parts cannot satisfy, or "".
func (h *hostCapacity) partShortage(inst instance) string {
	taken := h.takeParts(inst.parts)
	h.returnParts(inst.parts, taken)
	if len(taken) < len(inst.parts) {
		return inst.parts[len(taken)].shortage()
	}
	return ""
}

// needsPart reports whether the instance takes a resource class from parts.
func (inst instance) needsPart(class string) bool {
	return slices.ContainsFunc(inst.parts, func(p partNeed) bool {
		return slices.ContainsFunc(p.needs, func(n need) bool { return n.class == class })
	})
}
