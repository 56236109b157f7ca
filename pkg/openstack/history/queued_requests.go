package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file has the rules for a rebuild request in the RPC queue of a dead destination. That host's nova-compute
// executes it at its next start, if the instance has the task rebuilding then. A retry elsewhere gives it that task, and
// both hosts would rebuild the instance. So the retry waits:
//
//	the destination                         the retry waits for
//	has had a purge confirmed since         nothing
//	is kept off, or held by its gate        keptOffTimeout after the request was sent
//	may boot by itself                      redeliveryTimeout after the request was sent
//	is on, and nothing holds nova-compute   timing.MaxBoot, or the host's return to service

// QueuedRebuild is the request of an evacuation in the RPC queue of a host.
type QueuedRebuild struct {
	// Evacuation is the ID of the evacuation's record, and Host is Nova's name of its destination.
	Evacuation int
	Host       string
}

// DroppableRebuilds returns the requests that a purge of their host's queue would drop now. The conductor has sent
// each, and no nova-compute has begun it or can receive it. They include those in Snapshot.Dropped, to which the caller
// adds them once such a purge is confirmed.
func (h History) DroppableRebuilds() []QueuedRebuild {
	var all []QueuedRebuild
	r := h.reader
	unpurgeable := func(host string) bool { return !r.dead(host) || !r.QueuePurgeable[host] }
	for _, i := range h.Instances {
		for _, e := range i.Evacuations {
			hosts := r.possibleQueues(e)
			if e.Source != r.Host || e.begun() || e.Events.Sent.IsZero() || slices.ContainsFunc(hosts, unpurgeable) {
				continue
			}
			for _, host := range hosts {
				all = append(all, QueuedRebuild{e.ID, host})
			}
		}
	}
	return all
}

// possibleQueues returns the hosts to which the conductor may have sent an evacuation.
func (r *reader) possibleQueues(e Evacuation) []string {
	if e.Dest != "" {
		return []string{e.Dest}
	}
	return lists.Without(r.Allocations[e.Instance], func(host string) bool {
		return host == r.Host || r.staleAllocation(host, e.Created)
	})
}

// dropped reports whether the request of an evacuation is gone from every queue that it may have been sent to.
func (r *reader) dropped(e Evacuation) bool {
	hosts := r.possibleQueues(e)
	remains := func(host string) bool { return !r.Dropped[QueuedRebuild{e.ID, host}] }
	return len(hosts) > 0 && !slices.ContainsFunc(hosts, remains)
}

// queued reports whether an evacuation that no destination has started may still succeed although its destination is
// dead: the conductor still has it, or its message is queued and has not timed out.
func (r *reader) queued(e Evacuation) bool {
	switch {
	case !e.Events.Fetched:
		return true
	case e.Events.Err == "" && e.Events.Sent.IsZero():
		return r.age(e) < conductorTimeout
	case r.dropped(e):
		return false
	}
	timeout := time.Duration(0)
	for _, host := range append(slices.Clone(r.Allocations[e.Instance]), e.Dest) {
		if host != "" && host != r.Host {
			timeout = max(timeout, r.queueTimeout(host))
		}
	}
	return r.now.Sub(e.Events.Sent) < cmp.Or(timeout, redeliveryTimeout)
}

// diedSince reports whether the destination of e, which no destination has claimed, may be a host that is kept off or
// whose queue can be purged. The retry then need not wait long.
func (r *reader) diedSince(e Evacuation) bool {
	for _, hosts := range []map[string]bool{r.KeptOff, r.QueuePurgeable} {
		for host, is := range hosts {
			fenced, known := r.Clock.fencedBy(r.services.Of(host).DisabledReason)
			if is && host != r.Host && cmp.Or(e.Dest, host) == host && !(known && fenced.CertainlyBefore(e.Created)) {
				return true
			}
		}
	}
	return false
}

// queueTimeout returns how long after it was sent a host may still take a message from its queue.
func (r *reader) queueTimeout(host string) time.Duration {
	switch {
	case r.KeptOff[host] && r.dead(host):
		return keptOffTimeout
	case r.PoweredOn[host]:
		return timing.MaxBoot
	case r.dead(host) && !r.services.Of(host).Updated.IsZero() && r.recentlyHeard(host):
		return timing.MaxBoot // for a host of another cluster, only its heartbeats show whether it is powered on
	}
	return redeliveryTimeout
}

// bootingTarget returns the destination of a request that is still queued, if that host is booting. The wait counts from
// the power-on: an operator may admit the host long after the request has been given up.
func (r *reader) bootingTarget(i Instance) string {
	for _, e := range i.Evacuations {
		since, on := r.PoweredOnSince[e.Target]
		queued := e.Source == r.Host && e.Status == nova.StatusAccepted && !e.begun() && !r.dropped(e)
		if queued && on && r.Now.Sub(since) < timing.MaxBoot && r.services.Of(e.Target).OutOfService() {
			return e.Target
		}
	}
	return ""
}

// staleRequestOn returns a booting host that may have one of several requests for the instance. A request that was
// repeated leaves one record pending, until its destination has claimed it and checked the task. Records cross, so it
// does not show which host that is. A single request from the host has nothing to cross with: see bootingTarget.
func (r *reader) staleRequestOn(i Instance) string {
	requests, oldest := 0, time.Duration(0)
	for _, e := range i.Evacuations {
		if e.Source == r.Host && r.fenced.recent(e) {
			requests, oldest = requests+1, max(oldest, r.age(e))
		}
	}
	// The wait counts from the first request. If each retry renewed it, an instance that keeps failing would wait for as
	// long as any host stays out of service, and its failures would never reach an operator.
	repeated := requests > 1 && oldest < timing.MaxBoot
	pending, recent, source := false, false, ""
	for _, e := range i.Evacuations {
		if e.Source == r.Host && !repeated {
			continue
		}
		recent = recent || r.age(e) < timing.MaxBoot
		if r.fenced.recent(e) && (e.Status == nova.StatusAccepted || e.unclaimed() && e.Dest == "" || r.justClaimed(e)) {
			pending, source = true, e.Source
		}
	}
	if !pending || !recent {
		return ""
	}
	return r.bootingHost(source)
}

// bootingHost returns a fenced host that is powered on and not yet in service, other than the host and except. It
// returns "" if there is none.
func (r *reader) bootingHost(except string) (first string) {
	for host, on := range r.PoweredOn {
		if on && host != r.Host && host != except && (first == "" || host < first) && r.services.Of(host).OutOfService() {
			first = host
		}
	}
	return first
}
