package history

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file decides whether a request that no destination has begun is dead. A retry beside one that is only late can
// start a second guest (seen on Nova 26.2 with Ceph), so the time that has passed is never enough.

// MaxTransitTime is how long an RPC message may be on its way to a queue. A dead connection can hold it for that long,
// whether it is the receiver's or the sender's.
const MaxTransitTime = redeliveryTimeout

// MayBeInTransit reports whether an RPC message that was sent at sent may still reach a nova-compute that reads its
// queue.
func MayBeInTransit(sent time.Time, now Time) bool { return now.Sub(Stamp(sent)) < MaxTransitTime }

// messageLost reports whether an evacuation's RPC message was lost because it reached a nova-compute that was stopping.
// Nova does not report that (seen on Nova 26.2).
//
// A nova-compute consumes messages in order, so once it has started a later one it will not start this one. The message
// still gets redeliveryTimeout, because a broker may redeliver it if it was not acknowledged. A nova-compute that was
// stopping for minutes (since Nova 33) consumes all messages at its next start and claims the instances one by one. So
// this evacuation's events must have been fetched after the later one was claimed.
func (r *reader) messageLost(e Evacuation) bool {
	sent := e.Events.Sent
	wasSentOnce := !sent.IsZero() && e.Events.Conductors <= 1
	return !e.begun() && wasSentOnce && r.now.Sub(sent) >= redeliveryTimeout && r.services.Of(e.Target).Up &&
		slices.ContainsFunc(r.evacuations, func(later Evacuation) bool {
			return later.Instance != e.Instance && startedBetween(later, e.Target, sent, e.Events.FetchedAt)
		})
}

// startedBetween reports whether e was created after sent, and was started on host before fetched.
func startedBetween(e Evacuation, host string, sent, fetched Time) bool {
	started := e.Status == nova.StatusPreMigrating || e.Status == nova.StatusDone
	return e.Dest == host && started &&
		e.Created.After(sent.Add(timing.ClockMargin)) && fetched.Sub(e.Updated) > timing.ClockMargin
}

// ControllerFencing is a fencing in which a device has cut the power of a controller. Its times are on this machine's
// clock.
type ControllerFencing struct {
	// Names are those of the controller in the cluster. Conductor is the host of its conductor in Nova, or empty if that
	// is not known.
	Names     []string
	Conductor string
	// At is the time in the cluster's history, and SeenAt is when this process learned of it.
	At, SeenAt time.Time
}

// mayHaveMet reports whether a request that was under way between two times may have met the gap around a fencing.
func (r *reader) mayHaveMet(f ControllerFencing, from, to Time) bool {
	at := r.Clock.Time(f.At)
	return to.After(at.Add(-timing.DownDetection)) && from.Before(at.Add(MaxGap))
}

// diedWithController reports whether a controller's death has ended an instance's last request, so that no living
// service can hold it. Once it is retried, it is no longer the last one, and counts as in progress again unless the retry
// takes its record. So a retry that is lost too is left to an operator.
func (r *reader) diedWithController(e Evacuation, i Instance) bool {
	if !i.MayHaveDiedWithController() || i.Last.ID != e.ID || !e.Events.Fetched || !r.isMessagingProven(e) {
		return false
	}
	return slices.ContainsFunc(r.FencedControllers, func(f ControllerFencing) bool {
		if r.Now.Sub(f.SeenAt) < redeliveryTimeout || !r.mayHaveMet(f, e.Created, e.Created) {
			return false
		}
		return r.wasDroppedByDestination(e, i) || !e.begun() && (r.diedInConductor(e, f) || r.reachedNoConductor(e, i))
	})
}

// isMessagingProven reports whether messaging has worked for long enough to deliver a late request. A request that may be
// bound to a host needs that host's heartbeats, because the retry names it.
func (r *reader) isMessagingProven(e Evacuation) bool {
	if _, placementAnswered := r.Allocations[e.Instance]; !placementAnswered {
		return false
	}
	hosts := r.possibleQueues(e)
	for host, steadyFor := range r.Gap.Steady {
		if steadyFor >= provenMessaging && (len(hosts) == 0 || slices.Equal(hosts, []string{host})) {
			return true
		}
	}
	return false
}

