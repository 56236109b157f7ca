package forecast

import "slices"

// This file finds the fits that placement allows, and that may still fail: for a limit that no API shows, or because
// the memory does not exist.

// DefaultMaxInstances is the default of Nova's max_instances_per_host. It applies if NumInstancesFilter or
// AggregateNumInstancesFilter is enabled, as OpenStack-Ansible does.
const DefaultMaxInstances = 50

const memoryClass = "MEMORY_MB"

// Strain is a host that a fit takes beyond a limit. The zero Strain means that there is none.
type Strain struct {
	Host string
	// Load is what the host would have, and Limit what it can have.
	Load, Limit int64
}

// Excess returns by how much the load exceeds the limit.
func (s Strain) Excess() int64 { return s.Load - s.Limit }

// softLimit returns the load of a host and its limit, with the instances in more besides its present ones. The result
// is zero if the host has no such limit.
type softLimit func(h *hostCapacity, more ...instance) Strain

// physicalMemory is the memory that a host has for guests, in MiB, without the allocation ratio.
func physicalMemory(h *hostCapacity, more ...instance) Strain {
	if h.memory == 0 {
		return Strain{}
	}
	s := Strain{Host: h.host, Load: h.capacity[memoryClass] - h.free[memoryClass], Limit: h.memory}
	for _, inst := range more {
		if at := slices.IndexFunc(inst.needs, func(n need) bool { return n.class == memoryClass }); at >= 0 {
			s.Load += inst.needs[at].amount
		}
	}
	return s
}

// defaultInstanceLimit is DefaultMaxInstances for a host whose aggregates state no limit.
func defaultInstanceLimit(h *hostCapacity, more ...instance) Strain {
	if h.aggregates.maxInstances >= 0 {
		return Strain{}
	}
	return Strain{Host: h.host, Load: int64(h.instances + len(more)), Limit: DefaultMaxInstances}
}

// worstStrain returns the destination that moves have taken furthest beyond a limit. They must not be undone yet.
func worstStrain(moves []move, limit softLimit) (worst Strain) {
	for _, m := range moves {
		if s := limit(m.to); s.Excess() > worst.Excess() {
			worst = s
		}
	}
	return worst
}

// unlessAvoidable returns a strain of a failed host's fit, or none if its instances also fit within the limit. The fit
// balances the hosts' shares of their capacity, so it may exceed a limit needlessly.
func (inv inventory) unlessAvoidable(s Strain, limit softLimit, failed *hostCapacity, instances []instance) Strain {
	if s.Excess() <= 0 {
		return Strain{}
	}
	limited := slices.Clone(instances)
	for n := range limited {
		limited[n].limit = limit
	}
	zone, restore := inv.survivors(failed)
	defer restore()
	moves, unplaced := zone.fit(limited)
	defer zone.undo(moves)
	outside, unplaced := inv.fitOutside(failed.zone, unplaced)
	if len(outside) > 0 {
		inv.outside(failed.zone).undo(outside)
	}
	if len(unplaced) == 0 {
		return Strain{}
	}
	return s
}
