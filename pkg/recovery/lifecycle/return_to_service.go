package lifecycle

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// This file decides when a host that is on returns to service.

const (
	// ComputeStartTime is how long nova-compute may send no heartbeat after its host has joined the cluster before
	// forced_down is cleared for it. One that starts with its host is seen alive well within that time.
	ComputeStartTime = 2 * time.Minute
	// forceUpRetry is the interval between attempts to clear forced_down early. Since Xena, Nova refuses them until
	// nova-compute has started.
	forceUpRetry = 10 * time.Minute
)

// planReturn returns the host to service if it is powered on and nothing blocks it. A host that was powered on before
// forced_down was set never went out of service: its evacuation deletes the record, so planReturn does not see it.
func (h *State) planReturn() Step {
	name := h.Match.Service.Host
	switch {
	case h.Match.Service.Partial:
		return h.waitQuietly(cellDown(name).Transient())
	case h.holdsGuestsBack():
		return h.planGuestsWait()
	case h.awaitsMount():
		return h.wait(h.missingMount())
	case h.awaitsOwnCompute():
		return h.wait(awaitsCompute(h.Record, name))
	case !h.admitRequested() && h.isNode() && !h.isLive():
		return h.waitQuietly(notMember(h.NodeName(), h.View.Nodes[h.NodeName()].Remote))
	case h.admitRequested() && !h.outboundEvacuation().IsZero():
		// The start of its nova-compute destroys their guests.
		return h.wait(h.outboundEvacuation())
	case !h.ComputeAlive && h.admitRequested() && h.Power == record.PowerOff && h.isSilentAfterAdmit():
		return withoutRequest(h.waitQuietly(NotStarted(name)))
	case h.mayAwaitForceUp() && h.isComputeOverdue() && h.Now.Sub(h.Tried.ForceUp) >= forceUpRetry:
		return h.planForceUp()
	case !h.ComputeAlive:
		return h.waitQuietly(NotStarted(name))
	case h.Failed > 0 && !h.Match.Service.ForcedDown: // the host is in service, with instances that are off
		return h.planRestart()
	case len(h.openEvacuations()) > 0:
		return h.planComputeRestart()
	case h.awaitsInboundEvacuation():
		return h.waitQuietly(h.inboundEvacuation())
	case h.Tried.PowerOn.Before(h.FencedAt) && !h.inboundMigration().IsZero(): // otherwise planPowerOn has waited for that
		return h.wait(h.inboundMigration())
	case h.admitRequested(): // the operator overrules what follows
		return h.returnStep()
	case h.AwaitedAttribute != "" && h.Match.Service.OutOfService():
		return h.waitQuietly(awaitsHealth(h.Host, h.AwaitedAttribute))
	case h.Settings.ManualReturn:
		return h.waitQuietly(manualAdmit(h.Host))
	case !h.flapping().IsZero():
		return h.waitQuietly(h.flapping())
	case h.healthyDelayPending():
		return h.waitQuietly(healthyDelayPending(h.Host, h.Settings.HealthyDelay))
	}
	return h.returnStep()
}

// awaitsMount reports whether the host has booted, and its gate holds nova-compute only for a mount.
func (h *State) awaitsMount() bool {
	hasBooted := h.Power != record.PowerOff && h.isLive()
	return hasBooted && !h.ComputeAlive && !h.missingMount().IsZero()
}

// awaitsOwnCompute reports whether a host that has kept its instances waits for nothing but its nova-compute.
func (h *State) awaitsOwnCompute() bool {
	return (h.IsColdStart() || h.IsReboot()) && !h.admitRequested() && !h.ComputeAlive && !h.mayAwaitForceUp()
}

// awaitsInboundEvacuation reports whether another host's evacuation targets the host. An operator's admit overrules one
// that nobody is carrying on. The wait keeps a host forced down, so it would only delay the guests of one that has
// rebooted without a fencing.
func (h *State) awaitsInboundEvacuation() bool {
	if h.IsReboot() && !h.Match.Service.ForcedDown {
		return false
	}
	inProgress := h.resultOf(QueryInboundEvacuations).OK
	return !h.inboundEvacuation().IsZero() && (inProgress || !h.admitRequested())
}

