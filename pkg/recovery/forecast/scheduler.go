package forecast

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// hostCapacity is a host, with the resources that it has for instances.
type hostCapacity struct {
	host, zone string
	index      int  // its position in inventory.hosts
	usable     bool // it can accept instances
	isReserve  bool // it accepts instances only after a failure
	version    int  // of its hypervisor
	// traits are those of all its providers, and ownTraits those of the hypervisor's.
	traits, ownTraits map[string]bool
	aggregates        restrictions
	instances         int            // the number of its instances
	members           map[string]int // the number of its instances in each server group, by group ID
	// consumers are the allocations on its hypervisor, by instance or migration.
	consumers map[string]map[string]int64
	// capacity, free and units are keyed by resource class. units bounds a single instance's allocation.
	capacity, free map[string]int64
	units          map[string]nova.Inventory
	// memory is the MEMORY_MB that it has for guests, without the allocation ratio.
	memory int64
	// parts also count in the totals above. taken holds the result of takeParts for each added instance, by its ID.
	parts []part
	taken map[string][]int
}

// instance is an instance that needs a destination.
type instance struct {
	id, name            string
	needs               []need // sorted by class
	classes             string // the classes of needs, as one key
	required, forbidden []string
	parts               []partNeed // those of its needs that single parts of a host must satisfy
	aggregate           []requiredMetadata
	project, flavor     string
	image               map[string]string // its image properties
	confined            bool              // it can go only to the aggregates of its project
	uncertain           bool              // it may not fit where placement has capacity
	group               nova.Group        // set if the group restricts the instance's hosts
	softGroup           nova.Group        // set if the group only prefers some hosts
	pin                 nova.Pin
	peers               map[string]bool // the hosts that can reach its disk; nil if unrestricted
	minVersion          int             // the oldest hypervisor that accepts its live migration
	limit               softLimit       // one that its destination has to keep; nil if there is none
	// shape is equal for instances that fit on the same hosts.
	shape string
}

// need is the amount of a resource class that an instance consumes.
type need struct {
	class  string
	amount int64
}

// The policies of server groups that keep an instance off a host. With affinity, Nova evacuates an instance only to a
// host that has another instance of the group. If the whole group was on the dead host, there is no such host
// (nova/scheduler/filters/affinity_filter.py).
const (
	antiAffinity = "anti-affinity"
	affinity     = "affinity"
)

// The policies of server groups that only order the hosts (nova/scheduler/weights/affinity.py).
const (
	softAntiAffinity = "soft-anti-affinity"
	softAffinity     = "soft-affinity"
)

// The shortages of an instance whose server group has the policy affinity, or anti-affinity.
const (
	affinityShortage     = "hosts with another member of its affinity server group"
	antiAffinityShortage = "hosts without another member of its anti-affinity server group"
)

// pinShortage is the shortage of an instance that is pinned to a zone.
func pinShortage(zone string) string { return "hosts in the zone " + zone + ", to which it is pinned" }

// disabledTrait marks a provider on which Nova schedules no instances, regardless of the state of the host's service
// (nova/compute/manager.py, update_compute_provider_status).
const disabledTrait = "COMPUTE_STATUS_DISABLED"

// inventory is the capacity of a cloud, and the instances that would need it.
type inventory struct {
	hosts     []*hostCapacity       // sorted by name
	instances map[string][]instance // by their host
	// blocked holds the IDs of the instances that an obstacle keeps from being evacuated, by their host.
	blocked map[string][]string
	// unclaimable holds those of them that placement would reject on every host.
	unclaimable map[string]bool
	// byName indexes hosts by name. A host has one entry for each of its hypervisors.
	byName map[string][]*hostCapacity
	// inZone and outsideZone cache the pools of destinations, by availability zone.
	inZone, outsideZone map[string]*pool
	// mayLimitInstances is false if the hosts show that Nova does not apply DefaultMaxInstances.
	mayLimitInstances bool
	// instanceOf returns what an instance needs of a destination. hypervisor is the ID of that of its host, home.
	instanceOf func(d Demand, hypervisor string, home *hostCapacity) instance
}

