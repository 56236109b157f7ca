package history

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// reader is a look at Nova, with every time by Nova's clock.
type reader struct {
	Snapshot
	began, now  Time
	fenced      FencingTime
	services    map[string]nova.Service
	evacuations []Evacuation
	byInstance  map[string][]Evacuation // by instance
	anyDead     bool                    // another host is dead, so it matters where an instance is headed
}

// newReader converts a look's times to Nova's clock. Nothing behind it sees a controller's time.
func newReader(look Snapshot) *reader {
	r := &reader{Snapshot: look, began: look.Clock.Time(look.Began), now: look.Clock.Time(look.Now), fenced: look.Fenced,
		services: map[string]nova.Service{}, byInstance: map[string][]Evacuation{}}
	for _, s := range look.Services {
		r.services[s.Host] = s
		r.anyDead = r.anyDead || s.Host != look.Host && s.ForcedDown
	}
	for _, m := range look.records() {
		e := Evacuation{Migration: m, Created: Stamp(m.Created), Updated: Stamp(m.Updated)}
		e.BeforeFencing = e.Created.Before(r.fenced.Earliest())
		if c, traced := look.Events[m.ID]; traced {
			e.Events = RebuildEvents{Fetched: true, FetchedAt: look.Clock.Time(look.EventsFetchedAt[m.ID]), Sent: Stamp(c.Sent), Started: Stamp(c.Started), Ended: Stamp(c.Ended),
				Host: c.Host, Failed: c.Failed, Failure: c.Failure, Err: c.Err}
		}
		r.evacuations = append(r.evacuations, e)
		r.byInstance[m.Instance] = append(r.byInstance[m.Instance], e)
	}
	return r
}

// records returns all evacuation records of a look, each once.
func (l Snapshot) records() []nova.Migration {
	all, known := l.Evacuations, map[int]bool{}
	for _, m := range all {
		known[m.ID] = true
	}
	for _, more := range l.AllRecords {
		for _, m := range more {
			if !known[m.ID] {
				known[m.ID], all = true, append(slices.Clip(all), m)
			}
		}
	}
	return all
}

// instance says what has become of an instance on the host.
func (r *reader) instance(server nova.Server) Instance {
	i := Instance{Server: server, Evacuations: r.byInstance[server.ID], NeedsInspection: r.needsInspection(server), reader: r}
	i.Last = r.last(i.Evacuations)
	if server.Partial {
		return i
	}
	i.FailedBefore = slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return e.Source == r.Host && e.BeforeFencing && e.unsuccessful() && r.fenced.recent(e)
	})
	i.ArrivedBeforeFencing = slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return e.Dest == r.Host && e.Source != r.Host && !e.unsuccessful() && r.fenced.recent(e)
	})
	for n := range i.Evacuations {
		e := &i.Evacuations[n]
		e.Target = cmp.Or(e.Dest, r.allocatedHost(server.ID))
		e.Outcome = r.outcome(*e, i)
	}
	i.ArrivedAfterFencing = slices.ContainsFunc(i.Evacuations, r.arrivedAfterFencing)
	underWay := func(e Evacuation) bool { return r.mayBeCurrent(e, i) && e.Outcome.InProgress() }
	i.InProgress = slices.ContainsFunc(i.Evacuations, underWay)
	switch {
	case i.InProgress:
		i.Dest, i.Began = r.destination(i)
	case r.unlisted(i):
		i.InProgress, i.Began = true, Stamp(server.Updated)
	default:
		i.Failed = i.Last != nil && (i.Last.unsuccessful() || inError(server))
		i.Guest = r.guest(i)
	}
	for n := range i.Evacuations {
		if e := &i.Evacuations[n]; e.Source == r.Host && e.BeforeFencing && !underWay(*e) {
			e.Outcome = Obsolete
		}
	}
	return i
}

// last returns the newest evacuation from the host since the fencing; nil: there is none.
func (r *reader) last(evacuations []Evacuation) *Evacuation {
	var last *Evacuation
	for n := range evacuations {
		if e := &evacuations[n]; r.sinceFencing(*e) && (last == nil || last.ID < e.ID) {
			last = e
		}
	}
	return last
}

// movedOnRetry reports whether an instance belongs to History.MovedOnRetry.
func (r *reader) movedOnRetry(evacuations []Evacuation) bool {
	recent, last := 0, Evacuation{}
	for _, e := range evacuations {
		if !r.fenced.recent(e) {
			continue
		}
		if recent++; e.ID > last.ID {
			last = e
		}
	}
	return recent > 1 && last.Source == r.Host && !last.unsuccessful()
}

