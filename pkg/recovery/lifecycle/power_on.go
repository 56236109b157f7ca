package lifecycle

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file decides which evacuated hosts are powered on. Unasked, nova-evac switches on what the cluster has switched
// off, with one success for each fencing. Whoever else has switched a machine off may have a hand inside it.

const (
	// PowerOnRetryInterval is the interval between attempts to power a host on.
	PowerOnRetryInterval = 30 * time.Second
	// powerOnTimeout is how long a host that Pacemaker has rebooted may be unreachable before nova-evac powers it on.
	// Pacemaker ignores a fence device's failure to power the host on and proceeds to the hook, which records the host
	// as on (seen on 2.1.5).
	powerOnTimeout = 5 * time.Minute
)

// PowerOnAction returns the row of the table of vetoes that applies to powering r's host on.
func PowerOnAction(r record.Record) permit.Action {
	switch {
	case r.IsColdStart():
		return permit.ColdStart
	case r.Found == record.FoundOn:
		return permit.PowerOn
	}
	return permit.PowerOnUncut
}

// powerOnVeto returns the veto that keeps the host off, if any.
func (h *State) powerOnVeto() permit.Vetoes { return h.vetoes().Against(PowerOnAction(h.Record)) }

// isOffAndNotNeeded reports whether the host was already off, and neither the cluster nor a running instance misses it.
func (h *State) isOffAndNotNeeded() bool {
	return h.Found == record.FoundOff && h.View.Nodes[h.NodeName()].Remote && !h.InstancesWait()
}

// planPowerOn powers on an evacuated host, unless a veto prevents that.
func (h *State) planPowerOn() Step {
	if wait, blocked := h.awaitProofs(QueryUnprovenDisks); blocked { // a veto's status may advise a power-on
		return wait
	}
	if veto := h.powerOnVeto(); veto != permit.None {
		return h.wait(h.keptOff(veto))
	}
	if h.hasJustTriedPowerOn() || h.mayBeFencedAgain() {
		return Step{}
	}
	if wait, blocked := h.awaitStart(provenStopped); blocked {
		return wait
	}
	if h.needsFreshVetoes() {
		return Step{Query: QueryVetoes}
	}
	return Step{Next: h.PoweringOn(h.Self, h.Now), Action: PowerOn, IfOff: h.instancesOfHostThatStaysOff()}
}

func (h *State) hasJustTriedPowerOn() bool { return h.Now.Sub(h.Tried.PowerOn) < PowerOnRetryInterval }

// needsLatePowerOn reports whether to power on a host that is recorded as on, and is unreachable. Each request of an
// operator gets one success. Without a request, only a host does that Pacemaker's own reboot has left off.
func (h *State) needsLatePowerOn() bool {
	switch {
	case !h.isUnreachableWhileOn(), h.hasJustTriedPowerOn(), h.powerOnVeto() != permit.None:
		return false
	case h.admitRequested():
		return !h.RequestHadPowerOn
	case h.IsPowerOnAsked():
		return true
	}
	// If the controllers' clocks are minutes apart, the attempt may be late or missing, and status asks for an operator.
	neverResponded := h.UnreachableSince.Before(h.RecordedOnAt.Add(timing.MinBoot))
	isOverdue := h.longUnreachable() && h.Now.Sub(h.RecordedOnAt) >= powerOnTimeout
	isOwed := h.PoweredOnIn != h.Gen && !h.IsColdStart()
	return isOwed && neverResponded && isOverdue
}

// isUnreachableWhileOn reports whether the host is recorded as powered on, and its last probes got no answer.
func (h *State) isUnreachableWhileOn() bool {
	return h.Power == record.PowerOn && !h.ComputeAlive && !h.UnreachableSince.IsZero()
}

// longUnreachable reports whether isUnreachableWhileOn has been true for powerOnTimeout.
func (h *State) longUnreachable() bool {
	return h.isUnreachableWhileOn() && h.Now.Sub(h.UnreachableSince) >= powerOnTimeout
}

// planLatePowerOn powers on a host for which needsLatePowerOn is true. If the cluster's own reboot has left the host
// off, no supervisor has released it, and its queue has yet to be checked.
func (h *State) planLatePowerOn() Step {
	switch {
	case h.Unreleased:
		if wait, blocked := h.awaitStart(seemsStopped); blocked {
			return wait
		}
	case !h.Fresh:
		return Step{Query: QueryCluster}
	case h.hasForeignEvacuations():
		return h.reopenForOthers()
	}
	if h.needsFreshVetoes() {
		return Step{Query: QueryVetoes}
	}
	// The record keeps its age. Otherwise each attempt would postpone the alert for a host that does not boot.
	return Step{Next: h.PoweringOn(h.Self, h.Updated), Action: PowerOn,
		Log: "the host is recorded as on, but is unreachable: powering it on"}
}
