package history

import (
	"cmp"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Guest describes a guest (the VM on a hypervisor) of an instance that Nova may not know about.
//
// If the cell's database is unavailable when a rebuild ends, Nova misses the end or records a failure. The guest runs
// on the destination while Nova still has the instance on the source. Evacuating it to another host would cause split
// brain. Evacuating it to the same destination is safe, because the hypervisor finds the guest.
type Guest struct {
	State GuestState
	// Host is where the guest may be, or empty if there is none. RecordUpdated is when Nova last updated the record of
	// the evacuation that may have created the guest.
	Host          string
	RecordUpdated Time
	// LiveMigrating is true if the instance may have been live-migrated to Host, and no evacuation has reached that host
	// since.
	LiveMigrating bool
	// Exists is true if the hypervisor has reported that the guest exists (nova/exception.py, InstanceExists).
	Exists bool
}

// MayRun reports whether the guest may exist on a host that is not dead.
func (g Guest) MayRun() bool { return g.State == GuestHostUsable || g.State == GuestHostUnusable }

// GuestState classifies a possible guest by the state of its host.
type GuestState int

const (
	// NoGuest: no guest is known.
	NoGuest GuestState = iota
	// GuestHostUsable: the guest's host is up and enabled, so the instance can be evacuated to it again.
	GuestHostUsable
	// GuestHostUnusable: the guest's host cannot be used, and the guest is not known to be dead.
	GuestHostUnusable
	// GuestDead: the guest's host is forced down and has not started the evacuation since, or Nova does not list that
	// host.
	GuestDead
)

// guestStateOn returns the state of a guest that has been started on a host.
func (r *reader) guestStateOn(host string) GuestState {
	return r.guestState(Evacuation{Dest: host, Status: nova.StatusDone})
}

// guest returns where an instance may have a guest by Nova's records: on the destination of the last evacuation whose
// record does not show how it ended. That evacuation may predate the fencing. It may also be older than an accepted one,
// because records cross (see Evacuation).
func (r *reader) guest(i Instance) Guest {
	g := Guest{Exists: i.Server.Exception.Guest == nova.FoundGuest}
	var last Evacuation
	for _, e := range i.Evacuations {
		may := (e.Source == r.Host || r.claimedForAnother(e, i)) && e.Dest != "" &&
			r.mayHaveGuest(e, i, i.Server.Exception.MayLeaveGuest())
		if may && (last.ID == 0 || e.rebuiltAfter(last)) {
			last = e
		}
	}
	if mayNameLoser := last.Status == nova.StatusFailed && !i.failedWithGuest(last.Dest); last.ID == 0 || mayNameLoser {
		if failed := r.failedInEventsOnly(i); failed.Dest != "" {
			last = failed
		}
	}
	if g.Host, g.RecordUpdated = last.Dest, last.Updated; g.Host != "" {
		g.State = r.guestState(last)
	}
	if g.State == GuestDead { // another evacuator may have sent it away from a guest that still runs
		if others := i.OtherGuestHosts(g.Host); len(others) > 0 {
			g.Host, g.Exists, g.State = others[0], false, r.guestStateOn(others[0])
		}
	}
	if i.MigratedTo == "" || i.MigratedTo == g.Host || g.MayRun() {
		return g
	}
	migrated := Guest{Host: i.MigratedTo, LiveMigrating: true, Exists: g.Exists && g.Host == "",
		State: r.guestStateOn(i.MigratedTo)}
	if g.Host == "" || migrated.MayRun() { // the death of an evacuation's guest does not end this one
		return migrated
	}
	return g
}

// failedInEventsOnly returns an evacuation whose events show a failure that may have left a guest, and whose record does
// not. Its Dest is the guest's host. The result is zero if there is none. Two requests can share one record, and the one
// that fails last overwrites both that record and the instance's fault.
func (r *reader) failedInEventsOnly(i Instance) Evacuation {
	for _, e := range i.Evacuations {
		isUnrecorded := e.Status == nova.StatusAccepted || e.Dest != e.Events.Host
		hasLeftGuest := e.Events.Failed && e.Events.Host != "" && i.failedWithGuest(e.Events.Host)
		if e.Source == r.Host && isUnrecorded && hasLeftGuest {
			e.Dest = e.Events.Host
			return e
		}
	}
	return Evacuation{}
}

// rebuiltAfter reports whether a destination worked on e later than on other. Within one second, the ids decide.
func (e Evacuation) rebuiltAfter(other Evacuation) bool {
	return cmp.Or(cmp.Compare(e.lastRebuildStep().Sub(other.lastRebuildStep()), 0), cmp.Compare(e.ID, other.ID)) > 0
}

// lastRebuildStep returns the latest known time at which the evacuation made progress. The update of a completed record
// does not count: the source's nova-compute makes it at startup, however long ago the rebuild ended.
func (e Evacuation) lastRebuildStep() Time {
	switch {
	case e.Status != nova.StatusCompleted:
		return e.Updated
	case e.Events.Started.After(e.Created):
		return e.Events.Started
	}
	return e.Created
}

// GuestElsewhere returns a host other than host on which an evacuation of the instance left a guest behind, or "" if
// there is none. actions are the instance's evacuations, oldest first.
//
// An operator may evacuate an instance away from a guest that Nova does not know about. The instance then runs on the
// new host, and only the actions reveal the earlier guest. They are also the only evidence if Nova missed the end of
// the last evacuation, or if an evacuation was still in progress when the next was requested, so that both rebuilt the
// instance.
func GuestElsewhere(host string, actions []nova.EvacuateAction) string {
	guestHost := ""
	for n, a := range actions {
		done := !a.Failed && !a.Finished.IsZero()
		switch suspect := doubledElsewhere(host, a); {
		case suspect != "":
			guestHost = suspect
		case a.Dest == host:
		case done && n < len(actions)-1 && overlaps(a, actions[n+1]):
			guestHost = a.Dest
		case n == len(actions)-1 && a.Dest != "" && a.Finished.IsZero():
			guestHost = a.Dest
		case a.Failed && a.Exception.MayLeaveGuest():
			guestHost = a.Dest
		case a.Dest == guestHost && done:
			guestHost = "" // evacuated there again, after somebody had destroyed that guest
		}
	}
	return guestHost
}

// doubledElsewhere returns a host other than host that has begun a request which was delivered twice, or "". Whether it
// has started a guest is unknown, because all rebuilds share one result.
func doubledElsewhere(host string, a nova.EvacuateAction) string {
	if len(a.OtherDests) == 0 {
		return ""
	}
	for _, dest := range append([]string{a.Dest}, a.OtherDests...) {
		if dest != host {
			return dest
		}
	}
	return ""
}

// GuestAfterFailure is GuestElsewhere for an instance whose evacuation has failed. It also counts every unfinished
// rebuild, and the instance's own fault, because the actions may not show why a rebuild failed.
func GuestAfterFailure(server nova.Server, actions []nova.EvacuateAction) string {
	for n, a := range slices.Backward(actions) {
		last := n == len(actions)-1
		if a.Dest != "" && a.Dest != server.Host && (a.Finished.IsZero() || last && server.Exception.MayLeaveGuest()) {
			return a.Dest
		}
	}
	return GuestElsewhere(server.Host, actions)
}

// overlaps reports whether a was still in progress when next was requested, and next rebuilt the instance on another
// host.
func overlaps(a, next nova.EvacuateAction) bool {
	return !next.Started.After(a.Finished) && !next.Failed && next.Dest != a.Dest
}

// NoGuestProof returns the latest evacuation whose failure proves that its destination has no guest of the instance. It
// returns nil if no hypervisor has checked.
func (i Instance) NoGuestProof() *Evacuation {
	if i.Last == nil || !inError(i.Server) || !i.hasFoundNoGuest() {
		return nil
	}
	if i.Collision() != nil { // the fault and the record may be those of different requests
		return nil
	}
	if i.Last.Status == nova.StatusFailed {
		return i.Last
	}
	// Records cross: the destination may have written the end of the
	// last evacuation into an older record that was still accepted.
	at := slices.IndexFunc(i.Evacuations, func(e Evacuation) bool {
		return i.Last.Status == nova.StatusAccepted && e.Source == i.reader.Host && e.Status == nova.StatusFailed &&
			e.Updated.After(i.Last.Created)
	})
	if at < 0 {
		return nil
	}
	return &i.Evacuations[at]
}

// hasFoundNoGuest reports whether the instance's last fault proves that its host had no guest. Nova stores no traceback
// with some faults, so the last evacuation's event may show more.
func (i Instance) hasFoundNoGuest() bool {
	fault, event := i.Server.Exception, i.Last.Events.Exception
	if fault.MayLeaveGuest() || event.MayLeaveGuest() {
		return false
	}
	return fault.Guest == nova.FoundNoGuest || event.Guest == nova.FoundNoGuest
}

// MayHaveStartedGuest reports whether the instance's last rebuild has failed, and may itself have started a guest.
func (i Instance) MayHaveStartedGuest() bool {
	isInEvent := i.Last != nil && i.Last.Events.Exception.Guest == nova.MayHaveStartedGuest
	return isInEvent || i.Server.Exception.Guest == nova.MayHaveStartedGuest
}

// guestState classifies the guest that an evacuation may have left behind.
func (r *reader) guestState(e Evacuation) GuestState {
	service, listed := r.services.Find(e.Dest)
	switch {
	case !listed:
		return GuestDead
	case Usable(service):
		return GuestHostUsable
	case !r.dead(e.Dest), r.startedAfterFencing(e):
		return GuestHostUnusable
	}
	return GuestDead
}

// mayHaveGuest reports whether an evacuation may have left a guest on its destination. faultLeavesGuest is true if the
// instance's fault indicates that a failed evacuation did.
func (r *reader) mayHaveGuest(e Evacuation, i Instance, faultLeavesGuest bool) bool {
	if i.HasOldDomainOn(e.Dest) {
		return false
	}
	ended := faultLeavesGuest || i.Server.VMState == vmError
	switch e.Status {
	case nova.StatusFailed:
		return faultLeavesGuest || i.failedWithGuest(e.Dest)
	case nova.StatusPreMigrating:
		// The instance need not be in error: the database may fail after the task is cleared and before the host is
		// changed.
		return ended || i.startedJustBeforeFencing(e)
	case nova.StatusCompleted:
		// The source's nova-compute set this status at startup, whatever the evacuation's outcome.
		if !ended && i.startedJustBeforeFencing(e) {
			return e.Events.unfinished()
		}
		return ended && !e.Events.Finished() && (i.Last != nil || !e.Events.Started.IsZero() || r.crossed(i))
	}
	return false
}

// failedWithGuest reports whether the events show that a rebuild on host may have left a guest, and that no later
// rebuild found the host without one. The instance's fault is not enough: the destination writes it after the record,
// and the next failure replaces it. Nor are the events of the failed record's own request, because records cross.
func (i Instance) failedWithGuest(host string) bool {
	there := func(e Evacuation) bool { return slices.Contains(e.rebuildHosts(), host) }
	return !i.HasOldDomainOn(host) && slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		disproves := func(later Evacuation) bool {
			isLater := later.Events.Started.After(cmp.Or(e.Events.LastStarted, e.Events.Started))
			hasFoundNoGuest := later.Events.Exception.Guest == nova.FoundNoGuest
			return there(later) && isLater && !later.Events.isDoubled() && hasFoundNoGuest
		}
		mayHaveSpawned := e.Events.unfinished() || e.Events.isDoubled() || e.Events.Exception.MayLeaveGuest()
		return there(e) && mayHaveSpawned && !slices.ContainsFunc(i.Evacuations, disproves)
	})
}