// sinceFencing reports whether an evacuation was begun from the host since the fencing.
func (r *reader) sinceFencing(e Evacuation) bool { return e.Source == r.Host && !e.BeforeFencing }

// startedSince is own for evacuations that were begun after a moment of the controller's clock; zero: after the fencing.
func (r *reader) startedSince(e Evacuation, t time.Time) bool {
	return r.sinceFencing(e) && (t.IsZero() || !e.Created.Before(r.Clock.Time(t).Add(-clockMargin)))
}

// needsInspection reports whether an instance is in error or busy, may be so, or may be off.
func (r *reader) needsInspection(server nova.Server) bool {
	return server.Partial || server.TaskState != "" || server.VMState == vmError || r.mayBeOff(server)
}

// mayBeOff reports whether an instance may be off since the host lost its power. If the instance has changed
// after the fencing, somebody has had it in hand since. That Nova has it as active proves nothing before its first
// power sync. One that this has stopped needs no operator: it is started when the host returns.
func (r *reader) mayBeOff(server nova.Server) bool {
	return server.VMState != "stopped" && !(r.fenced.proven && r.fenced.CertainlyBefore(Stamp(server.Updated)))
}

// mayBeCurrent reports whether an evacuation can be the one that is under way for an instance. An
// evacuation from before the fencing was begun by hand, or for an earlier fencing. It can still be
// under way if no other has begun since, and the instance shows that it is being rebuilt. A user's
// own rebuild that died with the host shows the same; but nobody works on that, and it has no record.
func (r *reader) mayBeCurrent(e Evacuation, i Instance) bool {
	switch {
	case e.Source != r.Host:
		return r.overtakes(e, i)
	case r.sinceFencing(e):
		return true
	}
	// Nova changes the instance's host before it marks the record done, and the instance may
	// have come back since. So a record from before the fencing that is done tells nothing.
	return i.Last == nil && e.Status != nova.StatusDone && (i.mayBeRebuilt() || r.mayStillStart(e) || r.justClaimed(e))
}

// mayStillStart reports whether a destination may still take an evacuation although the instance shows no task.
// The failure of a live migration has cleared the task, and the conductor may have been frozen all the time.
func (r *reader) mayStillStart(e Evacuation) bool {
	open := e.Dest == "" || e.Status == nova.StatusAccepted // a completed record that names a host may have been claimed
	return open && !e.begun() && e.Events.Err == "" && r.age(e) < conductorTimeout
}

// justClaimed reports whether a destination has claimed an evacuation so recently that it may not have looked at the
// instance's task yet. Whatever the task is now, a second request would restore it, and both rebuilds would go on.
func (r *reader) justClaimed(e Evacuation) bool {
	return e.Status == nova.StatusPreMigrating && r.now.Sub(e.Updated) < hostUpdateTimeout
}

// overtakes reports whether an evacuation between two other hosts can be the one that is under way for an instance.
// Somebody requested it a moment before the instance came here, when Nova still had the instance on its last host.
func (r *reader) overtakes(e Evacuation, i Instance) bool {
	justDone := e.Status == nova.StatusDone && r.now.Sub(e.Updated) < hostUpdateTimeout
	return i.mayBeOvertaken() && e.Dest != r.Host && r.fenced.recent(e) && (e.Open() || justDone) &&
		slices.ContainsFunc(i.Evacuations,
			func(came Evacuation) bool { return came.Dest == r.Host && came.Source == e.Source })
}

// mayBeOvertaken reports whether an instance that came to the host by an
// evacuation may be under another evacuation, from the host that it came from.
func (i Instance) mayBeOvertaken() bool {
	return i.ArrivedBeforeFencing && i.Last == nil && i.mayBeRebuilt() && !inError(i.Server)
}

// mayBeRebuilt reports whether an instance looks as if it is being evacuated. A moment
// before the end of its evacuation, it has no task any more and still its old host. If
// it was stopped, Nova then stops it again, and its user may ask for anything.
func (i Instance) mayBeRebuilt() bool {
	return strings.HasPrefix(i.Server.TaskState, "rebuild") || i.reader.now.Sub(Stamp(i.Server.Updated)) < hostUpdateTimeout
}