// newInventory combines the facts from placement and Nova. ok is false if placement was not queried, or did not
// respond.
func newInventory(f Facts) (inv inventory, ok bool) {
	if f.Cloud == nil || f.Cloud.NoPlacement || f.Cloud.Placement.Err != nil {
		return inv, false
	}
	p := f.Cloud.Placement.Value
	inv.instances, inv.byName = map[string][]instance{}, map[string][]*hostCapacity{}
	inv.blocked, inv.unclaimable = map[string][]string{}, map[string]bool{}
	inv.inZone, inv.outsideZone = map[string]*pool{}, map[string]*pool{}
	providers := map[string][]nova.Provider{} // by their root
	for _, provider := range p.Providers {
		providers[provider.Root] = append(providers[provider.Root], provider)
	}
	factsOf, demandOf, confined := f.Cloud.HostFacts(), f.Cloud.Demands(), f.Cloud.confinedProjects()
	diskHostsOf := f.DiskHostsOf()
	services := map[string]nova.Service{}
	for _, service := range hostname.Distinct(f.Cloud.Services.Value) {
		services[service.Host] = service
	}
	groups := map[string]nova.Group{} // by their members
	for _, g := range f.Cloud.Groups.Value {
		for _, id := range g.Members {
			groups[id] = g
		}
	}
	allocations, isListed, avoided := p.allocations(), map[string]bool{}, f.AvoidedHosts("")
	inv.instanceOf = func(d Demand, hypervisor string, home *hostCapacity) instance {
		inst := newInstance(d, allocations.of(d.ID, hypervisor), groups[d.ID], home)
		inst.confined, inst.uncertain = confined[d.Project], d.isUncertain()
		return inst
	}
	for _, h := range p.Hypervisors {
		service, known := services[h.Host]
		if !known || service.Partial || h.Type == nova.Ironic {
			continue
		}
		dest := newHostCapacity(h.Host, providers[h.ID], p.Usage)
		dest.consumers = p.Usage[h.ID].Allocations
		facts := factsOf(h.Host)
		dest.zone, dest.aggregates, dest.instances = service.Zone, restrictionsOf(facts.Aggregates),
			len(f.Cloud.Instances[h.Host].Value)
		// A host in reserve is enabled when it is needed.
		reserve := rules.InReserve(f.Supervisor.Reserve, service, f.Cloud.Aggregates.Value) && !f.isInMaintenance(h.Host)
		isOffered := reserve || service.Enabled && !dest.traits[disabledTrait]
		_, inPlacement := p.Usage[h.ID]
		works := service.Up && !service.ForcedDown && !f.Cloud.NetworkAgents.Value.LacksNetwork(h.Host)
		dest.usable = works && isOffered && inPlacement && !slices.Contains(avoided, h.Host)
		dest.isReserve, dest.version = reserve, h.Version
		inv.hosts = append(inv.hosts, dest)
		inv.byName[h.Host] = append(inv.byName[h.Host], dest)
		for _, i := range f.Cloud.Instances[h.Host].Value {
			if g, inGroup := groups[i.ID]; inGroup {
				dest.members[g.ID]++
			}
			policy := f.Supervisor.Policy
			policy.Rules.GivesUpDisks = policy.Rules.GivesUpDisks || f.IgnoresDisks
			if FailedToEvacuate(i, service) && FoundNoHost(i) {
				policy.LeaveError = false // its evacuation has put it in error
			}
			// A host with several hypervisors passes here once for each.
			if isListed[h.Host+" "+i.ID] || i.Partial || evacuate.SkipReason(i, facts, policy) != evacuate.NoReason {
				continue
			}
			isListed[h.Host+" "+i.ID] = true
			d := demandOf(h.Host, i)
			d.imageMissing = d.imageMissing && !f.IgnoresDisks
			if obstacle := d.Obstacle(); obstacle.Prevents() {
				inv.blocked[h.Host] = append(inv.blocked[h.Host], i.ID)
				inv.unclaimable[i.ID] = obstacle.Outcome == NoHost
				continue
			}
			inst := inv.instanceOf(d, h.ID, dest)
			if !f.IgnoresDisks {
				inst.restrict(diskHostsOf(h.Host, i))
			}
			inv.instances[h.Host] = append(inv.instances[h.Host], inst)
		}
	}
	slices.SortFunc(inv.hosts, func(a, b *hostCapacity) int { return strings.Compare(a.host, b.host) })
	for n, h := range inv.hosts {
		h.index = n
	}
	inv.mayLimitInstances = !slices.ContainsFunc(inv.hosts,
		func(h *hostCapacity) bool { return defaultInstanceLimit(h).Excess() > 0 })
	return inv, true
}

