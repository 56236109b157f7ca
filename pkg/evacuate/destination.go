package evacuate

import (
	"cmp"
	"hash/crc32"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
)

// router chooses the destinations that the requests of one plan name. From microversion 2.29 on, the scheduler still
// validates a named host, so no request is forced.
type router struct {
	s      Situation
	usable []string
	// busy counts the evacuations in progress to each host. sent counts all requests to it since the fencing, and
	// failed those that failed.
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

// route sets the destination of a request, and counts it. An instance that may have a guest unknown to Nova goes to
// that guest's host, because any other destination would cause split brain.
func (r *router) route(send Send, i Verdict, inst history.Instance) Send {
	candidates := r.usable
	if i.SharedDisk {
		candidates = r.s.peers()
	}
	switch guest := r.s.guest(inst); {
	case guest.State == history.GuestHostUsable:
		send.Dest = guest.Host
	case i.SharedDisk:
		send.Dest, send.PreviousHosts = r.peer(inst, candidates), r.previousHosts(inst, candidates)
	default:
		if send.Dest = r.alternativeHost(inst); send.Dest == "" {
			send.PreviousHosts = r.previousHosts(inst, candidates)
		}
	}
	r.count(send.Dest)
	return send
}

// previousHosts returns the value of Send.PreviousHosts. If a cell's database is restored, or fails over to a lagging
// replica, it shows instances on the dead host that run elsewhere, with no record of that. Placement has its own
// database and still knows. But an allocation may also be stale, so hosts that have failed or rejected the instance are
// excluded.
func (r *router) previousHosts(inst history.Instance, candidates []string) []string {
	if !r.s.TakenOver && !r.s.Sent[inst.Server.ID] {
		return nil
	}
	if len(inst.FailedHosts())+len(r.s.Attempts[inst.Server.ID].RejectedHosts) == 0 {
		return candidates // instances share the list
	}
	return r.s.untried(inst, candidates)
}

// alternativeHost returns another destination for an instance whose last rebuild failed on a host, or "" to let the
// scheduler choose. The scheduler prefers the emptiest host, which is the one on which every rebuild fails. A rejected
// destination costs nothing, and the scheduler chooses the next time. It also chooses once every host has been tried.
func (r *router) alternativeHost(inst history.Instance) string {
	if inst.Last == nil || inst.Last.Dest == "" || !inst.FailedHosts()[inst.Last.Dest] || inst.DestinationRejected() {
		return ""
	}
	hosts := r.s.untried(inst, r.s.inZoneOf(inst.Last.Dest, r.usable))
	if len(hosts) == 0 {
		return ""
	}
	return slices.MinFunc(hosts, func(a, b string) int { return cmp.Compare(r.busy[a], r.busy[b]) })
}

// failureWeight is the weight of a failed request, relative to an arrival, when instances are spread over hosts. A host
// on which a request failed may be full.
const failureWeight = 4

// peer chooses among the usable peers the destination of an instance with a shared disk. Every peer is tried once
// before any is retried, those in the dead host's zone first. Ties are broken so as to spread instances evenly. The
// hash keeps the evacuations of small hosts from all filling the same peers.
func (r *router) peer(inst history.Instance, peers []string) string {
	tries := r.s.tries(inst, time.Time{})
	ranks := map[string][]int{}
	for _, host := range peers {
		otherZone := 0
		if service, _ := r.s.History.ServiceOf(host); service.Zone != r.s.History.Service.Zone {
			otherZone = 1
		}
		ranks[host] = []int{tries[host], otherZone, r.sent[host] + failureWeight*r.failed[host],
			int(crc32.ChecksumIEEE([]byte(inst.Server.ID+host)) >> 1)}
	}
	return slices.MinFunc(peers, func(a, b string) int { return slices.Compare(ranks[a], ranks[b]) })
}

// peers returns the usable hosts that share their disks with the dead one.
func (s Situation) peers() []string {
	peers := s.Facts.Peers()
	return slices.DeleteFunc(s.History.Destinations(), func(host string) bool { return !peers[host] })
}

// inZoneOf returns those of hosts that are in the same availability zone as host. An instance may be pinned to a zone,
// which Nova does not show; then the scheduler rejects hosts of other zones.
func (s Situation) inZoneOf(host string, hosts []string) []string {
	reference, _ := s.History.ServiceOf(host)
	return slices.DeleteFunc(slices.Clone(hosts), func(other string) bool {
		service, _ := s.History.ServiceOf(other)
		return service.Zone != reference.Zone
	})
}

// untried returns the hosts that have neither failed nor refused an instance since the fencing.
func (s Situation) untried(inst history.Instance, hosts []string) []string {
	tried, rejected := inst.FailedHosts(), s.Attempts[inst.Server.ID].RejectedHosts
	return slices.DeleteFunc(slices.Clone(hosts), func(host string) bool {
		return tried[host] || slices.Contains(rejected, host)
	})
}

// tries counts, by destination, the requests for an instance since the given time, or since the fencing if it is zero.
func (s Situation) tries(inst history.Instance, since time.Time) map[string]int {
	tries := inst.Requests(since)
	for _, host := range s.Attempts[inst.Server.ID].RejectedHosts { // Nova keeps no record of a request that it refuses
		tries[host]++
	}
	return tries
}

// peersFull returns how many consecutive requests have found that no peer accepts an instance with a shared disk: 1
// when the last peer has rejected it, plus one for each request since. It returns 0 while a peer is untried, or if the
// last request failed for another reason. since is as in tries.
func (s Situation) peersFull(inst history.Instance, since time.Time) int {
	if !inst.DestinationRejected() {
		return 0
	}
	tries, n := s.tries(inst, since), 1
	for _, host := range s.peers() {
		if tries[host] == 0 {
			return 0
		}
		n += tries[host] - 1
	}
	return n
}