// unlisted reports whether an instance may be under an evacuation that another process began between the
// lists of records and of instances. Only the instance's task shows it, whatever earlier evacuations are
// listed. A user's own rebuild that died with the host shows the same, but never gets a record.
func (r *reader) unlisted(i Instance) bool {
	set := Stamp(i.Server.Updated)
	known := slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool { return r.mayBeCurrent(e, i) && r.setBeforeEnd(set, e) })
	return !known && strings.HasPrefix(i.Server.TaskState, "rebuild") && r.began.Sub(set) < unlistedTaskMaxAge
}

// setBeforeEnd reports whether a task was set before a listed evacuation ended, so that it
// is not a later evacuation's. Stamps are whole seconds, so a task of the same second may
// be. A rebuild that fails clears its task. If its destination is dead, the task stays; then
// the stamp of the destination's service counts, which is older than the list of records.
func (r *reader) setBeforeEnd(set Time, e Evacuation) bool {
	switch {
	case e.unsuccessful():
		return set.Before(e.Updated)
	case e.Outcome == DestinationDead:
		return set.Before(Stamp(r.services[e.Target].Updated))
	}
	return false
}

// destination returns where an instance is being rebuilt, and when that began:
// not before the last request, whichever record its destination was given.
func (r *reader) destination(i Instance) (dest string, began Time) {
	var newest Time
	for _, e := range i.Evacuations {
		if e.Source != r.Host && !r.overtakes(e, i) || e.Status == nova.StatusDone {
			continue
		}
		if e.Outcome.InProgress() && e.Created.After(newest) {
			dest, newest = e.Dest, e.Created
		}
		if e.Created.After(began) {
			began = e.Created
		}
	}
	if to := r.allocatedHost(i.Server.ID); dest == "" && !r.staleAllocation(to, began) {
		dest = to
	}
	return dest, began
}

// outcome says what has become of one evacuation of an instance on the host.
func (r *reader) outcome(e Evacuation, of Instance) Outcome {
	switch {
	case e.unsuccessful():
		return Failed
	case e.Source != r.Host && e.Dest == r.Host && r.arrivedAfterFencing(e):
		return ArrivedAfterFencing
	case e.Source != r.Host && e.Dest == r.Host:
		return Arrived
	case e.Source != r.Host && !r.overtakes(e, of):
		return BetweenOtherHosts
	case e.Status == nova.StatusDone:
		// Nova changes the instance's host before the record, and the look lists
		// the records first. An instance cannot have come back to a host that is
		// down, but the look may have missed that the instance's host has changed.
		return Arriving
	case !e.Open():
		return Unknown
	case !e.begun() && e.Events.Err != "":
		return Abandoned
	case r.messageLost(e):
		return MessageLost
	case r.endedInError(e, of.Server):
		return InError
	case e.Dest != "":
		return r.outcomeWithDestination(e, of.Server)
	}
	return r.outcomeWithoutDestination(e, of.Server)
}

// messageLost reports whether the message of an evacuation was lost with a nova-compute that
// was stopping when the message came. Nova says nothing of that (seen on Nova 26.2).
//
// A nova-compute takes messages in the order in which they came. Once it has begun a later one,
// it does not take this one any more. The message gets redeliveryTimeout all the same, because a broker
// may deliver it again if it was not acknowledged. A nova-compute that was stopping for minutes
// (since Nova 33) takes all messages at its next start, and claims one instance after the
// other. So the events of this evacuation have to be younger than the claim of the later one.
func (r *reader) messageLost(e Evacuation) bool {
	sent := e.Events.Sent
	return !e.begun() && !sent.IsZero() && r.now.Sub(sent) >= redeliveryTimeout && r.services[e.Target].Up &&
		slices.ContainsFunc(r.evacuations, func(later Evacuation) bool {
			return later.Instance != e.Instance && startedBetween(later, e.Target, sent, e.Events.FetchedAt)
		})
}

// startedBetween reports whether an evacuation was sent to host after sent, and was taken there before asked.
func startedBetween(e Evacuation, host string, sent, asked Time) bool {
	taken := e.Status == nova.StatusPreMigrating || e.Status == nova.StatusDone
	return e.Dest == host && taken && e.Created.After(sent.Add(clockMargin)) && asked.Sub(e.Updated) > clockMargin
}