// OtherGuestHosts returns the hosts besides host on which a failed rebuild may have left a guest that still runs, in
// order. Nova lets a third party evacuate the instance away from such a guest, and the next rebuild may leave one too.
func (i Instance) OtherGuestHosts(host string) (others []string) {
	for _, e := range i.Evacuations {
		for _, dest := range e.rebuildHosts() {
			e.Dest = dest
			// The guest of a live migration is no leftover: it may be serving its users.
			candidate := dest != "" && dest != host && dest != i.reader.Host && dest != i.MigratedTo
			if candidate && i.failedWithGuest(dest) && i.reader.guestState(e) != GuestDead {
				others = append(others, dest)
			}
		}
	}
	slices.Sort(others)
	return slices.Compact(others)
}

// claimedForAnother reports whether e is the record of an evacuation from another host that was claimed for an
// evacuation from this one. A destination claims the instance's first accepted record, even a stale one of another
// host.
func (r *reader) claimedForAnother(e Evacuation, i Instance) bool {
	return e.Source != r.Host && e.Dest != r.Host && slices.ContainsFunc(i.Evacuations, func(own Evacuation) bool {
		return own.Source == r.Host && own.unclaimed() && own.Dest == "" && !e.Updated.Before(own.Created)
	})
}

// startedJustBeforeFencing reports whether an evacuation began shortly before the fencing, and none has begun since.
func (i Instance) startedJustBeforeFencing(e Evacuation) bool {
	return i.Last == nil && i.reader.fenced.recent(e)
}

// crossed reports whether a destination has started, and not finished, an evacuation of the instance whose own record
// names no destination. In that case another record names it.
func (r *reader) crossed(i Instance) bool {
	return slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return e.Source == r.Host && e.Dest == "" && e.Events.unfinished()
	})
}
