package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Placement is what placement knows, with the hosts of the providers.
type Placement struct {
	Providers   []nova.Provider
	Hypervisors []nova.Hypervisor
	// Rooms are by the provider's id.
	Rooms map[string]nova.ProviderUsage
}

// localDisks returns the instances that have a disk on a compute host, as far as placement knows: a pool that
// hosts share has a provider of its own.
func (p Placement) localDisks() map[string]bool {
	local := map[string]bool{}
	for _, h := range p.Hypervisors {
		for instance, resources := range p.Rooms[h.ID].Allocations {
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
		for instance, resources := range p.Rooms[provider.ID].Allocations {
			if !isHypervisor[provider.Root] && resources["DISK_GB"] > 0 {
				pooled[instance] = true
			}
		}
	}
	return pooled
}

// Loss is what would become of the instances of a host if it died today.
type Loss struct {
	Host string `json:"host"`
	// Instances is how many would be evacuated, and Left how many of them find no room.
	Instances int `json:"instances"`
	Left      int `json:"without_room"`
	// OtherZone is how many of the instances without room find room in another availability zone.
	OtherZone int `json:"room_in_another_zone,omitempty"`
	// Names are the instances without room.
	Names []string `json:"names,omitempty"`
	// Short says what the other hosts lack for these instances, the largest shortage first.
	Short []Shortage `json:"short,omitempty"`
	// Blocked is how many of the instances have an obstacle that prevents their evacuation. Uncertain is how many fit
	// according to placement, but have an obstacle that makes the result unknown.
	Blocked   int `json:"blocked,omitempty"`
	Uncertain int `json:"uncertain,omitempty"`

	homeless map[string][]Shortage // what each instance without room lacks, by its id
}

// otherZone returns a sentence about the instances that fit only in another zone, or "" if there are none. Nova keeps an
// instance in a zone only if its request named the zone (nova/scheduler/request_filter.py, map_az_to_placement_aggregate).
func (l Loss) otherZone() string {
	if l.OtherZone == 0 {
		return ""
	}
	return fmt.Sprintf(". %d would fit in another availability zone, which Nova uses unless the instance is pinned to its zone",
		l.OtherZone)
}

// Remedy says what an operator can do for the instances without room.
func (l Loss) Remedy() string {
	const room = "free capacity or add a host; an instance that does not fit stays down"
	const group = "delete the server group, so that its instances can go to any host"
	switch {
	case !slices.ContainsFunc(l.Short, func(s Shortage) bool { return s.Resource == besideAnother }):
		return room
	case len(l.Short) == 1:
		return group
	}
	return room + "; " + group
}

// Shortage is what hosts lack for some instances: a resource class, or something else in words.
type Shortage struct {
	Resource string `json:"resource"`
	// Missing is how much the instances need beyond what all hosts together have. It is 0 if the hosts together have
	// enough, but no single host has enough for an instance.
	Missing int64 `json:"missing"`
}

func (s Shortage) String() string {
	if s.Missing == 0 {
		return s.Resource
	}
	return fmt.Sprintf("%d %s", s.Missing, s.Resource)
}

func listed(short []Shortage) string {
	var all []string
	for _, s := range short {
		all = append(all, s.String())
	}
	return strings.Join(all, ", ")
}

// Losses returns the loss of each host that has instances, the worst first. It
// returns none if placement did not answer.
func Losses(f Facts) []Loss {
	s, told := newStock(f)
	if !told {
		return nil
	}
	return s.losses()
}

func (s stock) losses() []Loss {
	losses := []Loss{}
	for _, dead := range s.rooms {
		if guests := s.guests[dead.host]; len(guests)+len(s.blocked[dead.host]) > 0 {
			loss := s.lose(dead, guests)
			loss.Blocked = len(s.blocked[dead.host])
			loss.Instances += loss.Blocked
			losses = append(losses, loss)
		}
	}
	slices.SortStableFunc(losses, func(a, b Loss) int {
		return cmp.Or(cmp.Compare(b.Left, a.Left), cmp.Compare(b.Instances, a.Instances))
	})
	return losses
}

// lose places the instances of a dead host on the other hosts, and returns the loss. It leaves the stock as it was.
func (s stock) lose(dead *room, guests []guest) Loss {
	loss := Loss{Host: dead.host, Instances: len(guests)}
	zone, restore := s.survivors(dead)
	defer restore()
	moves, left := zone.fit(guests)
	defer zone.undo(moves)
	for _, m := range moves {
		if m.guest.uncertain {
			loss.Uncertain++
		}
	}
	if len(left) == 0 {
		return loss
	}
	loss.homeless = map[string][]Shortage{}
	byShape := map[string][]Shortage{}
	for _, g := range left {
		if byShape[g.shape] == nil {
			byShape[g.shape] = short([]guest{g}, zone.rooms)
		}
		loss.homeless[g.id] = byShape[g.shape]
		loss.Names = append(loss.Names, g.name)
	}
	slices.Sort(loss.Names)
	loss.Short = short(left, zone.rooms)
	others := s.outside(dead.zone)
	elsewhere, nowhere := others.fit(left)
	others.undo(elsewhere)
	loss.Left, loss.OtherZone = len(left), len(left)-len(nowhere)
	return loss
}

// Room returns the loss of a host that dies today, for some of its instances, by their ids. hosts are
// the hosts of the same zone that have room for each instance alone. told is false if placement did
// not answer, or does not know the host.
func Room(f Facts, host string, ids []string) (loss Loss, hosts map[string][]string, told bool) {
	s, _ := newStock(f)
	at := slices.IndexFunc(s.rooms, func(r *room) bool { return r.host == host })
	if at < 0 {
		return loss, nil, false
	}
	guests := slices.DeleteFunc(s.guests[host], func(g guest) bool { return !slices.Contains(ids, g.id) })
	zone, restore := s.survivors(s.rooms[at])
	hosts = map[string][]string{}
	for _, g := range guests {
		hosts[g.id] = []string{}
		for _, r := range zone.rooms {
			if r.lacks(g) == "" {
				hosts[g.id] = append(hosts[g.id], r.host)
			}
		}
	}
	restore()
	return s.lose(s.rooms[at], guests), hosts, true
}

// Bears says how many hosts may die one after another. The next host dies when the last one's instances are back.
type Bears struct {
	// Hosts is their number, if always the fullest host dies.
	Hosts int `json:"hosts"`
	// Short says what is missing when the next host dies. It is empty if no host with instances is left.
	Short []Shortage `json:"short,omitempty"`
}

// Borne computes how many hosts the cloud can lose. told is false if placement did not answer.
func Borne(f Facts) (b Bears, told bool) {
	s, told := newStock(f)
	return s.bears(votes(f)), told
}

// bears lets the fullest host die until instances no longer fit, or the cluster loses its quorum. It uses the stock up.
func (s stock) bears(voters map[string]bool, spare int) (b Bears) {
	fullest := newRanking(s.rooms, func(r *room) float64 { return float64(len(s.guests[r.host])) })
	setGuests := func(host string, guests []guest) {
		for _, r := range s.roomsOf[host] {
			if fullest.remove(r) {
				defer fullest.insert(r)
			}
		}
		s.guests[host] = guests
	}
	for len(fullest.entries) > 0 && fullest.entries[0].score > 0 {
		dead := fullest.entries[0].room
		if !dead.usable && b.Hosts > 0 { // a host that is out of service counts only as the first to die
			fullest.remove(dead)
			continue
		}
		zone, _ := s.survivors(dead) // the dead host does not come back
		moves, left := zone.fit(s.guests[dead.host])
		if len(left) > 0 {
			b.Short = short(left, zone.rooms)
			return b
		}
		if voters[dead.host] {
			if spare--; spare < 0 {
				b.Short = []Shortage{{Resource: "the cluster's quorum"}}
				return b
			}
		}
		setGuests(dead.host, nil)
		for _, m := range moves {
			setGuests(m.to.host, append(s.guests[m.to.host], m.guest))
		}
		b.Hosts++
	}
	return b
}

// votes returns the compute hosts that are online full members of the cluster, by Nova's names, and how many more members
// the cluster can lose. Two members are taken to have corosync's two_node, or a quorum device.
func votes(f Facts) (voters map[string]bool, spare int) {
	if f.Cluster == nil {
		return nil, 0
	}
	offline := func(name string) bool {
		n, known := f.Cluster.View.Nodes[name]
		return known && !n.Online
	}
	voters = map[string]bool{}
	for _, n := range computeNodes(f).nodes {
		voters[n.match.Service.Host] = !n.remote && !offline(n.name)
	}
	members := f.Cluster.Config.Members()
	spare = max(1, (len(members)-1)/2)
	for _, name := range members {
		if offline(name) {
			spare--
		}
	}
	return voters, spare
}

// short returns what these hosts lack for instances that found no room on them.
func short(left []guest, rooms []*room) []Shortage {
	if len(rooms) == 0 {
		return []Shortage{{Resource: "usable hosts in its availability zone"}}
	}
	needed := map[string]int64{}
	lacking, shapes := map[string]bool{}, map[string]bool{}
	for _, g := range left {
		for _, n := range g.needs {
			needed[n.class] += n.amount
		}
		if shapes[g.shape] {
			continue
		}
		shapes[g.shape] = true
		for _, r := range rooms {
			lacking[r.lacks(g)] = true
		}
	}
	delete(lacking, "")
	var shortages []Shortage
	for resource := range lacking {
		missing := needed[resource] // 0 if it is no resource class
		for _, r := range rooms {
			missing -= max(r.free[resource], 0)
		}
		shortages = append(shortages, Shortage{resource, max(missing, 0)})
	}
	slices.SortFunc(shortages, func(a, b Shortage) int {
		return cmp.Or(cmp.Compare(b.Missing, a.Missing), strings.Compare(a.Resource, b.Resource))
	})
	return shortages
}

// nPlusOne says whether the cloud bears the loss of a host.
func (ck *checker) nPlusOne(f Facts, losses []Loss) {
	if f.Cloud == nil || !f.Cloud.Reached || f.Cloud.NoPlacement {
		return
	}
	if err := f.Cloud.Placement.Err; err != nil {
		ck.refused(err, Warning, "Spare capacity is unknown",
			"placement:resource_providers:list")
		return
	}
	if err := f.Cloud.Aggregates.Err; err != nil {
		ck.refused(err, Hint, "The capacity check ignores host aggregates", "os_compute_api:os-aggregates:index")
	}
	if err := f.Cloud.Groups.Err; err != nil {
		ck.refused(err, Hint, "The capacity check ignores server groups",
			"os_compute_api:os-server-groups:index:all_projects")
	}
	down := map[string]bool{}
	for _, s := range f.Cloud.Services.Answer {
		down[s.Host] = s.ForcedDown
	}
	safe, uncertain := 0, 0
	for _, loss := range losses {
		uncertain += loss.Uncertain
		if loss.Left+loss.Blocked == 0 {
			safe++
		}
		if loss.Left == 0 {
			continue
		}
		format := "If this host failed now, there would be no capacity for %d of its %s (%s). Missing: %s"
		if down[loss.Host] {
			format = "This host is down, and there is no capacity for %d of its %s (%s). Missing: %s"
		}
		found := fmt.Sprintf(format, loss.Left, number(loss.Instances, "instance"), some(loss.Names), listed(loss.Short))
		ck.add(Warning, NPlusOne, loss.Host, found+loss.otherZone(), loss.Remedy())
	}
	severity, proviso := Fine, ""
	if uncertain > 0 {
		severity, proviso = Hint, ". This is unverified for "+number(uncertain, "instance")+": see the check 'instances'"
	}
	switch {
	case len(losses) == 0:
		ck.add(Fine, NPlusOne, "", "No host has instances that would be evacuated", "")
	case safe < len(losses):
		found := fmt.Sprintf("%d of the %d hosts with instances can fail without leaving any of them down", safe, len(losses))
		ck.add(Hint, NPlusOne, "", found+proviso, "")
	default:
		bears, _ := Borne(f)
		found := fmt.Sprintf("Any one of %s can fail: its instances fit elsewhere. %d can fail in succession, the fullest first",
			plural(len(losses), "host with instances", "hosts with instances"), bears.Hosts)
		if len(bears.Short) > 0 {
			found += ". For a further host, these are lacking: " + listed(bears.Short)
		}
		ck.add(severity, NPlusOne, "", found+proviso, "")
	}
}
