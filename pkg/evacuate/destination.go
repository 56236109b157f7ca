package evacuate

import (
	"cmp"
	"hash/crc32"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
)

// router decides which host the requests of one plan name. From 2.29 on, Nova still asks the scheduler whether a named
// host will do, so no request is forced.
type router struct {
	s      Situation
	usable []string
	// busy counts the instances that are on their way to each host. sent and failed count all requests to it since the
	// fencing, and those that came to nothing.
	busy, sent, failed map[string]int
}

func newRouter(plan Plan, s Situation) *router {
	r := &router{s: s, usable: s.History.Destinations(), busy: map[string]int{}}
	r.sent, r.failed = s.History.Requests()
	for _, i := range plan.Instances {
		r.busy[i.Dest]++
	}
	for _, send := range plan.Send {
		r.count(send.Dest)
	}
	return r
}

func (r *router) count(dest string) { r.busy[dest]++; r.sent[dest]++ }

// route sets the destination of a request, and counts it. An instance that may have a guest which Nova does not know of
// goes to that guest's host: anywhere else it would run twice.
func (r *router) route(send Send, i Verdict, of history.Instance) Send {
	candidates := r.usable
	if i.SharedDisk {
		candidates = r.s.peers()
	}
	switch guest := r.s.guest(of); {
	case guest.State == history.GuestHostUsable:
		send.Dest = guest.Host
	case i.SharedDisk:
		send.Dest, send.PreviousHosts = r.peer(of, candidates), r.previousHosts(of, candidates)
	default:
		if send.Dest = r.alternativeHost(of); send.Dest == "" {
			send.PreviousHosts = r.previousHosts(of, candidates)
		}
	}
	r.count(send.Dest)
	return send
}

// previousHosts returns the hosts for Send.PreviousHosts. If a cell's database is restored, or fails over to a replica that lagged,
// it has instances on the dead host that run elsewhere, and no record of that. Placement has a database of its own.
// Its room may also be left over from something else. So a host that has failed or refused the instance does not count.
func (r *router) previousHosts(of history.Instance, candidates []string) []string {
	if !r.s.TakenOver && !r.s.Sent[of.Server.ID] {
		return nil
	}
	if len(of.FailedHosts())+len(r.s.Attempts[of.Server.ID].RejectedHosts) == 0 {
		return candidates // instances share the list
	}
	return r.s.untried(of, candidates)
}

// alternativeHost returns another destination for an instance whose last rebuild failed on a host, or nothing if the scheduler
// chooses. That would choose the emptiest host, which is the one on which every rebuild fails. If the named host will
// not do, that costs nothing, and the scheduler chooses the next time. It also chooses once every host was tried.
func (r *router) alternativeHost(of history.Instance) string {
	if of.Last == nil || of.Last.Dest == "" || !of.FailedHosts()[of.Last.Dest] || of.DestinationRejected() {
		return ""
	}
	hosts := r.s.untried(of, r.s.inZoneOf(of.Last.Dest, r.usable))
	if len(hosts) == 0 {
		return ""
	}
	return slices.MinFunc(hosts, func(a, b string) int { return cmp.Compare(r.busy[a], r.busy[b]) })
}

// failureWeight is for how many arrivals a failed request counts when instances are spread: that host may be full.
const failureWeight = 4

// peer returns the destination of an instance with a shared disk, out of the usable peers. Each gets its turn before any
// gets a second one, those of the dead host's zone first. Among equals the instances are spread evenly. The hash keeps
// the evacuations of small hosts from all filling the same peers.
func (r *router) peer(of history.Instance, peers []string) string {
	tries := r.s.tries(of, time.Time{})
	ranks := map[string][]int{}
	for _, host := range peers {
		otherZone := 0
		if service, _ := r.s.History.ServiceOf(host); service.Zone != r.s.History.Service.Zone {
			otherZone = 1
		}
		ranks[host] = []int{tries[host], otherZone, r.sent[host] + failureWeight*r.failed[host],
			int(crc32.ChecksumIEEE([]byte(of.Server.ID+host)) >> 1)}
	}
	return slices.MinFunc(peers, func(a, b string) int { return slices.Compare(ranks[a], ranks[b]) })
}

// peers returns the usable hosts that share their disks with the dead one.
func (s Situation) peers() []string {
	peers := s.Facts.Peers()
	return slices.DeleteFunc(s.History.Destinations(), func(host string) bool { return !peers[host] })
}

// inZoneOf returns the hosts that are in the zone of a host. An instance may have been asked for in a zone, which Nova
// does not show; then no host of another zone will do.
func (s Situation) inZoneOf(host string, hosts []string) []string {
	of, _ := s.History.ServiceOf(host)
	return slices.DeleteFunc(slices.Clone(hosts), func(other string) bool {
		service, _ := s.History.ServiceOf(other)
		return service.Zone != of.Zone
	})
}

// untried returns the hosts that have neither failed nor refused an instance since the fencing.
func (s Situation) untried(of history.Instance, hosts []string) []string {
	tried, unfit := of.FailedHosts(), s.Attempts[of.Server.ID].RejectedHosts
	return slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return tried[host] || slices.Contains(unfit, host) })
}

// tries counts the requests for an instance since a moment, by their destinations; zero: since the fencing.
func (s Situation) tries(of history.Instance, since time.Time) map[string]int {
	tries := of.Requests(since)
	for _, host := range s.Attempts[of.Server.ID].RejectedHosts { // Nova keeps no record of a request that it refuses
		tries[host]++
	}
	return tries
}

// peersFull returns how many requests in a row have found that no peer takes an instance with a shared disk: 1 when the
// last peer has refused it, and one more for each request since. It is 0 while a peer is untried, or if the last request
// has failed for another reason. Only requests since a moment count, as in tries.
func (s Situation) peersFull(of history.Instance, since time.Time) int {
	if !of.DestinationRejected() {
		return 0
	}
	tries, n := s.tries(of, since), 1
	for _, host := range s.peers() {
		if tries[host] == 0 {
			return 0
		}
		n += tries[host] - 1
	}
	return n
}