// newHostCapacity sums all providers of a host.
func newHostCapacity(host string, providers []nova.Provider, usage map[string]nova.ProviderUsage) *hostCapacity {
	h := &hostCapacity{
		host: host, traits: map[string]bool{}, ownTraits: map[string]bool{}, members: map[string]int{},
		capacity: map[string]int64{}, free: map[string]int64{}, units: map[string]nova.Inventory{},
		taken: map[string][]int{},
	}
	for _, provider := range providers {
		providerUsage, isPart := usage[provider.ID], provider.ID != provider.Root
		if isPart {
			h.parts = append(h.parts, newPart(providerUsage))
		}
		for class, inv := range providerUsage.Inventories {
			h.capacity[class] += inv.Capacity()
			// A provider that is over its capacity takes nothing from the others.
			h.free[class] += max(inv.Capacity()-allocated(providerUsage, class), 0)
			// The largest provider determines the largest instance.
			inv.MaxUnit = max(inv.MaxUnit, h.units[class].MaxUnit)
			h.units[class] = inv
		}
		memory := providerUsage.Inventories[memoryClass]
		h.memory += memory.Total - memory.Reserved
		for _, trait := range providerUsage.Traits {
			h.traits[trait], h.ownTraits[trait] = true, h.ownTraits[trait] || !isPart
		}
	}
	return h
}

// newInstance returns an instance with its allocations and constraints. home is its own host.
func newInstance(d Demand, needs map[string]int64, group nova.Group, home *hostCapacity) instance {
	inst := instance{id: d.ID, name: d.name(), project: d.Project, flavor: d.Flavor, image: d.image, pin: d.Pin,
		aggregate: metadataRequiredBy(d.ExtraSpecs, home.aggregates), needs: sortedNeeds(needs)}
	if group.Policy == antiAffinity || group.Policy == affinity {
		inst.group = group
	} else {
		inst.softGroup = group
	}
	for _, n := range inst.needs {
		inst.classes += n.class + " "
	}
	inst.required, inst.forbidden = d.traits()
	inst.parts = home.partNeeds(inst)
	inst.shape = fmt.Sprintln(inst.needs, inst.required, inst.forbidden, inst.aggregate, inst.project, inst.flavor,
		inst.group.ID, inst.image, inst.parts, inst.pin)
	return inst
}

// shortage returns what the host lacks for an instance: a resource class, or a description of something else. It
// returns "" if the instance fits.
func (h *hostCapacity) shortage(inst instance) string {
	if inst.peers != nil && !inst.peers[h.host] {
		return "hosts that share its disk"
	}
	if h.version < inst.minVersion { // nova/conductor/tasks/live_migrate.py, _check_compatible_with_source_hypervisor
		return "hosts whose QEMU is as new as that of its host"
	}
	if inst.pin.Zone != "" && inst.pin.Zone != h.zone {
		return pinShortage(inst.pin.Zone)
	}
	for _, trait := range inst.required {
		if !h.traits[trait] {
			return "the trait " + trait
		}
	}
	for _, trait := range inst.forbidden {
		if h.ownTraits[trait] {
			return "hosts without the trait " + trait
		}
	}
	if shortage := h.aggregates.shortage(inst, h.instances); shortage != "" {
		return shortage
	}
	switch members := h.members[inst.group.ID]; {
	case inst.group.Policy == affinity && members == 0:
		return affinityShortage
	case inst.group.Policy == antiAffinity && members >= inst.group.PerHost:
		return antiAffinityShortage
	}
	for _, n := range inst.needs {
		// The amounts on parts may add up to more than one part accepts.
		if n.amount > h.free[n.class] || !inst.needsPart(n.class) && !h.units[n.class].Accepts(n.amount) {
			return n.class
		}
	}
	if inst.limit != nil && inst.limit(h, inst).Excess() > 0 {
		return "hosts within their limits"
	}
	return h.partShortage(inst)
}

func (h *hostCapacity) add(inst instance) {
	for _, n := range inst.needs {
		h.free[n.class] -= n.amount
	}
	if len(inst.parts) > 0 {
		h.taken[inst.id] = h.takeParts(inst.parts)
	}
	h.members[cmp.Or(inst.group.ID, inst.softGroup.ID)]++
	h.instances++
}

// release reverses add.
func (h *hostCapacity) release(inst instance) {
	for _, n := range inst.needs {
		h.free[n.class] += n.amount
	}
	h.returnParts(inst.parts, h.taken[inst.id])
	h.members[cmp.Or(inst.group.ID, inst.softGroup.ID)]--
	h.instances--
}

