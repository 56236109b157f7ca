package history

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Guest is a guest of an instance that Nova may not know of.
//
// If the cell's database is away when a rebuild ends, Nova misses the end, or records a failure. The guest
// runs on the destination, and Nova still has the instance on the source. Sent to another host, the instance
// would run twice. Sent to the destination again, it does not, because the hypervisor finds the guest.
type Guest struct {
	State GuestState
	// Host is where the guest may be; empty: there is none. Written is when Nova
	// last wrote the record of the evacuation that may have left the guest.
	Host          string
	RecordUpdated Time
	// LiveMigrating is true if the instance may have been live-migrated to Host when its own host died.
	LiveMigrating bool
	// Exists is true if the hypervisor has said that the guest is there
	// (nova/exception.py, InstanceExists).
	Exists bool
}

// MayRun reports whether the guest may be there, on a host that is not dead.
func (g Guest) MayRun() bool { return g.State == GuestHostUsable || g.State == GuestHostUnusable }

// GuestState says whether there may be a guest, and what can be done about it.
type GuestState int

const (
	// NoGuest: there is none, or none is known of.
	NoGuest GuestState = iota
	// GuestHostUsable: the scheduler gives instances to the guest's host, so the instance can be sent there again.
	GuestHostUsable
	// GuestHostUnusable: the guest's host cannot be used, and nothing says that the guest is dead.
	GuestHostUnusable
	// GuestDead: the guest's host is forced down and has not taken
	// the evacuation since, or Nova does not list that host.
	GuestDead
)

// guest returns where an instance may have a guest: the destination of the last evacuation
// whose record does not say how it ended. That evacuation may have begun before the fencing.
// It may also be older than one that is accepted, because records cross (see Evacuation).
func (r *reader) guest(i Instance) Guest {
	g := Guest{Exists: isGuestExistsFault(i.Server.Fault)}
	var last Evacuation
	for _, e := range i.Evacuations {
		may := (e.Source == r.Host || r.claimedForAnother(e, i)) && e.Dest != "" &&
			r.mayHaveGuest(e, i, leavesGuest(i.Server.Fault))
		if may && (last.ID == 0 || e.Updated.After(last.Updated)) {
			last = e
		}
	}
	if g.Host, g.RecordUpdated = last.Dest, last.Updated; g.Host != "" {
		g.State = r.guestState(last)
	} else if to := r.LiveMigrations[i.Server.ID]; to != "" {
		g.Host, g.LiveMigrating, g.State = to, true, r.guestState(Evacuation{Migration: nova.Migration{Dest: to, Status: nova.StatusDone}})
	}
	return g
}

// GuestElsewhere returns a host, other than the given one, on which the evacuations of an instance
// have left a guest; empty: there is none. account has those evacuations, the first one first.
//
// Nova may not know of a guest, and an operator may evacuate the instance to another host than the
// guest's. Then the instance runs there, and only the account tells of the earlier guest. Nor does
// anything else tell of a guest if Nova has missed the end of the last evacuation. The same is true
// if an evacuation was not over when the next one was requested: both have rebuilt the instance.
func GuestElsewhere(host string, account []nova.EvacuateAction) string {
	at := ""
	for n, a := range account {
		done := !a.Failed && !a.Finished.IsZero()
		switch {
		case a.Dest == host:
		case done && n < len(account)-1 && overlaps(a, account[n+1]):
			at = a.Dest
		case n == len(account)-1 && a.Dest != "" && a.Finished.IsZero():
			at = a.Dest
		case a.Failed && leavesGuest(a.Err):
			at = a.Dest
		case a.Dest == at && done:
			at = "" // the instance was sent there again, after somebody had destroyed that guest
		}
	}
	return at
}

// GuestAfterFailure is GuestElsewhere for an instance whose evacuation has failed. Then each rebuild without an end
// counts, too. So does the instance's own fault, because below 2.84 the account does not say why a rebuild has failed.
func GuestAfterFailure(server nova.Server, account []nova.EvacuateAction) string {
	for n, a := range slices.Backward(account) {
		last := n == len(account)-1
		if a.Dest != "" && a.Dest != server.Host && (a.Finished.IsZero() || last && leavesGuest(server.Fault)) {
			return a.Dest
		}
	}
	return GuestElsewhere(server.Host, account)
}

// overlaps reports whether an evacuation was not over when the next one was
// requested, and the next one has rebuilt the instance on another host.
func overlaps(a, next nova.EvacuateAction) bool {
	return !next.Started.After(a.Finished) && !next.Failed && next.Dest != a.Dest
}