// endedInError reports whether the instance itself shows that its evacuation is over.
// When a rebuild has failed, Nova clears the task and sets the instance to error. An
// operator does the same, with os-resetState, to say that a rebuild is stuck.
func (r *reader) endedInError(e Evacuation, i nova.Server) bool {
	return inError(i) && (e.Events.Failed || r.age(e) > schedulerTimeout && !r.taskClearedByOther(e, i))
}

// taskClearedByOther reports whether the end of an instance's task says nothing of an evacuation that no
// destination has taken yet. Then the failure of another evacuation or of a live migration
// has cleared the task, which was still under way when this evacuation was accepted. Only an
// operator can know that the request came to nothing, and is told so after RebuildOverdue.
func (r *reader) taskClearedByOther(e Evacuation, i nova.Server) bool {
	if e.begun() {
		return false
	}
	cleared := Stamp(i.Updated)
	return cleared.Sub(e.Created) < RebuildOverdue || slices.ContainsFunc(r.byInstance[i.ID], func(other Evacuation) bool {
		return other.ID != e.ID && other.unsuccessful() && other.Updated.Sub(cleared).Abs() <= time.Second
	})
}

// outcomeWithDestination returns the outcome of an open evacuation whose record names a destination. If the record is
// accepted, the request named the destination, and the scheduler has still to look whether it lives.
func (r *reader) outcomeWithDestination(e Evacuation, i nova.Server) Outcome {
	switch dead := r.dead(e.Dest); {
	case dead && !e.begun() && r.queued(e):
		return QueuedOnDownHost
	case dead && r.startedAfterFencing(e):
		return StartedAfterFencing
	case dead:
		return DestinationDead
	case e.Status == nova.StatusPreMigrating && i.TaskState == "" && !inError(i):
		return Arriving
	case !e.begun() && e.Status == nova.StatusAccepted:
		return Queued
	}
	return Rebuilding
}

// outcomeWithoutDestination returns the outcome of an open evacuation whose record names no destination.
func (r *reader) outcomeWithoutDestination(e Evacuation, i nova.Server) Outcome {
	switch {
	case r.allocatedOnDeadHosts(e):
		return DestinationDead
	case e.Status == nova.StatusAccepted && i.TaskState == "" &&
		r.now.Sub(Stamp(i.Updated)) > hostUpdateTimeout && e.Events.Finished():
		// A missing task alone says nothing: a live migration that the conductor
		// gives up clears the task, too (nova/conductor/manager.py, _live_migrate).
		return Stale
	case e.begun():
		return Rebuilding
	case !e.Events.Sent.IsZero():
		return Queued
	}
	return WithConductor
}

// queued reports whether an evacuation that no destination has taken may still succeed although its
// destination is dead: the conductor has it, or it waits for the destination and is left there for a while.
func (r *reader) queued(e Evacuation) bool {
	switch {
	case !e.Events.Fetched:
		return true
	case e.Events.Err == "" && e.Events.Sent.IsZero():
		return r.age(e) < conductorTimeout
	}
	limit := redeliveryTimeout
	for _, host := range append(slices.Clone(r.Allocations[e.Instance]), e.Dest) {
		// If the host is in another cluster, only its heartbeats tell whether it is on.
		if r.PoweredOn[host] || host != r.Host && r.dead(host) && !r.services[host].Updated.IsZero() && r.recentlyHeard(host) {
			limit = bootTimeout
		}
	}
	return r.now.Sub(e.Events.Sent) < limit
}

// startedAfterFencing reports whether a destination that is forced down has taken an
// evacuation after its own fencing. It was powered on again, and its nova-compute
// has found the message that waited for it and works on it (seen on Nova 26.2).
func (r *reader) startedAfterFencing(e Evacuation) bool {
	fenced, known := r.Clock.fencedBy(r.services[e.Dest].DisabledReason)
	if !known {
		// An operator had nova-evac forget this host, and nothing keeps it off.
		return r.services[e.Dest].DisabledReason == nova.DisownedReason && r.recentlyHeard(e.Dest)
	}
	taken := e.Updated
	if e.unclaimed() {
		// The record's last change does not tell when the destination began. The source's nova-compute has made it,
		// at its start; or records have crossed, and the destination has changed another one. Only the events tell.
		if !e.Events.Fetched {
			return e.Status == nova.StatusCompleted && taken.After(fenced.from)
		}
		taken = e.Events.Started
	}
	// Both stamps are whole seconds. In the same second, the destination may have taken the
	// evacuation before it died or after, so it is given its time. So it is if it took the
	// evacuation in one of the seconds in which it may have died, too soon to be on again.
	switch since := taken.Sub(fenced.from); {
	case fenced.proven && since <= -time.Second:
		return false
	case fenced.proven && fenced.CertainlyBefore(taken):
		return true
	case fenced.proven && since < minRebootTime:
		return r.now.Sub(taken) < sameSecondGrace
	}
	// Nova's clocks, or those of two machines, are too far apart to tell.
	return r.PoweredOn[e.Dest] || r.recentlyHeard(e.Dest)
}

