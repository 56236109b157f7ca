package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// reader is an indexed Snapshot, with all times converted to Nova's clock.
type reader struct {
	Snapshot
	began, now  Time
	fenced      FencingTime
	services    ServiceIndex
	evacuations []Evacuation
	byInstance  map[string][]Evacuation
	anyDead     bool // another host is dead, so destinations matter
}

// newReader indexes a snapshot and converts its times to Nova's clock, so that later code sees no controller time.
func newReader(snapshot Snapshot) *reader {
	r := &reader{
		Snapshot: snapshot,
		began:    snapshot.Clock.Time(snapshot.Began),
		now:      snapshot.Clock.Time(snapshot.Now),
		fenced:   snapshot.Fenced,
		services: IndexServices(snapshot.Services),
	}
	r.anyDead = slices.ContainsFunc(snapshot.Services, func(s nova.Service) bool {
		return s.ForcedDown && s.Host != snapshot.Host
	})
	records := snapshot.records()
	r.evacuations = make([]Evacuation, 0, len(records))
	for _, m := range records {
		e := Evacuation{Migration: m, Created: Stamp(m.Created), Updated: Stamp(m.Updated)}
		e.BeforeFencing = e.Created.Before(r.fenced.Earliest())
		if events, fetched := snapshot.Events[m.ID]; fetched {
			e.Events = RebuildEvents{
				Fetched:     true,
				FetchedAt:   snapshot.Clock.Time(snapshot.EventsFetchedAt[m.ID]),
				Sent:        Stamp(events.Sent),
				Started:     Stamp(events.Started),
				Ended:       Stamp(events.Ended),
				Host:        events.Host,
				Failed:      events.Failed,
				Failure:     events.Failure,
				ByUs:        events.ByUs,
				Exception:   events.Exception,
				Err:         events.Err,
				FailedAt:    Stamp(events.FailedAt),
				Taken:       Stamp(events.Taken),
				Conductor:   events.Conductor,
				Conductors:  events.Conductors,
				Rebuilds:    events.Rebuilds,
				OtherHosts:  events.OtherHosts,
				LastStarted: Stamp(events.LastStarted),
			}
		}
		r.evacuations = append(r.evacuations, e)
	}
	r.byInstance = groupByInstance(r.evacuations)
	return r
}

// groupByInstance returns copies of the evacuations by instance, in their order. The groups share one array, because a
// large host has thousands at every poll.
func groupByInstance(evacuations []Evacuation) map[string][]Evacuation {
	counts := make(map[string]int, len(evacuations))
	for n := range evacuations {
		counts[evacuations[n].Instance]++
	}
	groups, free := make(map[string][]Evacuation, len(counts)), make([]Evacuation, len(evacuations))
	for n := range evacuations {
		id := evacuations[n].Instance
		group, known := groups[id]
		if !known {
			group, free = free[:0:counts[id]], free[counts[id]:]
		}
		groups[id] = append(group, evacuations[n])
	}
	return groups
}

// records returns all evacuation records of the snapshot, without duplicates.
func (s Snapshot) records() []nova.Migration {
	if len(s.AllRecords) == 0 {
		return s.Evacuations
	}
	all, known := slices.Clone(s.Evacuations), make(map[int]bool, len(s.Evacuations))
	for _, m := range all {
		known[m.ID] = true
	}
	for _, more := range s.AllRecords {
		for _, m := range more {
			if !known[m.ID] {
				known[m.ID], all = true, append(all, m)
			}
		}
	}
	return all
}

