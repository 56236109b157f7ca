package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// room is a host, with the resources that it has for instances.
type room struct {
	host, zone string
	usable     bool // it can take instances
	traits     map[string]bool
	metadata   map[string]map[string]bool // of its aggregates, each value on its own
	members    map[string]int             // how many instances of a server group it has, by the group's id
	// capacity, free and units are by resource class. units bounds what one instance may take.
	capacity, free map[string]int64
	units          map[string]nova.Inventory
}

// guest is an instance that needs room.
type guest struct {
	id, name            string
	needs               []need // sorted by class
	required, forbidden []string
	aggregate           [][2]string // metadata that an aggregate of its host must have
	project             string
	group               nova.Group      // if it says on which hosts the instance may be
	peers               map[string]bool // the hosts that reach its disk; nil: it may go anywhere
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

// besideAnother is what an instance of a group with the policy affinity lacks.
const besideAnother = "hosts with another of its server group, which has the policy affinity"

const (
	// aggregateSpec begins the extra specs of a flavor that ask for the metadata of an aggregate
	// (nova/scheduler/filters/aggregate_instance_extra_specs.py).
	aggregateSpec = "aggregate_instance_extra_specs:"
	// projectsKey is the metadata of an aggregate whose hosts are for some projects alone
	// (nova/scheduler/filters/aggregate_multitenancy_isolation.py).
	projectsKey = "filter_tenant_id"
	// disabledTrait is on a provider to which Nova gives no instances, whatever the host's service says
	// (nova/compute/manager.py, update_compute_provider_status).
	disabledTrait = "COMPUTE_STATUS_DISABLED"
)

// stock is the room of a cloud, and the instances that would need it.
type stock struct {
	rooms  []*room            // sorted by host
	guests map[string][]guest // by their host
}

// newStock puts together what placement and Nova know. told is false if placement was not asked, or did
// not answer.
func newStock(f Facts) (s stock, told bool) {
	if f.Cloud == nil || !f.Cloud.Reached || f.Cloud.NoPlacement || f.Cloud.Placement.Err != nil {
		return s, false
	}
	p := f.Cloud.Placement.Answer
	s.guests = map[string][]guest{}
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
		r, needs := newRoom(h, p)
		r.zone, r.metadata = service.Zone, metadataOf(h.Host, f.Cloud.Aggregates.Answer)
		// A host in reserve is enabled when it is needed.
		reserve := rules.InReserve(f.Supervisor.Reserve, service, f.Cloud.Aggregates.Answer)
		r.usable = service.Up && !service.ForcedDown && (reserve || service.Enabled && !r.traits[disabledTrait])
		s.rooms = append(s.rooms, r)
		on := f.Cloud.on(h.Host)
		peers := on.Peers()
		for _, i := range f.Cloud.Instances[h.Host].Answer {
			if g, kept := groups[i.ID]; kept {
				r.members[g.ID]++
			}
			if needs[i.ID] != nil && !i.Partial && evacuate.SkipReason(i, on, f.Supervisor.Policy) == evacuate.NoReason {
				g := newGuest(i, needs[i.ID], groups[i.ID], f.Cloud.Images.Answer[i.Image])
				if shared, _ := on.SharesDiskOf(i); shared {
					g.peers, g.shape = peers, g.shape+" of "+h.Host
				}
				s.guests[h.Host] = append(s.guests[h.Host], g)
			}
		}
	}
	slices.SortFunc(s.rooms, func(a, b *room) int { return strings.Compare(a.host, b.host) })
	return s, true
}

