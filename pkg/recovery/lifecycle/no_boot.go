package lifecycle

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file handles a host that was powered on for instances whose evacuation failed, and that does not boot. It is
// fenced again, once. Only that proves that it is off, so that the instances can be retried.

// NoBootRetryInterval is the interval between attempts to fence such a host.
const NoBootRetryInterval = 5 * time.Minute

// showsNoLife reports whether nova-evac has powered the host on for its instances, and nothing shows that it is on.
func (h *State) showsNoLife() bool {
	return h.InstancesWait() && h.PoweredOnIn == h.Gen && h.isUnheardAfterPowerOn() && !h.isHeardByCluster()
}

// isHeardByCluster is isLive without the attempts to connect, during which Pacemaker shows a remote node as online too.
// They must not restart the boot time.
func (h *State) isHeardByCluster() bool {
	return h.isLive() && (!h.View.Nodes[h.NodeName()].Remote || h.isConnected())
}

// IsSilentAfterPowerOn reports whether the host is recorded as powered on, and neither the probes, the cluster nor Nova
// hear from it.
func (h *State) IsSilentAfterPowerOn() bool { return h.isUnheardAfterPowerOn() && !h.isLive() }

// isUnheardAfterPowerOn is IsSilentAfterPowerOn without the cluster. Nova must hear other hosts, or its silence about
// this one means nothing.
func (h *State) isUnheardAfterPowerOn() bool {
	heard := func(s nova.Service) bool { return s.Up && !s.ForcedDown && s.Host != h.Match.Service.Host }
	// At a cold start the hook rarely reaches Nova.
	down := h.Match.Service.ForcedDown || h.IsColdStart() && !h.Match.Service.Up
	return h.Power == record.PowerOn && !h.UnreachableSince.IsZero() &&
		h.ComputeSilent && down && slices.ContainsFunc(h.Services, heard)
}

// mayFenceForNoBoot reports whether the host is to be fenced again once its boot time is over. Somebody may be working on
// the machine, so each way in which an operator can say so prevents it.
func (h *State) mayFenceForNoBoot() bool {
	hasTimeout := !h.IsColdStart() || h.Settings.AbsenceTimeout > 0
	return h.HasPower && h.showsNoLife() && hasTimeout && !h.FailedToBoot() && h.Request == "" &&
		h.vetoes().Allow(h.fencingAction()) && h.stranded().Movable > 0
}

// BootTimeout returns how long the host may show no sign of life before it is fenced again, if it is.
func (h *State) BootTimeout() time.Duration {
	if h.IsColdStart() {
		return max(timing.MaxBoot, h.Settings.AbsenceTimeout)
	}
	return timing.MaxBoot
}

// planNoBoot fences a host whose boot time is over.
func (h *State) planNoBoot() Step {
	switch {
	case h.NoBoot == h.Gen && h.Now.Sub(h.Updated) < NoBootRetryInterval, !h.isOurTurn():
		return Step{}
	case !h.Fresh:
		return Step{Query: QueryCluster}
	case h.needsFreshVetoes():
		return Step{Query: QueryVetoes}
	case !h.noBootBlocker().IsZero():
		s := h.wait(h.noBootBlocker())
		s.Turn = nil // it is our turn already
		return s
	}
	next := h.WithOwner(h.Self, h.Now)
	next.NoBoot, next.Status = h.Gen, record.Join(fencingForNoBoot(h.NodeName()), h.stranded().Message)
	return Step{Next: next, Action: FenceAgain, Warn: true,
		Log: "the host has not booted, and instances wait for it: it is fenced again, so that they can be evacuated"}
}