// instance derives the evacuation state of one instance on the host.
func (r *reader) instance(server nova.Server) Instance {
	i := Instance{
		Server: server, Evacuations: r.byInstance[server.ID], NeedsInspection: r.needsInspection(server), reader: r,
		MigratedTo: r.LiveMigrations[server.ID],
	}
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
	i.discountOldDomains()
	i.ArrivedAfterFencing = slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return r.arrivedAfterFencing(e) && !r.leavingSince(e, i.Evacuations)
	})
	i.StaleRequestOn = cmp.Or(r.bootingTarget(i), r.staleRequestOn(i))
	inProgress := func(e Evacuation) bool { return r.mayBeCurrent(e, i) && e.Outcome.InProgress() }
	i.InProgress = slices.ContainsFunc(i.Evacuations, inProgress)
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
		if e := &i.Evacuations[n]; e.Source == r.Host && e.BeforeFencing && !inProgress(*e) {
			e.Outcome = Obsolete
		}
	}
	return i
}

// last returns the newest evacuation from the host since the fencing, or nil.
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
	if len(evacuations) < 2 {
		return false
	}
	recent, last := 0, Evacuation{}
	for _, e := range evacuations {
		if !r.fenced.recent(e) {
			continue
		}
		recent++
		if e.ID > last.ID {
			last = e
		}
	}
	return recent > 1 && last.Source == r.Host && !last.unsuccessful()
}

// sinceFencing reports whether an evacuation was begun from the host since the fencing.
func (r *reader) sinceFencing(e Evacuation) bool { return e.Source == r.Host && !e.BeforeFencing }

// startedSince reports whether an evacuation from the host began after both the fencing and t. t is on the controller's
// clock, and may be zero.
func (r *reader) startedSince(e Evacuation, t time.Time) bool {
	return r.sinceFencing(e) && (t.IsZero() || !e.Created.Before(r.Clock.Time(t).Add(-timing.ClockMargin)))
}

// needsInspection reports whether an instance is in error or busy, may be so, or may be off.
func (r *reader) needsInspection(server nova.Server) bool {
	if server.NeverRan {
		return false
	}
	return server.Partial || server.TaskState != "" || server.VMState == vmError || r.mayBeOff(server)
}

// mayBeOff reports whether an instance may have been off since the host lost power. If it changed after the fencing,
// somebody has handled it since. The state active proves nothing before Nova's first power sync. An instance that the
// sync has stopped needs no operator: it is started when the host returns to service.
func (r *reader) mayBeOff(server nova.Server) bool {
	return server.VMState != "stopped" && !(r.fenced.proven && r.fenced.CertainlyBefore(Stamp(server.Updated)))
}

// mayBeCurrent reports whether e can be the instance's evacuation in progress. One from before the fencing was started
// manually or for an earlier fencing. It can still be in progress if no other has begun since and the instance appears
// to be rebuilding. A user's own rebuild that died with the host appears the same, but nothing works on it and it has
// no record.
func (r *reader) mayBeCurrent(e Evacuation, i Instance) bool {
	switch {
	case e.Source != r.Host:
		return r.overtakes(e, i)
	case r.sinceFencing(e):
		return true
	}
	// Nova changes the instance's host before it marks the record done, and the instance may have moved back since. So
	// a done record from before the fencing proves nothing.
	mayGoOn := i.mayBeRebuilt() || r.mayStillStart(e) || r.justClaimed(e) || r.outlastsFencing(e)
	return i.Last == nil && e.Status != nova.StatusDone && mayGoOn
}

// outlastsFencing reports whether a destination has claimed e for an earlier fencing in the host's record, and has not
// ended it. That the host was fenced again says nothing about that destination, which may be waiting for a write. An
// evacuation for the last fencing looks the same if the hook has dated that by an API whose clock is ahead.
func (r *reader) outlastsFencing(e Evacuation) bool {
	return e.Status == nova.StatusPreMigrating && r.fenced.FirstPossiblyBefore(e.Created.Add(r.Clock.Spread))
}

// mayStillStart reports whether a destination may still start an evacuation although the instance has no task. A failed
// live migration has cleared the task, and the conductor may have been frozen the whole time.
func (r *reader) mayStillStart(e Evacuation) bool {
	open := e.Dest == "" || e.Status == nova.StatusAccepted // a completed record that names a host may have been claimed
	return open && !e.begun() && e.Events.Err == "" && r.age(e) < conductorTimeout
}

