package check

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// room is a host, with the resources that it has for instances.
type room struct {
	host, zone string
	index      int  // its position in stock.rooms
	usable     bool // it can take instances
	traits     map[string]bool
	aggregates restrictions
	instances  int            // how many it has
	members    map[string]int // how many instances of a server group it has, by the group's id
	// capacity, free and units are by resource class. units bounds what one instance may take.
	capacity, free map[string]int64
	units          map[string]nova.Inventory
}

// guest is an instance that needs room.
type guest struct {
	id, name            string
	needs               []need // sorted by class
	classes             string // the classes of needs, as one key
	required, forbidden []string
	aggregate           []wantedMetadata
	project, flavor     string
	image               map[string]string // its image properties
	confined            bool              // it can go only to the aggregates of its project
	uncertain           bool              // it may not fit where placement has capacity
	group               nova.Group        // if it says on which hosts the instance may be
	peers               map[string]bool   // the hosts that reach its disk; nil: it may go anywhere
	// shape is equal for instances that fit on the same hosts.
	shape string
}

// need is how much an instance takes of a resource class.
type need struct {
	class  string
	amount int64
}

// The policies of server groups that keep an instance off a host. With affinity, Nova evacuates an instance only to a
// host that has another instance of the group. If the whole group was on the dead host, there is no such host
// (nova/scheduler/filters/affinity_filter.py).
const (
	apart    = "anti-affinity"
	together = "affinity"
)

// These are what an instance lacks if its server group has the policy affinity, or anti-affinity.
const (
	besideAnother    = "hosts with another member of its affinity server group"
	notBesideAnother = "hosts without another member of its anti-affinity server group"
)

// disabledTrait is on a provider to which Nova gives no instances, whatever the host's service says
// (nova/compute/manager.py, update_compute_provider_status).
const disabledTrait = "COMPUTE_STATUS_DISABLED"

// stock is the room of a cloud, and the instances that would need it.
type stock struct {
	rooms  []*room            // sorted by host
	guests map[string][]guest // by their host
	// blocked has the ids of the instances that an obstacle keeps from being evacuated, by their host.
	blocked map[string][]string
	// unclaimable has those of them that placement would reject on every host.
	unclaimable map[string]bool
	// roomsOf has the rooms by host. A host has one for each of its hypervisors.
	roomsOf map[string][]*room
	// inZone and outsideZone cache the pools of destinations, by availability zone.
	inZone, outsideZone map[string]*pool
}

