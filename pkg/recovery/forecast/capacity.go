package forecast

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Placement holds the facts from placement, with the hypervisors that map providers to hosts.
type Placement struct {
	Providers   []nova.Provider
	Hypervisors []nova.Hypervisor
	// Usage is keyed by provider ID.
	Usage map[string]nova.ProviderUsage
}

// LocalDisks returns the instances that have a disk on a compute host, as far as placement knows: a pool that
// hosts share has a provider of its own.
func (p Placement) LocalDisks() map[string]bool {
	local := map[string]bool{}
	for _, h := range p.Hypervisors {
		for instance, resources := range p.Usage[h.ID].Allocations {
			if resources["DISK_GB"] > 0 {
				local[instance] = true
			}
		}
	}
	return local
}

// pooledDisks returns the instances whose disks are on a provider outside the tree of any hypervisor. That is how
// placement models storage that hosts share.
func (p Placement) pooledDisks() map[string]bool {
	isHypervisor, pooled := map[string]bool{}, map[string]bool{}
	for _, h := range p.Hypervisors {
		isHypervisor[h.ID] = true
	}
	for _, provider := range p.Providers {
		for instance, resources := range p.Usage[provider.ID].Allocations {
			if !isHypervisor[provider.Root] && resources["DISK_GB"] > 0 {
				pooled[instance] = true
			}
		}
	}
	return pooled
}

// Loss is what would happen to the instances of a host if it failed now.
type Loss struct {
	Host string `json:"host"`
	// Instances is the number that would be evacuated, and Unplaced the number of those that fit on no host.
	Instances int `json:"instances"`
	Unplaced  int `json:"without_room"`
	// OtherZone is the number of unplaced instances that would fit in another availability zone, unless they are
	// pinned to theirs. Nova shows that only since 2024.1.
	OtherZone int `json:"room_in_another_zone,omitempty"`
	// Names are the names of the unplaced instances.
	Names []string `json:"names,omitempty"`
	// Shortages lists what the other hosts lack for those instances, the largest shortage first.
	Shortages []Shortage `json:"short,omitempty"`
	// Blocked is how many of the instances have an obstacle that prevents their evacuation. Uncertain is how many fit
	// according to placement, but have an obstacle that makes the result unknown.
	Blocked   int `json:"blocked,omitempty"`
	Uncertain int `json:"uncertain,omitempty"`

	// ShortagesByID has the shortages of each unplaced instance.
	ShortagesByID map[string][]Shortage `json:"-"`
	// LeavesZone is true if some instance is placed in another zone.
	LeavesZone bool `json:"-"`
	// Overcommit is set if all instances fit, but only beyond a host's physical memory, in MiB. Crowding is set if they
	// fit only with more than DefaultMaxInstances on a host.
	Overcommit Strain `json:"-"`
	Crowding   Strain `json:"-"`
}

// OtherZoneNote returns a sentence about the instances that fit only in another zone, or "" if there are none. Nova
// keeps an instance in a zone only if its request named the zone (nova/scheduler/request_filter.py,
// map_az_to_placement_aggregate).
func (l Loss) OtherZoneNote() string {
	if l.OtherZone == 0 {
		return ""
	}
	return fmt.Sprintf(". %d would fit in another availability zone, "+
		"which Nova uses unless the instance is pinned to its zone",
		l.OtherZone)
}

// Remedy returns what an operator can do for the unplaced instances.
func (l Loss) Remedy() string {
	const addCapacity = "free capacity or add a host; an instance that does not fit stays down"
	const deleteGroup = "delete the server group, so that its instances can go to any host"
	switch {
	case !slices.ContainsFunc(l.Shortages, func(s Shortage) bool { return s.Resource == affinityShortage }):
		return addCapacity
	case len(l.Shortages) == 1:
		return deleteGroup
	}
	return addCapacity + "; " + deleteGroup
}

// Shortage is what hosts lack for some instances. Resource is a resource class, or a description of something else.
type Shortage struct {
	Resource string `json:"resource"`
	// Missing is how much the instances need beyond what all hosts together have. It is 0 if the hosts together have
	// enough, but no single host has enough for an instance.
	Missing int64 `json:"missing"`
}