// justClaimed reports whether a destination claimed an evacuation so recently that it may not have checked the
// instance's task yet. Whatever the task is now, a second request would restore it, and both rebuilds would proceed.
func (r *reader) justClaimed(e Evacuation) bool {
	return e.Status == nova.StatusPreMigrating && r.now.Sub(e.Updated) < hostUpdateTimeout
}

// overtakes reports whether an evacuation between two other hosts can be the instance's evacuation in progress. That
// happens if it was requested just before the instance arrived here, while Nova still had it on its previous host.
func (r *reader) overtakes(e Evacuation, i Instance) bool {
	justDone := e.Status == nova.StatusDone && r.now.Sub(e.Updated) < hostUpdateTimeout
	return i.mayBeOvertaken() && e.Dest != r.Host && r.fenced.recent(e) && (e.Open() || justDone) &&
		slices.ContainsFunc(i.Evacuations,
			func(arrival Evacuation) bool { return arrival.Dest == r.Host && arrival.Source == e.Source })
}

// mayBeOvertaken reports whether an instance that was evacuated to this host may be undergoing a second evacuation from
// its previous host.
func (i Instance) mayBeOvertaken() bool {
	return i.ArrivedBeforeFencing && i.Last == nil && i.mayBeRebuilt() && !inError(i.Server)
}

// mayBeRebuilt reports whether an instance appears to be undergoing an evacuation. Just before the evacuation ends, the
// instance has no task but still has its old host. If it was stopped, Nova then stops it again, and its user may
// request anything.
func (i Instance) mayBeRebuilt() bool {
	return i.Server.Rebuilding() || i.reader.now.Sub(Stamp(i.Server.Updated)) < hostUpdateTimeout
}

// unlisted reports whether another process may have started an evacuation of the instance between the listing of the
// records and that of the instances. Only the instance's task shows this, whatever earlier evacuations are listed. A
// user's own rebuild that died with the host appears the same, but never gets a record.
func (r *reader) unlisted(i Instance) bool {
	set := Stamp(i.Server.Updated)
	known := slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return r.mayBeCurrent(e, i) && r.setBeforeEnd(set, e)
	})
	return !known && i.Server.Rebuilding() && r.began.Sub(set) < unlistedTaskMaxAge
}