// newStock puts together what placement and Nova know. told is false if placement was not asked, or did
// not answer.
func newStock(f Facts) (s stock, told bool) {
	if f.Cloud == nil || !f.Cloud.Reached || f.Cloud.NoPlacement || f.Cloud.Placement.Err != nil {
		return s, false
	}
	p := f.Cloud.Placement.Answer
	s.guests, s.roomsOf = map[string][]guest{}, map[string][]*room{}
	s.blocked, s.unclaimable = map[string][]string{}, map[string]bool{}
	s.inZone, s.outsideZone = map[string]*pool{}, map[string]*pool{}
	providers := map[string][]nova.Provider{} // by their root
	for _, provider := range p.Providers {
		providers[provider.Root] = append(providers[provider.Root], provider)
	}
	factsOf, demandOf, confined := f.Cloud.hostFacts(), f.Cloud.demands(), f.Cloud.confinedProjects()
	peersOf := map[string]map[string]bool{} // by the names of a host's aggregates
	services := map[string]nova.Service{}
	for _, service := range hostname.Distinct(f.Cloud.Services.Answer) {
		services[service.Host] = service
	}
	groups := map[string]nova.Group{} // by their members
	for _, g := range f.Cloud.Groups.Answer {
		for _, id := range g.Members {
			if g.Policy == apart || g.Policy == together {
				groups[id] = g
			}
		}
	}
	for _, h := range p.Hypervisors {
		service, known := services[h.Host]
		if _, asked := p.Rooms[h.ID]; !asked || !known || service.Partial || h.Type == nova.Ironic {
			continue
		}
		r, needs := newRoom(h.Host, providers[h.ID], p.Rooms)
		on := factsOf(h.Host)
		r.zone, r.aggregates, r.instances = service.Zone, restrictionsOf(on.Aggregates), len(f.Cloud.Instances[h.Host].Answer)
		// A host in reserve is enabled when it is needed.
		reserve := rules.InReserve(f.Supervisor.Reserve, service, f.Cloud.Aggregates.Answer)
		r.usable = service.Up && !service.ForcedDown && (reserve || service.Enabled && !r.traits[disabledTrait])
		s.rooms = append(s.rooms, r)
		s.roomsOf[h.Host] = append(s.roomsOf[h.Host], r)
		aggregates := ""
		for _, a := range on.Aggregates {
			aggregates += strconv.Quote(a.Name)
		}
		if peersOf[aggregates] == nil {
			peersOf[aggregates] = on.Peers()
		}
		for _, i := range f.Cloud.Instances[h.Host].Answer {
			if g, kept := groups[i.ID]; kept {
				r.members[g.ID]++
			}
			policy := f.Supervisor.Policy
			if failedToEvacuate(i, service) && foundNoHost(i) {
				policy.LeaveError = false // its evacuation has put it in error
			}
			if needs[i.ID] == nil || i.Partial || evacuate.SkipReason(i, on, policy) != evacuate.NoReason {
				continue
			}
			d := demandOf(h.Host, i)
			if obstacle := d.obstacle(); obstacle.prevents() {
				s.blocked[h.Host] = append(s.blocked[h.Host], i.ID)
				s.unclaimable[i.ID] = obstacle.Outcome == NoHost
				continue
			}
			g := newGuest(d, needs[i.ID], groups[i.ID], r.aggregates)
			g.confined, g.uncertain = confined[i.Project], d.isUncertain()
			if shared, _ := on.SharesDiskOf(i); shared {
				g.peers, g.shape = peersOf[aggregates], g.shape+" of "+h.Host
			}
			s.guests[h.Host] = append(s.guests[h.Host], g)
		}
	}
	slices.SortFunc(s.rooms, func(a, b *room) int { return strings.Compare(a.host, b.host) })
	for n, r := range s.rooms {
		r.index = n
	}
	return s, true
}

// newRoom adds up all providers of a host. It also returns what each consumer has taken, by resource class.
func newRoom(
	host string, providers []nova.Provider, usage map[string]nova.ProviderUsage,
) (*room, map[string]map[string]int64) {
	r := &room{
		host: host, traits: map[string]bool{}, members: map[string]int{},
		capacity: map[string]int64{}, free: map[string]int64{}, units: map[string]nova.Inventory{},
	}
	consumed := map[string]map[string]int64{}
	for _, provider := range providers {
		of := usage[provider.ID]
		for class, inventory := range of.Inventories {
			r.capacity[class] += inventory.Capacity()
			r.free[class] += inventory.Capacity()
			inventory.MaxUnit = max(inventory.MaxUnit, r.units[class].MaxUnit) // the largest one takes the largest instance
			r.units[class] = inventory
		}
		for _, trait := range of.Traits {
			r.traits[trait] = true
		}
		for consumer, resources := range of.Allocations {
			if consumed[consumer] == nil {
				consumed[consumer] = map[string]int64{}
			}
			for class, amount := range resources {
				r.free[class] -= amount
				consumed[consumer][class] += amount
			}
		}
	}
	return r, consumed
}

// newGuest returns an instance with its allocations and constraints. home are the restrictions of its own host.
func newGuest(d demand, needs map[string]int64, group nova.Group, home restrictions) guest {
	g := guest{id: d.ID, name: d.name(), project: d.Project, flavor: d.Flavor, image: d.image, group: group,
		aggregate: metadataWantedBy(d.ExtraSpecs, home)}
	for _, class := range slices.Sorted(maps.Keys(needs)) {
		g.needs = append(g.needs, need{class, needs[class]})
		g.classes += class + " "
	}
	g.required, g.forbidden = d.traits()
	g.shape = fmt.Sprintln(g.needs, g.required, g.forbidden, g.aggregate, g.project, g.flavor, g.group.ID, g.image)
	return g
}