// recentlyHeard reports whether a host's nova-compute may still run: Nova has heard from no other one
// more than serviceDownTime later. Its heartbeats move its stamp even while it is forced down.
func (r *reader) recentlyHeard(host string) bool {
	last := Stamp(r.services[host].Updated)
	for _, other := range r.Services {
		if Stamp(other.Updated).Sub(last) > serviceDownTime {
			return false
		}
	}
	return true
}

// allocatedHost returns the one host besides the source on which an instance has room set aside.
func (r *reader) allocatedHost(instance string) string {
	headed := r.Allocations[instance]
	if n := slices.Index(headed, r.Host); n >= 0 && len(headed) == 2 {
		return headed[1-n]
	}
	return ""
}

// allocatedOnDeadHosts reports whether placement has set aside room for an evacuation only
// on dead hosts, apart from the source. The scheduler is given its time to choose.
func (r *reader) allocatedOnDeadHosts(e Evacuation) bool {
	if r.queued(e) {
		return false
	}
	others := 0
	for _, host := range r.Allocations[e.Instance] {
		if host == r.Host || r.staleAllocation(host, e.Created) {
			continue
		}
		if !r.dead(host) {
			return false
		}
		others++
	}
	return others > 0
}

// staleAllocation reports whether an instance's room on a host is from an earlier evacuation than the one
// that was accepted at the given time. An instance keeps its room on the host that it came from until
// nova-compute runs there again. And a host that was dead at that time cannot be the destination.
func (r *reader) staleAllocation(host string, accepted Time) bool {
	return r.dead(host) && Stamp(r.services[host].Updated).Before(accepted.Add(-serviceDownTime))
}

// dead reports whether a host is forced down. Nova believes that the host is off then, and so does this
// package, unless the machine says otherwise. A host that merely does not answer may still be at work.
func (r *reader) dead(host string) bool {
	return host != "" && r.services[host].ForcedDown && !r.MaybeRunning[host]
}

// arrivedAfterFencing reports whether an evacuation has brought its instance to the host after the host was fenced. The
// host was powered on again, and took the message that waited for it; the record became done only after that.
// A completed record was last written by the start of the source's nova-compute, so its events are asked for.
func (r *reader) arrivedAfterFencing(e Evacuation) bool {
	switch {
	case e.Dest != r.Host, e.unsuccessful(), !r.fenced.CertainlyBefore(e.Updated), !r.fenced.proven:
		return false
	case e.Status != nova.StatusCompleted:
		return true
	case e.Events.Ended.IsZero():
		// Records cross, and these events are another evacuation's. If nobody
		// has seen the host on since its fencing, no instance has arrived there.
		return r.SeenPoweredOn
	}
	return r.fenced.CertainlyBefore(e.Events.Ended)
}

// age returns how old a record is.
func (r *reader) age(e Evacuation) time.Duration { return r.now.Sub(e.Created) }

// unsuccessful reports whether the record itself says that its evacuation failed.
func (e Evacuation) unsuccessful() bool {
	return e.Status == nova.StatusError || e.Status == nova.StatusFailed
}

// unclaimed reports whether, as far as the record says, no destination has begun.
func (e Evacuation) unclaimed() bool {
	return e.Status == nova.StatusAccepted || e.Status == nova.StatusCompleted
}

// begun reports whether a destination has begun by the record or, if they were asked for, by its events.
func (e Evacuation) begun() bool { return !e.unclaimed() || !e.Events.Started.IsZero() }

// destroysGuestOnStart reports whether the record is short of completed, so that a start of the source's
// nova-compute would destroy the instance's guest there.
func (e Evacuation) destroysGuestOnStart() bool {
	return e.Status == nova.StatusDone || e.Status == nova.StatusAccepted || e.Status == nova.StatusPreMigrating
}
