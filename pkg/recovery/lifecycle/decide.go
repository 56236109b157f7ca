// Package lifecycle decides the next step for a host, from its fencing until its return to service: the evacuation is
// held or starts, the host is powered on, and it returns to service.
//
// Decide does no I/O, reads no clock and changes nothing. It returns one step or one query. The supervisor carries out
// the step, or runs the query and calls Decide again.
package lifecycle

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// skippedRecheckInterval is the interval at which the skipped instances of a powered-off host are checked again.
// Capacity may have been freed, or a user may have changed their state.
const skippedRecheckInterval = 10 * time.Minute

// Decide returns the next step for a host, or a step with only the query whose result is needed first.
func Decide(h State) Step {
	if s := h.next(); h.pendingQuery == "" {
		return s
	}
	return Step{Query: h.pendingQuery}
}

// AfterFailedQuery returns the step for a host about which Nova has not answered a query. It only reports cause.
func AfterFailedQuery(h State, cause record.Message) Step {
	h.ComputeAlive = false // otherwise the host would count as returning
	return h.wait(cause)
}

func (h *State) next() Step {
	guarded := h.Unfinished() && h.Hold == record.HeldByGuard && h.Request == ""
	switch {
	case h.HasClaim, h.Ownership.State == Busy:
		return Step{}
	case h.Ownership.State == Orphaned:
		gone := "the evacuation is held, and its owner is gone: "
		return Step{Next: h.Disowned(h.Now), Log: gone + h.Ownership.Why}
	case (h.NovaUnavailable || h.Match.Service.Partial) && NeedsColdStart(h.Record):
		return h.planWithoutNova()
	case h.NovaUnavailable:
		return Step{}
	case h.mayForget():
		return h.planForget()
	case h.Unfinished() && h.Hold == record.HeldByName:
		return h.holdOrRelease(record.HeldByName, h.nameConflict())
	case guarded && h.ComputeAlive && h.Gen == 1:
		return h.planReturn() // the host is up with its instances; no evacuation was ever requested
	case guarded:
		return h.planHeld()
	case h.Unfinished():
		return h.planEvacuation()
	}
	return h.nextAfterEvacuation()
}

// nextAfterEvacuation returns the step of a host from which no instance has to move.
func (h *State) nextAfterEvacuation() Step {
	evacuated := h.Phase == record.Evacuated || h.admitRequested() || h.IsColdStart()
	off := evacuated && h.Power == record.PowerOff && !h.ComputeAlive
	switch {
	case h.Match.State != hostname.Unique:
		return withoutRequest(h.wait(notListed(h.Host)))
	case h.awaitsRelease(): // each of the host's records holds its gate
		return h.planRelease()
	case h.DuplicateOf != "":
		return h.wait(SameHost(h.Host, h.DuplicateOf))
	case isHeld(h.Record) && !h.ComputeAlive: // somebody works on the machine
		return h.planPowerHold()
	case off && !h.admitRequested() && h.HasPendingWaiver():
		return Step{Next: h.Reopened(h.Now), Log: "an operator has given up the host's disks: its evacuation continues"}
	case off && h.hasLateYes():
		return h.reopenForLateYes()
	case off && !h.admitRequested() && !h.IsColdStart() && h.recheckIsDue() && h.hasMovableInstances():
		return Step{Next: h.Reopened(h.Now)}
	case off && h.isSwitchable():
		return h.planPowerOn()
	case h.arrivalCheckIsDue() && h.hasLateArrivals():
		return h.reopenForArrivals()
	case h.isLeftAlone():
		return h.wait(leftAlone(h.Record, h.vetoes().Against(h.fencingAction())))
	case h.mayFenceForNoBoot() && h.isBootOverdue() && !h.isLive():
		return h.planNoBoot()
	case h.needsLatePowerOn():
		return h.planLatePowerOn()
	case h.mayFenceForNoBoot() && !h.isLive():
		return h.wait(awaitsBoot(h.Record, h.BootTimeout()))
	}
	return h.planReturn()
}

// recheckIsDue reports whether the instances that remain on a host that is off have to be checked again. Each failed
// attempt to power it on updates the record.
func (h *State) recheckIsDue() bool {
	idle := h.Now.Sub(h.Updated)
	if h.Status.Reason == record.ReasonPowerOn {
		idle = h.Now.Sub(h.FencedAt)
	}
	return min(idle, h.Now.Sub(h.Tried.MovableCheck)) >= skippedRecheckInterval
}

// arrivalCheckIsDue reports whether to look for late arrivals on an evacuated host that is recorded as on, and is dead.
// Any other host is checked before its release, or returns to service with them. The evacuation treats the host as on,
// so it needs another fencing.
func (h *State) arrivalCheckIsDue() bool {
	evacuated := h.Unreleased && !h.IsColdStart() && h.Request == ""
	sinceCheck := h.Now.Sub(h.Tried.ArrivalCheck)
	// Such a host is not probed. The CIB may have lost its latest fencing, so the time of its death is unknown.
	if h.Power == record.ComputeRunning {
		return evacuated && h.ComputeSilent && sinceCheck >= timing.RPCResponseTimeout
	}
	// The cluster's reboot has left it dead, and so has our power-on.
	staysDead := h.longUnreachable() && h.Now.Sub(h.UnreachableSince) >= 2*powerOnTimeout
	return evacuated && staysDead && sinceCheck >= skippedRecheckInterval
}

// planEvacuation claims the host for its evacuation. If no owner has polled Nova yet, the action is Begin, which
// consults the guard first.
func (h *State) planEvacuation() Step {
	s := Step{Action: Resume, Log: fmt.Sprintf("%s evacuates the host (fencing no. %d)", h.Self, h.Gen)}
	if h.Owner != "" {
		s.Log += fmt.Sprintf(", and takes over from %s: %s", h.Owner, h.Ownership.Why)
	}
	if (h.Phase == record.Fenced || h.Total == 0) && !h.SkipsGuard() && h.Request == "" {
		s.Action = Begin
	}
	s.Next = h.Claimed(h.Self, h.Ownership.Unconfirmed, h.Now)
	return s
}

// mayForget reports whether an operator has requested forget, and no owner is needed to carry it out.
func (h *State) mayForget() bool {
	if h.Request != record.RequestForget {
		return false
	}
	return !h.Unfinished() || h.Hold == record.HeldByName && !h.mayHaveRequestsInFlight()
}

// planForget deletes the record of a host that is not being evacuated. For an unfinished record, an owner does that.
// No supervisor checks the host's RPC queue afterwards, and its gate opens. So it must be as empty as for a start,
// and its old disks must be dispensable.
func (h *State) planForget() Step {
	if !h.isOurTurn() {
		return Step{}
	}
	isEvacuated := !h.Unfinished() && h.Match.State == hostname.Unique
	if isEvacuated && awaitsStart(h.Record) && !h.ComputeAlive {
		if wait, blocked := h.awaitProofs(QueryUnprovenDisks); blocked {
			return wait
		}
		if wait, blocked := h.awaitEmptyQueue(provenStopped); blocked {
			return wait
		}
		if wait, blocked := h.awaitProofs(QueryLapsedProofs); blocked {
			return wait
		}
	}
	return h.claimFor(Forget)
}

// mayHaveRequestsInFlight reports whether a record that is held for its name has unconfirmed requests that an owner can
// wait for, once no other record of the host precedes it. Deleting the record would lose the only trace of them.
func (h *State) mayHaveRequestsInFlight() bool {
	if !h.Unconfirmed {
		return false
	}
	conflict := h.nameConflict()
	return conflict.IsZero() || conflict.Reason == record.ReasonDuplicateRecord
}