// String returns the resource, preceded by the missing amount if there is one.
func (s Shortage) String() string {
	if s.Missing == 0 {
		return s.Resource
	}
	return fmt.Sprintf("%d %s", s.Missing, s.Resource)
}

// JoinShortages lists shortages, separated by commas.
func JoinShortages(shortages []Shortage) string {
	var all []string
	for _, s := range shortages {
		all = append(all, s.String())
	}
	return strings.Join(all, ", ")
}

// Losses returns the loss of each host that has instances, the worst first. It returns nil if placement did not
// respond.
func Losses(f Facts) []Loss {
	inv, ok := newInventory(f)
	if !ok {
		return nil
	}
	return inv.losses()
}

func (inv inventory) losses() []Loss {
	losses := []Loss{}
	for _, failed := range inv.hosts {
		if instances := inv.instances[failed.host]; len(instances)+len(inv.blocked[failed.host]) > 0 {
			loss := inv.simulateLoss(failed, instances)
			loss.Blocked = len(inv.blocked[failed.host])
			loss.Instances += loss.Blocked
			losses = append(losses, loss)
		}
	}
	slices.SortStableFunc(losses, func(a, b Loss) int {
		return cmp.Or(cmp.Compare(b.Unplaced, a.Unplaced), cmp.Compare(b.Instances, a.Instances))
	})
	return losses
}

// simulateLoss places the instances of a failed host on the other hosts, and returns the loss. It restores the
// inventory before it returns.
func (inv inventory) simulateLoss(failed *hostCapacity, instances []instance) Loss {
	loss := inv.place(failed, instances)
	loss.Overcommit = inv.unlessAvoidable(loss.Overcommit, physicalMemory, failed, instances)
	loss.Crowding = inv.unlessAvoidable(loss.Crowding, defaultInstanceLimit, failed, instances)
	return loss
}

// place is simulateLoss with the strains of its own fit, whether or not another fit avoids them.
func (inv inventory) place(failed *hostCapacity, instances []instance) Loss {
	loss := Loss{Host: failed.host, Instances: len(instances)}
	zone, restore := inv.survivors(failed)
	defer restore()
	moves, unplaced := zone.fit(instances)
	defer zone.undo(moves)
	outside, unplaced := inv.fitOutside(failed.zone, unplaced)
	if loss.LeavesZone = len(outside) > 0; loss.LeavesZone {
		defer inv.outside(failed.zone).undo(outside)
	}
	placed := slices.Concat(moves, outside)
	for _, m := range placed {
		if m.instance.uncertain {
			loss.Uncertain++
		}
	}
	if len(unplaced) == 0 {
		loss.Overcommit = worstStrain(placed, physicalMemory)
		if inv.mayLimitInstances {
			loss.Crowding = worstStrain(placed, defaultInstanceLimit)
		}
		return loss
	}
	loss.ShortagesByID = map[string][]Shortage{}
	byShape := map[string][]Shortage{}
	for _, inst := range unplaced {
		if byShape[inst.shape] == nil {
			byShape[inst.shape] = shortagesOf([]instance{inst}, zone.hosts)
		}
		loss.ShortagesByID[inst.id] = byShape[inst.shape]
		loss.Names = append(loss.Names, inst.name)
	}
	slices.Sort(loss.Names)
	loss.Shortages = shortagesOf(unplaced, zone.hosts)
	others := inv.outside(failed.zone)
	elsewhere, _ := others.fit(unplaced)
	others.undo(elsewhere)
	loss.Unplaced, loss.OtherZone = len(unplaced), len(elsewhere)
	return loss
}

