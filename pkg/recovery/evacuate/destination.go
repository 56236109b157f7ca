package evacuate

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// router chooses the destinations that the requests of one plan name. From microversion 2.29 on, the scheduler still
// validates a named host, so no request is forced.
type router struct {
	s      Situation
	usable []string
	// sent counts the requests to each host since the fencing, and failed those that failed.
	sent, failed map[string]int
	// refusing is history.History.RefusingHosts.
	refusing []string
	// outlook is nil without a forecast.
	outlook Outlook
	// unplaced is as in Mover.
	unplaced []string
}

func newRouter(plan Plan, s Situation) *router {
	r := &router{s: s, usable: s.History.Destinations(), unplaced: plan.unplaced()}
	r.sent, r.failed = s.History.Requests()
	r.refusing = s.History.RefusingHosts()
	if s.Forecast != nil {
		r.outlook = s.Forecast()
		for id, host := range s.History.Arrivals() {
			r.book(id, host)
		}
		for id, a := range s.Attempts {
			if !a.Finished {
				r.book(id, a.Dest)
			}
		}
	}
	for _, send := range plan.Send {
		r.count(send)
	}
	return r
}

// count notes that a request is about to be sent.
func (r *router) count(send Send) {
	r.sent[send.Dest]++
	if r.outlook != nil {
		r.book(send.ID, send.Dest)
	}
}

// route sets the destination of a request, and counts it.
func (r *router) route(send Send, i Verdict, inst history.Instance) Send {
	send.KeepsDisk, send.Dest = i.SharedDisk, r.s.boundHost(inst)
	send.IsBound = send.Dest != ""
	if !send.IsBound {
		send.Dest = r.destination(i, inst)
		send.FailedHosts, send.OldDomains = r.s.failedHosts(inst, send.Dest), inst.OldDomains
	}
	if send.HasDiskCheck() && send.Stopped { // no microversion has both
		send.Stopped, send.Stop = false, true
	}
	if !r.s.guest(inst).MayRun() && send.Retry == nil {
		send.PreviousHosts = r.previousHosts(i, inst)
	}
	r.count(send)
	return send
}

// destination returns the host that a request names, or "" to let the scheduler choose. The first case that applies wins.
func (r *router) destination(i Verdict, inst history.Instance) string {
	healthy := withoutOldDomains(inst, r.healthyChoices(i, inst))
	switch {
	case len(healthy) > 0:
		return r.best(inst, healthy)
	case i.NeedsPeer: // the scheduler does not know which hosts have the disk
		return r.best(inst, r.candidates(i, inst))
	case i.SharedDisk && (history.IsDiskLocked(inst.Server) || inst.NoValidHost()): // no other host would do better
		return ""
	case len(inst.FailedRebuilds()) > 0: // the scheduler prefers the emptiest host, which is the one that fails
		return r.best(inst, r.alternatives(inst, r.candidates(i, inst)))
	}
	return ""
}

// candidates returns the hosts that a request may name.
func (r *router) candidates(i Verdict, inst history.Instance) []string {
	if i.SharedDisk {
		return avoidingOldDomains(inst, r.s.peers(inst.Server))
	}
	return avoidingOldDomains(inst, r.usable)
}

// healthyChoices returns the candidates among Situation.healthyChoices. For an instance that keeps its disk, a host that
// has refused one is avoided like an unhealthy one.
func (r *router) healthyChoices(i Verdict, inst history.Instance) []string {
	if !i.SharedDisk {
		return r.s.healthyChoices(inst, r.usable)
	}
	s := r.s
	s.Unhealthy = slices.Concat(s.Unhealthy, r.refusing)
	if i.NeedsPeer {
		return s.healthyChoices(inst, s.peers(inst.Server))
	}
	healthy := s.healthyChoices(inst, r.usable)
	if len(healthy) == 0 {
		return nil
	}
	peers := s.peers(inst.Server)
	return slices.DeleteFunc(healthy, func(host string) bool { return !slices.Contains(peers, host) })
}

// MaxRejections is how many hosts in a row may reject an instance before a host is repeated. Nova does not show which
// hosts can take an instance, and asking each of a large cloud would keep one that few can take down for many minutes.
const MaxRejections = 16

// alternatives returns the candidates that may be named for an instance after a failed rebuild: those that have not
// rejected it since. If many have, only the hosts remain that have accepted it before.
func (r *router) alternatives(inst history.Instance, candidates []string) []string {
	a, accepted := r.s.Attempts[inst.Server.ID], inst.FailedRebuilds()
	return lists.Without(candidates, func(host string) bool {
		return slices.Contains(a.Named, host) || slices.Contains(a.RejectedHosts, host) ||
			len(a.Named) >= MaxRejections && !accepted[host]
	})
}

// previousHosts returns the value of Send.PreviousHosts. If a cell's database is restored, or fails over to a lagging
// replica, it shows instances on the dead host that run elsewhere, with no record of that. Placement has its own
// database and still knows. But an allocation may also be stale, so hosts that have failed or rejected the instance are
// excluded, and so are those that are not believed to have its disk.
func (r *router) previousHosts(i Verdict, inst history.Instance) []string {
	if !r.s.TakenOver && !r.s.Sent[inst.Server.ID] {
		return nil
	}
	candidates := r.usable
	if i.NeedsPeer || i.SharedDisk && r.s.hasRefusal() {
		candidates = r.s.peers(inst.Server)
	}
	if len(inst.FailedHosts())+len(r.s.Attempts[inst.Server.ID].RejectedHosts) == 0 {
		return candidates // instances share the list
	}
	return r.s.untried(inst, candidates)
}

// inZoneOf returns those of hosts that are in the same availability zone as host. An instance may be pinned to a zone,
// which its polls do not show; then the scheduler rejects hosts of other zones.
func (s Situation) inZoneOf(host string, hosts []string) []string {
	reference, _ := s.History.ServiceOf(host)
	return lists.Without(hosts, func(other string) bool {
		service, _ := s.History.ServiceOf(other)
		return service.Zone != reference.Zone
	})
}

// untried returns the hosts that have neither failed nor refused an instance since the fencing.
func (s Situation) untried(inst history.Instance, hosts []string) []string {
	tried, rejected := inst.FailedHosts(), s.Attempts[inst.Server.ID].RejectedHosts
	return lists.Without(hosts, func(host string) bool {
		return tried[host] || slices.Contains(rejected, host)
	})
}

// hasUntriedHost reports whether a host that can have an instance's disk has neither failed nor refused it.
func (s Situation) hasUntriedHost(inst history.Instance) bool {
	hosts := s.History.Destinations()
	if isShared, _ := s.Facts.SharesDiskOf(inst.Server); isShared {
		hosts = s.peers(inst.Server)
	}
	return len(s.untried(inst, s.preferred(hosts))) > 0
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
	for _, host := range avoidingOldDomains(inst, s.peers(inst.Server)) {
		if tries[host] == 0 {
			return 0
		}
		n += tries[host] - 1
	}
	return n
}