func (h *hostCapacity) clone() *hostCapacity {
	c := *h
	c.free, c.members = maps.Clone(h.free), maps.Clone(h.members)
	c.parts, c.taken = slices.Clone(h.parts), maps.Clone(h.taken)
	for n, p := range c.parts {
		c.parts[n].free = maps.Clone(p.free)
	}
	return &c
}

// dominantShare returns the largest fraction of any resource class in total that the instance needs.
func (inst instance) dominantShare(total map[string]int64) float64 {
	largest := 0.0
	for _, n := range inst.needs {
		if total[n.class] > 0 {
			largest = max(largest, float64(n.amount)/float64(total[n.class]))
		}
	}
	return largest
}

// freeShare returns the free fraction of the host, from 0 to 1, in the scarcest of the needed resource classes.
func (h *hostCapacity) freeShare(needs []need) float64 {
	smallest := 1.0
	for _, n := range needs {
		if capacity := h.capacity[n.class]; capacity > 0 {
			smallest = min(smallest, float64(h.free[n.class])/float64(capacity))
		}
	}
	return smallest
}

// survivors removes a failed host from the pool of its zone, and returns that pool. restore puts the host back.
func (inv inventory) survivors(failed *hostCapacity) (zone *pool, restore func()) {
	if inv.inZone[failed.zone] == nil {
		inv.inZone[failed.zone] = newPool(inv.hosts, func(h *hostCapacity) bool { return h.zone == failed.zone })
	}
	zone = inv.inZone[failed.zone]
	var removed []*hostCapacity
	for _, h := range inv.byName[failed.host] {
		if zone.remove(h) {
			removed = append(removed, h)
		}
	}
	return zone, func() {
		for _, h := range removed {
			zone.insert(h)
		}
	}
}

// outside returns the pool of all other zones. It shares its hosts with the pools of those zones, so the caller must
// undo its moves before another pool is used.
func (inv inventory) outside(zone string) *pool {
	if inv.outsideZone[zone] == nil {
		inv.outsideZone[zone] = newPool(inv.hosts, func(h *hostCapacity) bool { return h.zone != zone })
	}
	return inv.outsideZone[zone]
}

// fitOutside places, among the instances that do not fit in a zone, those that are known to be allowed another one. It
// returns the moves, which belong to the pool that outside returns, and the other instances.
func (inv inventory) fitOutside(zone string, instances []instance) (moves []move, unplaced []instance) {
	var free []instance
	for _, inst := range instances {
		if inst.pin.Known && inst.pin.Zone != zone {
			free = append(free, inst)
		} else {
			unplaced = append(unplaced, inst)
		}
	}
	if len(free) > 0 {
		moves, free = inv.outside(zone).fit(free)
	}
	return moves, append(unplaced, free...)
}

// Scheduler determines on which hosts instances fit as they move off their own hosts.
type Scheduler struct {
	hosts     map[string]*hostCapacity
	instances map[string]instance      // by ID
	origin    map[string]*hostCapacity // the original host of each instance, by ID

	unclaimable map[string]bool // as in inventory
}

// NewScheduler returns a Scheduler for the facts from placement, or nil if placement did not respond.
func NewScheduler(f Facts) *Scheduler {
	inv, ok := newInventory(f)
	if !ok {
		return nil
	}
	s := &Scheduler{hosts: map[string]*hostCapacity{}, instances: map[string]instance{},
		origin: map[string]*hostCapacity{}}
	s.unclaimable = inv.unclaimable
	for _, h := range inv.hosts {
		s.hosts[h.host] = h
		for _, inst := range inv.instances[h.host] {
			s.instances[inst.id], s.origin[inst.id] = inst, h
		}
	}
	return s
}

// Fits reports whether an instance fits on a host in a zone that it may use. The host holds its original instances, and
// those in others, which have arrived since. Fits returns true for an instance that placement does not know.
func (s *Scheduler) Fits(instanceID, host string, others []string) bool {
	inst, known := s.instances[instanceID]
	h := s.hosts[host]
	if !known || h == nil {
		return !known && !s.unclaimable[instanceID]
	}
	current := h.clone()
	for _, id := range others {
		if other, ok := s.instances[id]; ok && id != instanceID && s.origin[id] != h {
			current.add(other)
		}
	}
	return current.shortage(inst) == "" && h.usable && (inst.pin.Known || h.zone == s.origin[instanceID].zone)
}