// diedInConductor reports whether the only conductor that has taken a request was fenced before it had finished. It has
// acknowledged the message first (oslo_messaging/rpc/server.py). An event after the fencing is that of its next boot.
func (r *reader) diedInConductor(e Evacuation, f ControllerFencing) bool {
	isUnfinished := e.Events.Conductors == 1 && e.Events.Sent.IsZero()
	isFenced := f.Conductor != "" && e.Events.Conductor == f.Conductor
	return isUnfinished && isFenced && e.Events.Taken.Before(r.Clock.Time(f.At))
}

// wasDroppedByDestination reports whether a destination has had no answer when it wrote its first event. It then clears
// the task, and claims nothing (nova/compute/manager.py, reverts_task_state). The event exists if only the answer was
// lost (seen on Nova 26.2). Another request that fails clears the task too, but leaves an error or a live migration.
func (r *reader) wasDroppedByDestination(e Evacuation, i Instance) bool {
	events, hosts := e.Events, r.possibleQueues(e)
	wasSent := events.Conductors == 1 && !events.Sent.IsZero() && len(hosts) == 1
	hasOnlyItsEvent := events.Rebuilds == 1 && events.unfinished() && slices.Contains(hosts, events.Host)
	isUntouched := e.Status == nova.StatusAccepted && (!e.begun() || hasOnlyItsEvent)
	// Its user may have asked for something since, because Nova shows it as active.
	wasCleared := !i.Server.Rebuilding() && Stamp(i.Server.Updated).After(events.Sent)
	return wasSent && isUntouched && wasCleared && !inError(i.Server) && i.MigratedTo == "" && !r.mayBeArriving(e, i)
}

// mayBeArriving reports whether a rebuild may have cleared the instance's task by its success. Records cross, so that
// of e need not show it.
func (r *reader) mayBeArriving(e Evacuation, i Instance) bool {
	isClaimedSince := func(other Evacuation) bool { return !other.unclaimed() && other.Updated.After(e.Created) }
	return r.began.Sub(Stamp(i.Server.Updated)) < hostUpdateTimeout || slices.ContainsFunc(i.Evacuations, isClaimedSince)
}

// Answer is nova-api's own answer to an evacuation request: see nova.HasLeftAPI.
type Answer struct {
	// LastRecord is the highest ID among the instance's evacuation records before the request.
	LastRecord int
	// IsUndelivered is true if RabbitMQ has refused the message, and false after a 200.
	IsUndelivered bool
}

// reachedNoConductor reports whether a request has no event although nova-api is done with it. Until then, nova-api
// keeps publishing it, whatever has become of its client: such requests arrived four minutes late (seen on Nova 26.2).
//
// After a 200, messaging must also have failed since the request. Otherwise a living conductor probably has it. That
// one queries two databases before it writes its event, and a pooled connection to a dead node can hang for a quarter
// of an hour (nova/conductor/manager.py, targets_cell).
func (r *reader) reachedNoConductor(e Evacuation, i Instance) bool {
	answer, isAnswered := r.Answered[e.Instance]
	mayBeOurs := func(other Evacuation) bool { return other.ID > answer.LastRecord && other.ID != e.ID }
	isOurs := isAnswered && e.ID > answer.LastRecord && !slices.ContainsFunc(i.Evacuations, mayBeOurs)
	hasMessagingFailed := answer.IsUndelivered || r.Gap.ResumedAt.After(e.Created)
	return e.Events.Conductors == 0 && isOurs && hasMessagingFailed
}

// LostRequest returns the instance's last evacuation if its request is lost, or else nil. host is the one to which that
// request would go if it did arrive, or empty if it has none. Two requests on one host start only one guest.
func (i Instance) LostRequest() (lost *Evacuation, host string) {
	if i.Last == nil || i.Last.Outcome != MessageLost && i.Last.Outcome != DiedWithController {
		return nil, ""
	}
	if hosts := i.reader.possibleQueues(*i.Last); len(hosts) == 1 {
		host = hosts[0]
	}
	return i.Last, host
}

// Allocations returns the instance's entry in Snapshot.Allocations.
func (i Instance) Allocations() []string { return i.reader.Allocations[i.Server.ID] }

// AwaitsDestination reports whether the instance has an evacuation in progress, and no destination has begun its last.
func (i Instance) AwaitsDestination() bool {
	if !i.InProgress || i.Last == nil || i.Last.begun() {
		return false
	}
	return !slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool { // records cross
		return e.Outcome.InProgress() && e.begun() && !e.Events.Finished()
	})
}