// setBeforeEnd reports whether a task was set before the listed evacuation e ended, and so does not belong to a later
// one. Timestamps are whole seconds, so a task of the same second may. A failed rebuild clears its task. If the
// destination is dead the task remains; then the timestamp of the destination's service is used, which is older than
// the list of records.
func (r *reader) setBeforeEnd(set Time, e Evacuation) bool {
	switch {
	case e.unsuccessful():
		return set.Before(e.Updated)
	case e.Outcome == DestinationDead:
		return set.Before(Stamp(r.services.Of(e.Target).Updated))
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
	// Until the scheduler has chosen, a retry shows only the allocation of the request whose destination died.
	to := r.allocatedHost(i.Server.ID)
	diedEarlier := func(e Evacuation) bool { return e.Outcome == DestinationDead && e.Target == to }
	if dest == "" && !r.staleAllocation(to, began) && !slices.ContainsFunc(i.Evacuations, diedEarlier) {
		dest = to
	}
	return dest, began
}

// outcome classifies one evacuation of an instance on the host.
func (r *reader) outcome(e Evacuation, i Instance) Outcome {
	switch {
	case e.unsuccessful():
		return Failed
	case e.Source != r.Host && e.Dest == r.Host && r.arrivedAfterFencing(e):
		return ArrivedAfterFencing
	case e.Source != r.Host && e.Dest == r.Host:
		return Arrived
	case e.Source != r.Host && !r.overtakes(e, i):
		return BetweenOtherHosts
	case e.Status == nova.StatusDone:
		// Nova changes the instance's host before the record, and a poll lists the records first. An instance cannot
		// have moved back to a host that is down, but the poll may have missed the change of host.
		return Arriving
	case !e.Open():
		return Unknown
	case !e.begun() && e.Events.Err != "":
		return Abandoned
	case r.messageLost(e):
		return MessageLost
	case r.endedInError(e, i.Server):
		return InError
	case r.diedWithController(e, i):
		return DiedWithController
	case e.Dest != "":
		return r.outcomeWithDestination(e, i.Server)
	}
	return r.outcomeWithoutDestination(e, i.Server)
}

// endedInError reports whether the instance itself shows that its evacuation is over. When a rebuild fails, Nova clears
// the task and sets the instance to error. An operator does the same with os-resetState to declare a rebuild stuck.
func (r *reader) endedInError(e Evacuation, i nova.Server) bool {
	return inError(i) && (e.Events.Failed || r.age(e) > schedulerTimeout && !r.taskClearedByOther(e, i))
}

// taskClearedByOther reports whether the instance's cleared task says nothing about e, which no destination has
// started. The task was then cleared by the failure of another evacuation or a live migration that was still in
// progress when e was accepted. Only an operator can know that the request had no effect: by 'nova-evac retry', or by
// resetting the instance after MaxOverdue.
func (r *reader) taskClearedByOther(e Evacuation, i nova.Server) bool {
	if e.begun() || e.ID <= r.AbandonedUpTo {
		return false
	}
	cleared := Stamp(i.Updated)
	return cleared.Sub(e.Created) < MaxOverdue || slices.ContainsFunc(r.byInstance[i.ID], func(other Evacuation) bool {
		return other.ID != e.ID && other.unsuccessful() && other.Updated.Sub(cleared).Abs() <= time.Second
	})
}

// outcomeWithDestination returns the outcome of an open evacuation whose record names a destination. If the record is
// accepted, the request named the destination, and the scheduler has yet to check that it is alive.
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
		// A missing task alone proves nothing: a live migration that the conductor abandons clears the task, too
		// (nova/conductor/manager.py, _live_migrate).
		return Stale
	case e.begun():
		return Rebuilding
	case !e.Events.Sent.IsZero():
		return Queued
	}
	return WithConductor
}

// startedAfterFencing reports whether a forced-down destination started an evacuation after its own fencing. It was
// powered on, and its nova-compute found the queued message and is processing it (seen on Nova 26.2).
func (r *reader) startedAfterFencing(e Evacuation) bool {
	fenced, known := r.Clock.fencedBy(r.services.Of(e.Dest).DisabledReason)
	if !known {
		// Another disabled_reason has replaced the fencing time. A host that is on consumes its queue before its first
		// heartbeat. One that an operator had nova-evac forget has no record, so only its heartbeats show that it is on.
		forgotten := r.services.Of(e.Dest).WhyDisabled() == nova.ByForget
		return r.PoweredOn[e.Dest] && e.begun() || forgotten && r.recentlyHeard(e.Dest)
	}
	started := e.Updated
	if e.unclaimed() {
		// The record's last update does not show when the destination started. Either the source's nova-compute made
		// that update at startup, or records crossed and the destination updated another one. Only the events show it.
		if !e.Events.Fetched {
			return e.Status == nova.StatusCompleted && started.After(fenced.from)
		}
		started = e.Events.Started
	}
	// Both timestamps are whole seconds. Within the same second, the destination may have started the evacuation before
	// or after it died, so it gets a grace period. The same applies if it started in one of the seconds in which it may
	// have died, too early to have rebooted.
	switch since := started.Sub(fenced.from); {
	case fenced.proven && since <= -time.Second:
		return false
	case fenced.proven && fenced.CertainlyBefore(started):
		return true
	case fenced.proven && since < minRebootTime:
		return r.now.Sub(started) < sameSecondGrace
	}
	// Nova's clocks, or those of two machines, are too far apart to decide.
	return r.PoweredOn[e.Dest] || r.recentlyHeard(e.Dest)
}