// mayAwaitForceUp reports whether the host's nova-compute may be waiting for forced_down to be cleared, as it does
// behind TripleO's check-run-nova-compute. The host must be disabled, so that the scheduler ignores it until
// ReturnToService enables it.
func (h *State) mayAwaitForceUp() bool {
	booted := h.Power != record.PowerOff && h.UnreachableSince.IsZero() && h.isLive()
	// Once the host is in service, only a late request of ours brings the marker back. Any other reason is an operator's.
	ours := h.Failed == 0 || h.Match.Service.DisabledByUs()
	return booted && !h.ComputeAlive && ours && h.Match.Service.ForcedDown && !h.Match.Service.Enabled
}

// planForceUp clears forced_down before nova-compute runs. That may start nova-compute, so like planPowerOn it waits
// for whatever a start would harm. It also waits for evacuations to the host, which count as ended only while the host
// is forced down.
func (h *State) planForceUp() Step {
	switch {
	case !h.outboundEvacuation().IsZero():
		return h.wait(h.outboundEvacuation())
	case h.awaitsInboundEvacuation():
		return h.wait(h.inboundEvacuation())
	}
	if wait, blocked := h.awaitStart(seemsStopped); blocked {
		return wait
	}
	s := h.claimFor(ClearForcedDown)
	s.Next.Updated = h.Updated // an attempt is no progress, and must not restart the timeout of the status
	s.Log = "the host is on, but its nova-compute sends no heartbeats: " +
		"clearing forced_down, which it may be waiting for; the host stays disabled"
	return s
}

// planRestart handles a host that is in service with instances that were down. It repeats the return to service if that
// would start one of them or delete the record.
func (h *State) planRestart() Step {
	off := h.resultOf(QueryDownInstances)
	veto := h.vetoes().Against(permit.StartGuests).If(h.StartsAllGuests())
	switch {
	case off.Count == 0, off.OK && veto == permit.None, h.admitRequested():
		return h.returnStep()
	case off.OK:
		off.Blocker = h.withWindow(guestsWait(h.Record, veto, false), veto)
	case off.Blocker.IsZero():
		return Step{}
	}
	s := h.wait(off.Blocker)
	s.Next.Failed = off.Count
	return s
}

// returnStep returns the step that returns an unblocked host to service, once it is this supervisor's turn and the
// cluster view is fresh.
func (h *State) returnStep() Step {
	switch {
	case !h.isOurTurn():
		return Step{}
	case !h.Fresh:
		return Step{Query: QueryCluster}
	}
	next := h.returned(h.Self)
	if h.Failed > 0 && h.StartsAllGuests() && !h.admitRequested() { // a retry must not interrupt the page
		next.Status = h.Status
	}
	return Step{Next: next, Action: ReturnToService}
}

// returned returns the record of a host whose nova-compute is alive. Once that is proven, the gate has nothing left to
// prevent, and must not delay a restart.
func (h *State) returned(owner string) record.Record {
	next := h.Returned(owner, h.Now)
	next.Unreleased = h.Unreleased && !h.ComputeProven
	return next
}

// openEvacuations returns the instances whose evacuations from the host are not completed in Nova. When the host's
// nova-compute starts, it destroys their guests there, even that of an instance that has since moved back.
func (h *State) openEvacuations() (instances []string) {
	for _, m := range h.evacuations() {
		if m.Source == h.Match.Service.Host && m.AwaitsSource() {
			instances = append(instances, m.Instance)
		}
	}
	return instances
}

// restartRequest returns the blocker of a host that has open evacuations, with the reason why they are open.
func (h *State) restartRequest() blocker {
	host, all := h.Match.Service.Host, h.evacuations()
	passedOver := func(open nova.Migration) bool {
		return open.Source == host && open.AwaitsSource() && slices.ContainsFunc(all, func(m nova.Migration) bool {
			return m.Instance == open.Instance && m.Source == host && m.ID > open.ID && m.Status == nova.StatusCompleted
		})
	}
	if h.Power != record.ComputeRunning && slices.ContainsFunc(all, passedOver) {
		return evacuationsRepeated(host, h.openEvacuations())
	}
	return evacuationsOpen(host, h.Power, h.openEvacuations())
}
