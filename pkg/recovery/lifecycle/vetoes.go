package lifecycle

import (
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// This file gathers the operators' objections to what nova-evac might do to a recorded host.

// VetoesOf returns all vetoes of r's host. others are those that neither r nor the settings show. An operator's admit
// overrules them all. The end of a maintenance overrules those that only suggest that somebody is at work.
func VetoesOf(r record.Record, s settings.Settings, others permit.Vetoes) permit.Vetoes {
	all := others | permit.Held.If(isHeld(r)) | permit.ShutDown.If(r.ShutDown) | permit.KeepOff.If(s.KeepOff) |
		permit.ConfirmedOff.If(r.Found == record.ConfirmedOff)
	switch {
	case r.Request == record.RequestAdmit:
		return permit.None
	case r.IsPowerOnAsked():
		return all &^ (permit.ShutDown | permit.ConfirmedOff | permit.FoundOff | permit.Disabled)
	}
	return all
}

// isHeld reports whether an operator holds r's host, and has requested nothing else since.
func isHeld(r record.Record) bool { return r.Hold == record.HeldByOperator && r.OnHold() }

// vetoes returns all vetoes of the host, including those that QueryVetoes has found, if it has run.
func (h *State) vetoes() permit.Vetoes {
	disarmed := !WhyDisarmed(h.Disarmed, h.Record, h.Match.Service.Host).IsZero()
	shown := permit.OfView(h.View, h.NodeName()) | permit.Disarmed.If(disarmed)
	shown |= permit.FoundOff.If(h.isOffAndNotNeeded()) | permit.Disabled.If(h.isDisabledByOperator())
	return VetoesOf(h.Record, h.Settings, shown|h.OtherVetoes|h.Results[QueryVetoes].Vetoes)
}

// isDisabledByOperator asks this poll's list of services, which is newer than OtherVetoes.
func (h *State) isDisabledByOperator() bool {
	return h.Match.State == hostname.Unique && !h.Match.Service.Partial && h.Match.Service.HasVeto()
}

// needsFreshVetoes reports whether QueryVetoes has to run before the machine is switched. The other vetoes may be
// minutes old, and a supervisor that has just started knows none of them.
func (h *State) needsFreshVetoes() bool {
	_, fresh := h.Results[QueryVetoes]
	return !fresh && !h.admitRequested()
}

// fencingAction returns the row that applies to fencing the host again, because it does not boot.
func (h *State) fencingAction() permit.Action {
	if h.IsColdStart() {
		return permit.FenceAfterColdStart
	}
	return permit.FenceNoBoot
}

// keptOff returns the blocker of a host that a veto keeps off.
func (h *State) keptOff(veto permit.Vetoes) blocker {
	switch veto {
	case permit.ShutDown:
		return wasShutDown(h.Record, h.InstancesWait() && h.judgedInstances().MayBeShared)
	case permit.KeepOff:
		return manualPowerOn(h.Host, h.NodeName())
	}
	return notPoweredOn(h.Record, veto)
}

// isLeftAlone reports whether the host is recorded as on and does not respond, and a veto prevents every remedy. It
// does not use longUnreachable, on which the supervisors disagree for minutes after one of them has started.
func (h *State) isLeftAlone() bool {
	silent := h.isUnreachableWhileOn() && !h.isLive()
	return silent && h.Now.Sub(h.FencedAt) >= powerOnTimeout && !h.vetoes().Allow(h.fencingAction())
}
