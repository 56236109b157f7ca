package lifecycle

import (
	"cmp"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Step is the output of Decide: a query to run first, or the next record and the action to take for the host. The zero
// step means that there is nothing to do.
type Step struct {
	// Query, if set, must be run before anything is done.
	Query Query
	// Next is the record to write, and Action is performed under a claim of it.
	Next   record.Record
	Action Action
	// Turn identifies the task for which the supervisors take turns (see loop.Turns). If it is nil, each acts immediately.
	Turn any
	// Follows is the ID of the newest third-party evacuation for which Next reopens the record, or zero.
	Follows int
	// IfOff is what a PowerOn that fails says about the instances that wait for the host.
	IfOff record.Message
	// Log is the message to log, as a warning if Warn is true.
	Log  string
	Warn bool
}

// IsZero reports whether the step has no record to write. It may still have a query.
func (s Step) IsZero() bool { return s.Next == (record.Record{}) }

// Changes reports whether the step does anything to the host or its record r. A new time of its update is no change.
func (s Step) Changes(r record.Record) bool {
	r.Updated = s.Next.Updated
	return !s.IsZero() && (s.Action != Write || s.Next != r)
}

// IsAtRest reports whether the host only waits for somebody to power it on, after the step s that Decide has returned.
// It is off and released, so a boot can do no harm, and no instance waits for it.
func (h State) IsAtRest(s Step) bool {
	_, awaitsTurn := h.Results[QueryTurn]
	isEmpty := h.Phase == record.Evacuated && h.Missed() == 0
	return isEmpty && h.Power == record.PowerOff && h.ComputeSilent && !h.HoldsGate() && h.Request == "" &&
		!awaitsTurn && !s.Changes(h.Record)
}

// Action is what a step does for a host. Every action except Write runs under a claim.
type Action int

// The actions.
const (
	Write           Action = iota // write the record, and nothing else: no claim is needed
	Begin                         // start the evacuation, unless maintenance or the guard holds it
	Resume                        // continue the evacuation
	PowerOn                       // power the host on
	ReleaseGate                   // let the gate on the host start its nova-compute
	ReturnToService               // enable the host, start its remaining instances, and delete the record
	Forget                        // delete the record, and leave the host disabled
	ClearForcedDown               // clear forced_down, and leave the host disabled
	FenceAgain                    // have a host fenced that has not booted
	PowerOnEarly                  // power a late member on without Nova; this needs no claim, since its gate stays closed
)

// waitQuietly is like wait, but keeps a status that explains why instances were skipped. That status is more useful
// while the host is off or booting. If it calls an operator, no calmer one replaces it: supervisors may disagree on which
// instances could move, and each write restarts the host's timeouts.
func (h *State) waitQuietly(cause blocker) Step {
	explainsSkipped := h.Status.Reason == record.ReasonInstancesSkipped && h.Missed() > 0
	if !explainsSkipped || h.ComputeAlive || h.Request != "" || h.isExcusedByMaintenance(cause) {
		return h.wait(cause)
	}
	if !h.longUnreachable() && !h.isChoiceOverdue() && !h.hasLateYes() {
		return Step{}
	}
	s := h.wait(cause)
	if h.Status.Urgency == record.ActionRequired && s.Next.Status.Urgency != record.ActionRequired {
		return Step{}
	}
	return s
}

// wait returns a step that sets the record's status to cause. If the host's nova-compute is alive, the step also moves
// the record to the phase returning.
func (h *State) wait(cause blocker) Step {
	if h.awaitsWordOnSilence() {
		return Step{}
	}
	isExcused := h.isExcusedByMaintenance(cause)
	if isExcused {
		cause = leftToTechnician(h.Record)
	}
	next, wait := h.Record, record.JoinAfter(h.Status, h.Now, cause, h.instancesDown())
	asksForPurge := cause.Reason == record.ReasonQueuedRPC
	switch {
	case h.ComputeAlive:
		next = h.returned("")
		if isHeld(h.Record) { // it is not in service yet, and may be switched off again
			next.Hold = h.Hold
		}
		if h.IsPowerOnAsked() && !h.isLive() { // heartbeats count for a minute after the machine was switched off
			next = next.AskingForPowerOn()
		}
	case h.showsPurgeRequest() && !asksForPurge && !isExcused && h.Owner == "" && h.Request == "":
		return Step{} // the operator can do that meanwhile
	}
	next.PurgeDue = next.PurgeDue || asksForPurge
	next.Status, next.Owner, next.Updated = wait, "", h.Now
	// Pacemaker shows a dead node as online during each attempt to connect. That must not restart the timeout.
	if wait.Reason == record.ReasonBooting && h.Status.Reason == wait.Reason && h.Status.Timeout == wait.Timeout {
		next.Updated = h.Updated
	}
	return Step{Next: next, Turn: cause}
}

// showsPurgeRequest reports whether the status asks for a purge that is still due.
func (h *State) showsPurgeRequest() bool {
	return requiresPurge(h.Record) && h.Status.Reason == record.ReasonQueuedRPC
}

// instancesDown returns the message about the instances that wait for the host, so that no other status hides them.
func (h *State) instancesDown() blocker {
	if h.ComputeAlive || !h.InstancesWait() {
		return blocker{}
	}
	down := InstancesWait(h.Record)
	if h.vetoes().Has(permit.ChosenWait) { // nothing about them may page
		return down
	}
	down = cmp.Or(h.judgedInstances().Message, down)
	// Each attempt to power the host on updates the record, and so restarts the timeout of its status.
	stalled := h.Now.Sub(h.Updated) >= powerOnTimeout || h.Status.Urgency == record.ActionRequired && !h.Status.IsZero()
	isBootOverdue := stalled && h.longUnreachable() && h.Now.Sub(h.FencedAt) >= timing.MaxBoot
	switch {
	case down.NeedsOperator():
	case h.isChoiceOverdue(), isBootOverdue && h.judgedInstances().KeepDisks > 0:
		return waitForDisks(h.Record, h.judgedInstances())
	case isBootOverdue:
		return down.Requiring(record.Steps("Check the console of "+h.Host+", which does not respond.", ifSwitchedOff(h.Host)))
	}
	return down
}

// judgedInstances returns the result of QueryStranded, or nothing if another step or record decides about the instances.
func (h *State) judgedInstances() evacuate.Stranded {
	if !h.judgesInstances() {
		return evacuate.Stranded{}
	}
	return h.stranded()
}

func (h *State) judgesInstances() bool {
	return h.Request == "" && h.Match.State == hostname.Unique && h.DuplicateOf == ""
}

// withoutRequest removes the operator request from a step's record, for a blocker that only the operator can remove.
// The operator's command then prints the record's status and exits.
func withoutRequest(s Step) Step {
	s.Next.Request = ""
	return s
}

// claimFor returns a step that claims the host's record for an action.
func (h *State) claimFor(a Action) Step { return Step{Next: h.WithOwner(h.Self, h.Now), Action: a} }