// NoGuestProof returns the last evacuation whose destination has no guest of the instance; nil: no hypervisor
// has looked.
func (i Instance) NoGuestProof() *Evacuation {
	if i.Last == nil || !inError(i.Server) || !provesNoGuest(i.Server.Fault) {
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

// provesNoGuest reports whether the fault of a rebuild says that the hypervisor has looked for a guest,
// and that the rebuild has failed for another reason. Nova looks before it rebuilds
// (nova/compute/manager.py, _check_instance_exists). It does not get there if the host has
// no room, if Nova gives up for another reason of its own (exception.BuildAbortException), or if
// placement fails the claim (nova/compute/resource_tracker.py, _move_claim).
func provesNoGuest(fault string) bool {
	return fault != "" && !leavesGuest(fault) && !strings.HasPrefix(fault, "Build of instance ") && !isPlacementFault(fault)
}

// isPlacementFault reports whether a fault may be placement's. Nova's own errors name the resource provider. Those of
// keystoneauth do not say which service was unreachable.
func isPlacementFault(fault string) bool {
	text := strings.ToLower(fault)
	return strings.Contains(text, "placement") || strings.Contains(text, "resource provider") || isConnectionFault(fault)
}

// isConnectionFault reports whether a fault is the class of an error of keystoneauth for a service that does not answer.
func isConnectionFault(fault string) bool {
	switch fault {
	case "ConnectFailure", "ConnectTimeout", "UnknownConnectionError", "DiscoveryFailure", "ServiceUnavailable",
		"BadGateway", "GatewayTimeout":
		return true
	}
	return false
}

// isOutage reports whether a rebuild has failed because a service of the cloud was away, and not for anything about the
// instance (nova/exception.py, CinderConnectionFailed and GlanceConnectionFailed).
func isOutage(fault string) bool {
	return isDatabaseFault(fault) || isPlacementFault(fault) || strings.HasPrefix(fault, "Connection to ")
}

// leavesGuest reports whether a rebuild that has failed with this fault may have left a guest.
// Nova destroys none when a rebuild fails (nova/compute/manager.py, rebuild_instance).
func leavesGuest(fault string) bool {
	return isGuestExistsFault(fault) || isTaskConflict(fault) || isDatabaseFault(fault)
}

// isDatabaseFault reports whether a fault says that nova-compute could not write to the database, by way of the broker
// and the conductor. That may have been its last write, after the guest was started (seen on Nova 26.2). Of an
// error that is not its own, Nova tells only the class (nova/compute/utils.py, exception_to_dict).
func isDatabaseFault(fault string) bool {
	switch fault {
	case "RemoteError", "MessagingTimeout", "MessageDeliveryFailure", "MessageUndeliverable", "MessagingException":
		return true
	}
	return strings.HasSuffix(fault, "_Remote") // one of Python's own errors, in the conductor
}

// isGuestExistsFault reports whether a fault says that a hypervisor has refused a rebuild because the guest is there.
func isGuestExistsFault(fault string) bool {
	return strings.HasSuffix(strings.TrimSuffix(fault, "."), "already exists")
}

// isTaskConflict reports whether a fault says that a rebuild has failed after its guest was started, because somebody
// else had changed the instance's task (nova/compute/manager.py, the last save of _do_rebuild_instance;
// exception.UnexpectedTaskStateError). A message that a host finds at its start does that.
func isTaskConflict(fault string) bool {
	return strings.HasPrefix(fault, "Conflict updating instance ") &&
		strings.Contains(fault, "Expected: {'task_state': ['rebuild_spawning']}")
}

// guestState returns what can be done about the guest that an evacuation may have left.
func (r *reader) guestState(e Evacuation) GuestState {
	service, listed := r.services[e.Dest]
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

// mayHaveGuest reports whether an evacuation may have left a guest on its destination.
// left is true if the instance's fault says that a failed evacuation has.
func (r *reader) mayHaveGuest(e Evacuation, i Instance, left bool) bool {
	over := left || i.Server.VMState == vmError
	switch e.Status {
	case nova.StatusFailed:
		return left || i.failedWithGuest(e.Dest)
	case nova.StatusPreMigrating:
		// There need not be an error: the database may go away after
		// the task was cleared, and before the host is changed.
		return over || i.startedJustBeforeFencing(e)
	case nova.StatusCompleted:
		// The start of the source's nova-compute has set this status, whatever had become of the evacuation.
		if !over && i.startedJustBeforeFencing(e) {
			return e.Events.unfinished()
		}
		return over && !e.Events.Finished() && (i.Last != nil || !e.Events.Started.IsZero() || r.crossed(i))
	}
	return false
}

// failedWithGuest reports whether the events say that a rebuild on a host may have left a guest, and that no later
// one has found none there. The instance's fault is not enough: the destination writes it after the record, and the
// next failure replaces it. Nor are the events of the failed record's own request enough, because records cross.
func (i Instance) failedWithGuest(host string) bool {
	there := func(e Evacuation) bool { return cmp.Or(e.Events.Host, e.Dest) == host }
	return slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		disproves := func(later Evacuation) bool {
			return there(later) && later.Events.Started.After(e.Events.Started) && provesNoGuest(later.Events.Failure)
		}
		return there(e) && (e.Events.unfinished() || leavesGuest(e.Events.Failure)) &&
			!slices.ContainsFunc(i.Evacuations, disproves)
	})
}

// claimedForAnother reports whether an evacuation from this host was given the
// record of an evacuation from another host. A destination claims the first
// accepted record of the instance, even one that was left over on another host.
func (r *reader) claimedForAnother(e Evacuation, i Instance) bool {
	return e.Source != r.Host && e.Dest != r.Host && slices.ContainsFunc(i.Evacuations, func(own Evacuation) bool {
		return own.Source == r.Host && own.unclaimed() && own.Dest == "" && !e.Updated.Before(own.Created)
	})
}

// startedJustBeforeFencing reports whether an evacuation began shortly before the fencing, and none has begun since.
func (i Instance) startedJustBeforeFencing(e Evacuation) bool {
	return i.Last == nil && i.reader.fenced.recent(e)
}

// crossed reports whether a destination began an evacuation of the instance that has
// no end, while the evacuation's own record names no destination: another record does.
func (r *reader) crossed(i Instance) bool {
	return slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return e.Source == r.Host && e.Dest == "" && e.Events.unfinished()
	})
}
