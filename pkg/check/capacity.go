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
}

// Remedy says what an operator can do for the instances without room.
func (l Loss) Remedy() string {
	const room = "make room or add a host; they come back as soon as there is room"
	const group = "delete the server group: its instances can then go anywhere"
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
	s, _ := newStock(f)
	return s.losses()
}

func (s stock) losses() []Loss {
	var losses []Loss
	for _, dead := range s.rooms {
		if guests := s.guests[dead.host]; len(guests) > 0 {
			losses = append(losses, s.lose(dead, guests))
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
	if len(left) == 0 {
		return loss
	}
	for _, g := range left {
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

// votes returns the compute hosts that are full members of the cluster, by Nova's names, and how many members the cluster
// can lose. Two members are taken to have corosync's two_node, or a quorum device.
func votes(f Facts) (voters map[string]bool, spare int) {
	if f.Cluster == nil {
		return nil, 0
	}
	voters = map[string]bool{}
	for _, n := range computeNodes(f).nodes {
		voters[n.match.Service.Host] = !n.remote
	}
	return voters, max(1, (len(f.Cluster.Config.Members())-1)/2)
}

// short returns what these hosts lack for instances that found no room on them.
func short(left []guest, rooms []*room) []Shortage {
	if len(rooms) == 0 {
		return []Shortage{{Resource: "hosts in its zone that can take instances"}}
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
func (ck *checker) nPlusOne(f Facts) {
	if f.Cloud == nil || !f.Cloud.Reached || f.Cloud.NoPlacement {
		return
	}
	if err := f.Cloud.Placement.Err; err != nil {
		ck.refused(err, Warning, "It is unknown whether instances would find room elsewhere",
			"placement:resource_providers:list")
		return
	}
	if err := f.Cloud.Aggregates.Err; err != nil {
		ck.refused(err, Hint, "The forecast of room ignores host aggregates", "os_compute_api:os-aggregates:index")
	}
	if err := f.Cloud.Groups.Err; err != nil {
		ck.refused(err, Hint, "The forecast of room ignores server groups",
			"os_compute_api:os-server-groups:index:all_projects")
	}
	losses := Losses(f)
	borne := 0
	for _, loss := range losses {
		if loss.Left == 0 {
			borne++
			continue
		}
		found := fmt.Sprintf("If it died today, %d of its %s would find no room (%s). Missing: %s",
			loss.Left, number(loss.Instances, "instance"), some(loss.Names), listed(loss.Short))
		if loss.OtherZone > 0 {
			found += fmt.Sprintf(". %d would fit in another zone", loss.OtherZone)
		}
		ck.add(Warning, NPlusOne, loss.Host, found, loss.Remedy())
	}
	if len(losses) == 0 {
		ck.add(Fine, NPlusOne, "", "No host has instances", "")
		return
	}
	if borne < len(losses) {
		found := fmt.Sprintf("%d of the %d hosts with instances can fail without leaving any of them down", borne,
			len(losses))
		ck.add(Hint, NPlusOne, "", found, "")
		return
	}
	bears, _ := Borne(f)
	found := fmt.Sprintf("Any one of %s can fail: its instances fit elsewhere. %d can fail in turn, the fullest first",
		plural(len(losses), "host with instances", "hosts with instances"), bears.Hosts)
	if len(bears.Short) > 0 {
		found += ". Missing after that: " + listed(bears.Short)
	}
	ck.add(Fine, NPlusOne, "", found, "")
}
