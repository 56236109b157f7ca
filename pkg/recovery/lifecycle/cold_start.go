package lifecycle

import (
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// This file handles the hosts that the cluster has fenced at a cold start. They were most likely booting. The hook
// holds each, and it then becomes a returning host that has kept all its instances: release.go powers it on. If
// it does not come back, it may be in a long fsck, so no_boot.go has it fenced again only under absence_timeout.
//
// Nova's database may wait for a full member: after a blackout, Galera recovers only once all its nodes are back. So a
// member that has a gate is powered on early, without Nova. Its record keeps the gate closed until the usual checks pass.

// mayColdStart reports whether a host that the guard holds is to be powered on.
func (h *State) mayColdStart() bool {
	untouched := h.ColdStart == 0 && h.Owner == "" && !h.Unconfirmed && h.Done+h.Failed == 0
	hasNotRun := h.Power == record.PowerOff || h.WasPoweredOnEarly()
	identified := h.Match.Service.Host != "" && h.DuplicateOf == ""
	return h.Late && untouched && hasNotRun && identified && h.vetoes().Allow(permit.ColdStart) && h.canKeepInstances()
}

// mayBeFencedAgain reports whether the cluster may still cut the power of a late host. No supervisor ran yet to ban its
// connection, so Pacemaker tries it from another controller, and fences the host again when that fails (seen on 3.0.0,
// 22 seconds after the first fencing).
func (h *State) mayBeFencedAgain() bool { return h.IsColdStart() && h.wasJustFenced() }

func (h *State) wasJustFenced() bool { return h.Now.Sub(h.Since).Abs() < record.RepeatedFencingWindow }

// NeedsColdStart reports whether r's host is late, and waits for nothing but the steps of this file.
func NeedsColdStart(r record.Record) bool {
	isHeldAsLate := r.Unfinished() && r.Hold == record.HeldByGuard && r.ColdStart != r.Gen
	awaitsPowerOn := r.IsColdStart() && r.Power == record.PowerOff && r.Hold == "" && !r.PurgeDue
	return r.IsLateAndIntact() && r.Owner == "" && r.Request == "" && (isHeldAsLate || awaitsPowerOn)
}

// planWithoutNova returns the next step for a late host about which Nova tells nothing.
func (h *State) planWithoutNova() Step {
	node, veto := h.View.Nodes[h.NodeName()], h.vetoes().Against(permit.ColdStart)
	isMember := h.isSwitchable() && !node.Remote
	switch {
	case h.Power != record.PowerOff, isMember && node.Online:
		return h.report(record.OnWithoutNova(h.NodeName()))
	case veto != permit.None:
		return h.reportWhileOff(keptOffWithoutNova(h.Record, veto, isMember && h.isGatedMember()))
	case !isMember, h.DuplicateOf != "", !h.isGatedMember():
		return h.reportWhileOff(offUntilNovaAnswers(h.NodeName(), isMember))
	case node.Unclean, h.wasJustFenced(), h.hasJustTriedPowerOn(), !h.isOurTurn():
		return Step{}
	case !h.Fresh:
		return Step{Query: QueryCluster}
	case h.needsFreshVetoes():
		return Step{Query: QueryVetoes}
	}
	next := h.Record
	next.PoweredOnIn, next.Updated = h.Gen, h.Now
	return Step{Next: next, Action: PowerOnEarly, Warn: true,
		Log: "the host was fenced at a cold start, and Nova may be waiting for it: powering it on; its gate stays closed"}
}

// report returns a step that changes nothing but the status.
func (h *State) report(cause blocker) Step {
	next := h.Record
	next.Status, next.Updated = record.Join(cause), h.Now
	return Step{Next: next, Turn: cause}
}

// reportWhileOff is report, except that the loss of Nova ends no page.
func (h *State) reportWhileOff(cause blocker) Step {
	if h.Status.Pages() && !cause.NeedsOperator() {
		return Step{}
	}
	return h.report(cause)
}