// lacks says what an instance lacks on a host: a resource class, or something else in words. It is empty
// if the instance fits.
func (r *room) lacks(g guest) string {
	if g.peers != nil && !g.peers[r.host] {
		return "hosts that share its disk"
	}
	for _, trait := range g.required {
		if !r.traits[trait] {
			return "the trait " + trait
		}
	}
	for _, trait := range g.forbidden {
		if r.traits[trait] {
			return "hosts without the trait " + trait
		}
	}
	if lacking := r.aggregates.lacks(g, r.instances); lacking != "" {
		return lacking
	}
	switch members := r.members[g.group.ID]; {
	case g.group.Policy == together && members == 0:
		return besideAnother
	case g.group.Policy == apart && members >= g.group.PerHost:
		return notBesideAnother
	}
	for _, n := range g.needs {
		if n.amount > r.free[n.class] || !r.units[n.class].Accepts(n.amount) {
			return n.class
		}
	}
	return ""
}

func (r *room) add(g guest) {
	for _, n := range g.needs {
		r.free[n.class] -= n.amount
	}
	r.members[g.group.ID]++
	r.instances++
}

// release reverses add.
func (r *room) release(g guest) {
	for _, n := range g.needs {
		r.free[n.class] += n.amount
	}
	r.members[g.group.ID]--
	r.instances--
}

func (r *room) clone() *room {
	c := *r
	c.free, c.members = maps.Clone(r.free), maps.Clone(r.members)
	return &c
}

// share compares what an instance needs with what all hosts have. It returns the largest share of any resource class.
func (g guest) share(total map[string]int64) float64 {
	most := 0.0
	for _, n := range g.needs {
		if total[n.class] > 0 {
			most = max(most, float64(n.amount)/float64(total[n.class]))
		}
	}
	return most
}

// share returns the free part of a host, from 0 to 1. It looks at the resource classes that an
// instance needs, and takes the scarcest.
func (r *room) share(needs []need) float64 {
	least := 1.0
	for _, n := range needs {
		if capacity := r.capacity[n.class]; capacity > 0 {
			least = min(least, float64(r.free[n.class])/float64(capacity))
		}
	}
	return least
}

// survivors takes a dead host out of the pool of its zone, and returns that pool. restore puts the host back.
func (s stock) survivors(dead *room) (zone *pool, restore func()) {
	if s.inZone[dead.zone] == nil {
		s.inZone[dead.zone] = newPool(s.rooms, func(r *room) bool { return r.zone == dead.zone })
	}
	zone = s.inZone[dead.zone]
	var removed []*room
	for _, r := range s.roomsOf[dead.host] {
		if zone.remove(r) {
			removed = append(removed, r)
		}
	}
	return zone, func() {
		for _, r := range removed {
			zone.insert(r)
		}
	}
}

// outside returns the pool of all other zones. It shares its rooms with the pools of those zones, so the caller must
// undo its moves before another pool is used.
func (s stock) outside(zone string) *pool {
	if s.outsideZone[zone] == nil {
		s.outsideZone[zone] = newPool(s.rooms, func(r *room) bool { return r.zone != zone })
	}
	return s.outsideZone[zone]
}

// Scheduler says on which hosts instances fit while they leave their own hosts.
type Scheduler struct {
	rooms  map[string]*room
	guests map[string]guest // by id
	home   map[string]*room // the host that each instance was on, by id

	unclaimable map[string]bool // as in stock
}

// NewScheduler makes a Scheduler of what placement tells. It returns nil if placement did not answer.
func NewScheduler(f Facts) *Scheduler {
	stock, told := newStock(f)
	if !told {
		return nil
	}
	s := &Scheduler{rooms: map[string]*room{}, guests: map[string]guest{}, home: map[string]*room{}}
	s.unclaimable = stock.unclaimable
	for _, r := range stock.rooms {
		s.rooms[r.host] = r
		for _, g := range stock.guests[r.host] {
			s.guests[g.id], s.home[g.id] = g, r
		}
	}
	return s
}

// Fits reports whether an instance fits on a host of its own zone. The host has the instances that were there at
// first, and others, which have come since. Fits returns true for an instance that placement does not know.
func (s *Scheduler) Fits(instance, host string, others []string) bool {
	g, known := s.guests[instance]
	r := s.rooms[host]
	if !known || r == nil {
		return !known && !s.unclaimable[instance]
	}
	now := r.clone()
	for _, id := range others {
		if other, came := s.guests[id]; came && id != instance && s.home[id] != r {
			now.add(other)
		}
	}
	return now.lacks(g) == "" && r.usable && r.zone == s.home[instance].zone
}