// LossOf returns the loss of a host that fails now, considering only the instances with the given IDs. hosts lists, for
// each of them, the hosts on which it would fit by itself: those in the same zone, unless Nova shows its pin. ok is
// false if placement did not respond, or does not know the host.
func LossOf(f Facts, host string, ids []string) (loss Loss, hosts map[string][]string, ok bool) {
	inv, _ := newInventory(f)
	i := slices.IndexFunc(inv.hosts, func(h *hostCapacity) bool { return h.host == host })
	if i < 0 {
		return loss, nil, false
	}
	instances := slices.DeleteFunc(inv.instances[host],
		func(inst instance) bool { return !slices.Contains(ids, inst.id) })
	zone, restore := inv.survivors(inv.hosts[i])
	hosts = map[string][]string{}
	for _, inst := range instances {
		hosts[inst.id] = []string{}
		candidates := zone.hosts
		if inst.pin.Known {
			candidates = slices.Concat(candidates, inv.outside(inv.hosts[i].zone).hosts)
		}
		for _, h := range candidates {
			if h.shortage(inst) == "" {
				hosts[inst.id] = append(hosts[inst.id], h.host)
			}
		}
	}
	restore()
	return inv.simulateLoss(inv.hosts[i], instances), hosts, true
}

// Tolerance is the number of hosts that may fail in succession, each after the previous one's instances have been
// recovered.
type Tolerance struct {
	// Hosts is that number, assuming that the fullest host always fails next.
	Hosts int `json:"hosts"`
	// Shortages lists what would be lacking if one more host failed. It is empty if no host with instances remains.
	Shortages []Shortage `json:"short,omitempty"`
}

// FailureTolerance computes how many hosts the cloud can lose. ok is false if placement did not respond. Only spare of
// the voters may fail: they are the hosts that count for the cluster's quorum.
func FailureTolerance(f Facts, voters map[string]bool, spare int) (t Tolerance, ok bool) {
	inv, ok := newInventory(f)
	return inv.tolerance(voters, spare), ok
}

// tolerance fails the fullest host repeatedly, until instances no longer fit or the cluster loses quorum. It consumes
// the inventory.
func (inv inventory) tolerance(voters map[string]bool, spare int) (t Tolerance) {
	fullest := newRanking(inv.hosts, func(h *hostCapacity) float64 { return float64(len(inv.instances[h.host])) })
	setInstances := func(host string, instances []instance) {
		for _, h := range inv.byName[host] {
			if fullest.remove(h) {
				defer fullest.insert(h)
			}
		}
		inv.instances[host] = instances
	}
	for len(fullest.entries) > 0 && fullest.entries[0].score > 0 {
		failed := fullest.entries[0].hostCapacity
		if !failed.usable && t.Hosts > 0 { // a host that is out of service counts only as the first to fail
			fullest.remove(failed)
			continue
		}
		zone, _ := inv.survivors(failed) // the failed host does not return
		moves, unplaced := zone.fit(inv.instances[failed.host])
		if len(unplaced) > 0 {
			t.Shortages = shortagesOf(unplaced, zone.hosts)
			return t
		}
		if voters[failed.host] {
			spare--
			if spare < 0 {
				t.Shortages = []Shortage{{Resource: "the cluster's quorum"}}
				return t
			}
		}
		setInstances(failed.host, nil)
		for _, m := range moves {
			setInstances(m.to.host, append(inv.instances[m.to.host], m.instance))
		}
		t.Hosts++
	}
	return t
}

// shortagesOf returns what hosts lack for the unplaced instances.
func shortagesOf(unplaced []instance, hosts []*hostCapacity) []Shortage {
	if len(hosts) == 0 {
		return []Shortage{{Resource: "usable hosts in its availability zone"}}
	}
	needed := map[string]int64{}
	lacking, shapes := map[string]bool{}, map[string]bool{}
	for _, inst := range unplaced {
		for _, n := range inst.needs {
			needed[n.class] += n.amount
		}
		if shapes[inst.shape] {
			continue
		}
		shapes[inst.shape] = true
		for _, h := range hosts {
			lacking[h.shortage(inst)] = true
		}
	}
	delete(lacking, "")
	var shortages []Shortage
	for resource := range lacking {
		missing := needed[resource] // 0 if it is not a resource class
		for _, h := range hosts {
			missing -= max(h.free[resource], 0)
		}
		shortages = append(shortages, Shortage{resource, max(missing, 0)})
	}
	slices.SortFunc(shortages, func(a, b Shortage) int {
		return cmp.Or(cmp.Compare(b.Missing, a.Missing), strings.Compare(a.Resource, b.Resource))
	})
	return shortages
}