// recentlyHeard is RecentlyHeard for a host of the snapshot.
func (r *reader) recentlyHeard(host string) bool {
	return RecentlyHeard(r.services.Of(host), r.Services)
}

// allocatedHost returns the only host besides the source on which an instance has an allocation, or "".
func (r *reader) allocatedHost(instance string) string {
	hosts := r.Allocations[instance]
	if n := slices.Index(hosts, r.Host); n >= 0 && len(hosts) == 2 {
		return hosts[1-n]
	}
	return ""
}

// allocatedOnDeadHosts reports whether all of an evacuation's allocations, apart from the source, are on dead hosts. It
// is false while the scheduler may still be choosing.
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

// staleAllocation reports whether an instance's allocation on host predates the evacuation that was accepted at the
// given time. An instance keeps its allocation on its previous host until nova-compute runs there again, and a host
// that was already dead cannot be the destination.
func (r *reader) staleAllocation(host string, accepted Time) bool {
	return r.dead(host) && Stamp(r.services.Of(host).Updated).Before(accepted.Add(-timing.DownDetection))
}

// dead reports whether a host is forced down and not known to be possibly running. Nova then assumes that the host is
// off, and so does this package. A host that is merely unreachable may still be rebuilding instances.
func (r *reader) dead(host string) bool {
	return host != "" && r.services.Of(host).ForcedDown && !r.MaybeRunning[host]
}

// arrivedAfterFencing reports whether e brought its instance to the host after the host was fenced: the host was
// powered on and consumed the queued message, and only then did the record become done. A completed record was last
// updated by the startup of the source's nova-compute, so its events are used instead.
func (r *reader) arrivedAfterFencing(e Evacuation) bool {
	switch {
	case e.Dest != r.Host, e.unsuccessful(), !r.fenced.CertainlyBefore(e.Updated), !r.fenced.proven:
		return false
	case e.Status != nova.StatusCompleted:
		return true
	case e.Events.Ended.IsZero():
		// Records crossed, and these events belong to another evacuation. If the host has not been seen powered on
		// since its fencing, no instance has arrived there.
		return r.SeenPoweredOn
	}
	return r.fenced.CertainlyBefore(e.Events.Ended)
}

// leavingSince reports whether an evacuation from the host followed arrival, and has not ended. The host has then failed
// again, and its next nova-compute will delete the instance's guest and local disk. A completed evacuation has
// deleted them already, so only an arrival that is known to have ended late can have replaced them.
func (r *reader) leavingSince(arrival Evacuation, evacuations []Evacuation) bool {
	undated := arrival.Status == nova.StatusCompleted && arrival.Events.Ended.IsZero()
	return slices.ContainsFunc(evacuations, func(e Evacuation) bool {
		return e.Source == r.Host && e.ID > arrival.ID && e.Open() && (e.Status != nova.StatusCompleted || undated)
	})
}

// age returns how old a record is.
func (r *reader) age(e Evacuation) time.Duration { return r.now.Sub(e.Created) }

// unsuccessful reports whether the record's status is error or failed.
func (e Evacuation) unsuccessful() bool {
	return e.Status == nova.StatusError || e.Status == nova.StatusFailed
}

// unclaimed reports whether, according to the record, no destination has started the evacuation.
func (e Evacuation) unclaimed() bool {
	return e.Status == nova.StatusAccepted || e.Status == nova.StatusCompleted
}

// begun reports whether a destination has started the evacuation, according to the record or any fetched events.
func (e Evacuation) begun() bool { return !e.unclaimed() || !e.Events.Started.IsZero() }

// destroysGuestOnStart reports whether the record is neither completed nor failed, so that the source's nova-compute
// would destroy the instance's guest there at startup.
func (e Evacuation) destroysGuestOnStart() bool {
	return e.Status == nova.StatusDone || e.Status == nova.StatusAccepted || e.Status == nova.StatusPreMigrating
}