// newRoom adds up all providers of a host. It also returns what each consumer has taken, by resource class.
func newRoom(h nova.Hypervisor, p Placement) (*room, map[string]map[string]int64) {
	r := &room{
		host: h.Host, traits: map[string]bool{}, members: map[string]int{},
		capacity: map[string]int64{}, free: map[string]int64{}, units: map[string]nova.Inventory{},
	}
	consumed := map[string]map[string]int64{}
	for _, provider := range p.Providers {
		if provider.Root != h.ID {
			continue
		}
		of := p.Rooms[provider.ID]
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

// metadataOf is the metadata of a host's aggregates. A value may be a list with commas.
func metadataOf(host string, aggregates []nova.Aggregate) map[string]map[string]bool {
	metadata := map[string]map[string]bool{}
	for _, a := range aggregates {
		if !slices.Contains(a.Hosts, host) {
			continue
		}
		for key, values := range a.Metadata {
			if metadata[key] == nil {
				metadata[key] = map[string]bool{}
			}
			for value := range strings.SplitSeq(values, ",") {
				metadata[key][strings.TrimSpace(value)] = true
			}
		}
	}
	return metadata
}

// newGuest reads what an instance needs: its allocations, and the traits and aggregates that its flavor asks for.
// The traits are trait:NAME=required; a number behind trait means a part of the host. An aggregate that the
// flavor asks for by an operator such as >= does not count. An image can only require traits
// (nova/objects/image_meta.py, _set_attr_from_trait_names).
func newGuest(i nova.Server, needs map[string]int64, group nova.Group, image nova.Image) guest {
	g := guest{id: i.ID, name: cmp.Or(i.Name, i.ID), project: i.Project, group: group}
	for _, class := range slices.Sorted(maps.Keys(needs)) {
		g.needs = append(g.needs, need{class, needs[class]})
	}
	for _, spec := range slices.Sorted(maps.Keys(i.ExtraSpecs)) {
		value := i.ExtraSpecs[spec]
		if key, ok := strings.CutPrefix(spec, aggregateSpec); ok && !strings.ContainsAny(value, "<>= ") {
			g.aggregate = append(g.aggregate, [2]string{key, value})
		}
		part, trait, _ := strings.Cut(spec, ":")
		switch {
		case !strings.HasPrefix(part, "trait"):
		case value == "required":
			g.required = append(g.required, trait)
		case value == "forbidden":
			g.forbidden = append(g.forbidden, trait)
		}
	}
	for _, property := range slices.Sorted(maps.Keys(image.Properties)) {
		if trait, ok := strings.CutPrefix(property, "trait:"); ok && image.Properties[property] == "required" {
			g.required = append(g.required, trait)
		}
	}
	g.shape = fmt.Sprint(g.needs, g.required, g.forbidden, g.aggregate, g.project, g.group.ID)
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
	for _, want := range g.aggregate {
		if !r.metadata[want[0]][want[1]] {
			return fmt.Sprintf("hosts of an aggregate with %s=%s", want[0], want[1])
		}
	}
	members, projects := r.members[g.group.ID], r.metadata[projectsKey]
	switch {
	case projects != nil && !projects[g.project]:
		return "hosts that are not for other projects"
	case g.group.Policy == together && members == 0:
		return besideAnother
	case g.group.Policy == apart && members >= g.group.PerHost:
		return "hosts without another of its server group"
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
}

func (r *room) clone() *room {
	c := *r
	c.free, c.members = maps.Clone(r.free), maps.Clone(r.members)
	return &c
}

// fit places instances on hosts, the largest first, each on the host with the most room. It returns the placed
// instances by host, and those that found no room. Nova's scheduler may do better or worse: an instance that
// just fits here may find no room there.
func fit(guests []guest, rooms []*room) (placed map[string][]guest, left []guest) {
	placed = map[string][]guest{}
	total := map[string]int64{}
	for _, r := range rooms {
		for class, amount := range r.capacity {
			total[class] += amount
		}
	}
	guests = slices.Clone(guests)
	slices.SortStableFunc(guests, func(a, b guest) int { return cmp.Compare(b.share(total), a.share(total)) })
	full := map[string]bool{} // shapes that fit nowhere any more
	for _, g := range guests {
		var best *room
		most := 0.0
		for _, r := range rooms {
			if full[g.shape] || r.lacks(g) != "" {
				continue
			}
			if free := r.share(g); best == nil || free > most {
				best, most = r, free
			}
		}
		if best == nil {
			full[g.shape] = true
			left = append(left, g)
			continue
		}
		best.add(g)
		placed[best.host] = append(placed[best.host], g)
	}
	return placed, left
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
func (r *room) share(g guest) float64 {
	least := 1.0
	for _, n := range g.needs {
		if capacity := r.capacity[n.class]; capacity > 0 {
			least = min(least, float64(r.free[n.class])/float64(capacity))
		}
	}
	return least
}

// survivors returns copies of the hosts that can take the instances of a dead host: those of
// its zone, and those of other zones.
func (s stock) survivors(dead *room) (zone, others []*room) {
	for _, r := range s.rooms {
		switch {
		case r.host == dead.host || !r.usable:
		case r.zone == dead.zone:
			zone = append(zone, r.clone())
		default:
			others = append(others, r.clone())
		}
	}
	return zone, others
}

// Scheduler says on which hosts instances fit while they leave their own hosts.
type Scheduler struct {
	rooms  map[string]*room
	guests map[string]guest // by id
	home   map[string]*room // the host that each instance was on, by id
}

// NewScheduler makes a Scheduler of what placement tells. It returns nil if placement did not answer.
func NewScheduler(f Facts) *Scheduler {
	stock, told := newStock(f)
	if !told {
		return nil
	}
	s := &Scheduler{rooms: map[string]*room{}, guests: map[string]guest{}, home: map[string]*room{}}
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
		return !known
	}
	now := r.clone()
	for _, id := range others {
		if other, came := s.guests[id]; came && id != instance && s.home[id] != r {
			now.add(other)
		}
	}
	return now.lacks(g) == "" && r.usable && r.zone == s.home[instance].zone
}
