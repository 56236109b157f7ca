package evacuate

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// router chooses the destinations that the requests of one plan name. From microversion 2.29 on, the scheduler still
// validates a named host, so no request is forced unless a host has refused a disk: see disk_checks.go.
type router struct {
	s      Situation
	usable []string
	// sent counts the requests to each host since the fencing, and failed those that failed.
	sent, failed map[string]int
	// refusing is history.History.RefusingHosts. mayBeRefusing is true if that may be incomplete.
	refusing      []string
	mayBeRefusing bool
	// outlook is nil without a forecast.
	outlook Outlook
}

func newRouter(plan Plan, s Situation) *router {
	r := &router{s: s, usable: s.History.Destinations()}
	r.sent, r.failed = s.History.Requests()
	r.refusing, r.mayBeRefusing = s.History.RefusingHosts(), len(s.History.UnreadFailures()) > 0
	if s.Forecast != nil {
		r.outlook = s.Forecast()
		for id, host := range s.History.Arrivals() {
			r.outlook.Add(id, host)
		}
		for id, a := range s.Attempts {
			if !a.Finished {
				r.outlook.Add(id, a.Dest)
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
		r.outlook.Add(send.ID, send.Dest)
	}
}

// route sets the destination of a request and its check of the disk, and counts it. isRouted is false if the request
// must not be sent, because the earlier ones of the plan have taken the room.
func (r *router) route(send Send, i Verdict, inst history.Instance) (_ Send, isRouted bool) {
	candidates, mayHaveGuest := r.usable, r.s.guest(inst).MayRun()
	if i.NeedsPeer {
		candidates = r.s.peers()
	}
	if i.DiskCheck == AlwaysChecked && !mayHaveGuest {
		send.Dest = r.forcedDestination(i, inst)
		if send.Dest == "" && (i.NeedsPeer || len(inst.DiskRefusals()) > 0) {
			return send, false
		}
		send.WithDisk = true
	} else {
		send.Dest = r.destination(i, inst, candidates)
		// After a hidden refusal the host counts as having a guest. Without the flag it would make a blank disk.
		send.WithDisk = i.DiskCheck != NeverChecked && (send.Dest == "" || inst.HasHiddenRefusal(send.Dest))
	}
	if send.WithDisk && send.Stopped { // no microversion has both
		send.Stopped, send.Stop = false, true
	}
	// A request to a previous host has no flag. After a refusal, a request that Nova has a record of explains the allocation.
	isAllocationExplained := i.DiskCheck == AlwaysChecked && inst.Last != nil
	if !mayHaveGuest && send.Retry == nil && !isAllocationExplained {
		send.PreviousHosts = r.previousHosts(inst, candidates)
	}
	r.count(send)
	return send, true
}

// destination returns the host that a request names, or "" to let the scheduler choose. candidates are the usable hosts
// that can have the instance's disk. The first case that applies wins.
func (r *router) destination(i Verdict, inst history.Instance, candidates []string) string {
	healthy := r.s.healthyChoices(inst, candidates)
	_, boundTo := inst.LostRequest()
	isChecked := i.DiskCheck != NeverChecked // a named host would not look for the disk
	switch guest := r.s.guest(inst); {
	case guest.State == history.GuestHostUsable: // any other destination would cause split brain
		return guest.Host
	case slices.Contains(candidates, boundTo): // so would a lost request that does arrive
		return boundTo
	case isChecked && !i.NeedsPeer && r.mayBeRefusing:
		return ""
	case len(healthy) > 0:
		return r.best(inst, healthy)
	case i.NeedsPeer: // the scheduler does not know which hosts have the disk
		return r.best(inst, candidates)
	case isChecked && (history.IsDiskLocked(inst.Server) || inst.NoValidHost()): // no other host would do better
		return ""
	case len(inst.FailedRebuilds()) > 0: // the scheduler prefers the emptiest host, which is the one that fails
		return r.best(inst, r.alternatives(inst, candidates))
	}
	return ""
}

// MaxRejections is how many hosts in a row may reject an instance before a host is repeated. Nova does not show which
// hosts can take an instance, and asking each of a large cloud would keep one that few can take down for many minutes.
const MaxRejections = 16

// alternatives returns the candidates that may be named for an instance after a failed rebuild: those that have not
// rejected it since. If many have, only the hosts remain that have accepted it before.
func (r *router) alternatives(inst history.Instance, candidates []string) []string {
	a, accepted := r.s.Attempts[inst.Server.ID], inst.FailedRebuilds()
	return slices.DeleteFunc(slices.Clone(candidates), func(host string) bool {
		return slices.Contains(a.Named, host) || slices.Contains(a.RejectedHosts, host) ||
			len(a.Named) >= MaxRejections && !accepted[host]
	})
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

// best returns the host to try next for an instance, or "" if there are no hosts.
func (r *router) best(inst history.Instance, hosts []string) string {
	tries := r.s.tries(inst, time.Time{})
	var candidates []Candidate
	for _, host := range hosts {
		service, _ := r.s.History.ServiceOf(host)
		candidates = append(candidates, Candidate{Host: host, IsInOtherZone: service.Zone != r.s.History.Service.Zone,
			Tries: tries[host], Sent: r.sent[host], Failed: r.failed[host]})
	}
	return BestHost(inst.Server.ID, candidates, r.outlook)
}

// needsPeer reports whether an instance has a shared disk, and Nova has a host that does not share it. A host counts in
// any state, because it may be enabled, or be up again, by the time that the scheduler chooses.
func (s Situation) needsPeer(server nova.Server) bool {
	shared, _ := s.Facts.SharesDiskOf(server)
	return shared && !s.AllShareDisks
}

// AllShareDisks reports whether all of Nova's hosts share their disks with the one of these facts.
func AllShareDisks(facts rules.HostFacts, services []nova.Service) bool {
	peers := facts.Peers()
	return !slices.ContainsFunc(services, func(s nova.Service) bool { return !peers[s.Host] })
}

// peers returns the usable hosts that share their disks with the dead one.
func (s Situation) peers() []string {
	peers := s.Facts.Peers()
	return slices.DeleteFunc(s.History.Destinations(), func(host string) bool { return !peers[host] })
}

// inZoneOf returns those of hosts that are in the same availability zone as host. An instance may be pinned to a zone,
// which its polls do not show; then the scheduler rejects hosts of other zones.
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

// hasUntriedHost reports whether a host that can have an instance's disk has neither failed nor refused it.
func (s Situation) hasUntriedHost(inst history.Instance) bool {
	hosts := s.History.Destinations()
	if s.needsPeer(inst.Server) {
		hosts = s.peers()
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
	for _, host := range s.peers() {
		if tries[host] == 0 {
			return 0
		}
		n += tries[host] - 1
	}
	return n
}
