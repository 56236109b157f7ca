package supervisor

import (
	"cmp"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file decides the next step for a host, from its fencing until its return to service: the evacuation is held or
// starts, the host is powered on, and it returns to service. decide does no I/O and changes nothing. It returns one
// step or one query. The caller carries out the step, or runs the query and calls decide again. Its input and output
// types are in host_state.go, and the conditions for starting its nova-compute in release.go.

const (
	// powerOnRetryInterval is the interval between attempts to power a host on.
	powerOnRetryInterval = 30 * time.Second
	// powerOnTimeout is how long a host that is recorded as powered on may be unreachable before it is powered on once
	// more. When Pacemaker reboots a host, it ignores a fence device's failure to power the host on and proceeds to the
	// hook, which records the host as on (seen on 2.1.5).
	powerOnTimeout = 5 * time.Minute
	// migrationTimeout is how long a live migration to a dead host can last. Nova ends it after rpc_response_timeout,
	// which is a minute by default.
	migrationTimeout = 5 * time.Minute
	// skippedRecheckInterval is the interval at which the skipped instances of a powered-off host are checked again.
	// Capacity may have been freed, or a user may have changed their state.
	skippedRecheckInterval = 10 * time.Minute
	// computeStartTime is how long nova-compute may send no heartbeat after its host has joined the cluster before
	// forced_down is cleared for it. One that starts with its host is seen alive well within that time.
	computeStartTime = 2 * time.Minute
	// forceUpRetry is the interval between attempts to clear forced_down early. Since Xena, Nova refuses them until
	// nova-compute has started.
	forceUpRetry = 10 * time.Minute
)

// decide returns the next step for a host, or a step with only the query whose result is needed first.
func decide(h hostState) step {
	if s := h.decide(); h.pendingQuery == "" {
		return s
	}
	return step{query: h.pendingQuery}
}

func (h *hostState) decide() step {
	evacuated := h.Phase == record.Evacuated || h.admitRequested() || h.IsColdStart()
	off := evacuated && h.Power == record.PowerOff && !h.computeAlive
	switch {
	case h.claimed, h.owner.state == busy:
		return step{}
	case h.owner.state == orphaned:
		gone := "the evacuation is held, and its owner is gone: "
		return step{next: h.Disowned(h.now), log: gone + h.owner.why}
	case h.Request == record.RequestForget && (!h.Unfinished() || h.Hold == record.HeldByName && !h.mayHaveRequestsInFlight()):
		return h.planForget()
	case h.Unfinished() && h.Hold == record.HeldByName:
		return h.holdOrRelease(record.HeldByName, h.resultOf(queryNameConflict).blocker)
	case h.Unfinished() && h.Hold == record.HeldByGuard && h.Request == "" && h.computeAlive && h.Gen == 1:
		return h.planReturn() // the host is up with its instances; no evacuation was ever requested
	case h.Unfinished() && h.Hold == record.HeldByGuard && h.Request == "":
		return h.planHeld()
	case h.Unfinished():
		return h.planEvacuation()
	case h.match.State != hostname.Unique:
		return withoutRequest(h.wait(notListed(h.Host)))
	case h.awaitsRelease(): // each of the host's records holds its gate
		return h.planRelease()
	case h.duplicateOf != "":
		return h.wait(sameHost(h.Host, h.duplicateOf))
	case h.Hold == record.HeldByOperator && h.Request == "" && !h.computeAlive: // somebody works on the machine
		return step{}
	case off && !h.admitRequested() && !h.IsColdStart() && h.recheckIsDue() && h.resultOf(queryMovableInstances).ok:
		return step{next: h.Reopened(h.now)}
	case off && h.options.Power != nil && h.isNode():
		return h.planPowerOn()
	case h.mayFenceForNoBoot() && h.resultOf(queryBootOverdue).ok:
		return h.planNoBoot()
	case h.powerOnFailed() && !h.fresh:
		return step{query: queryCluster}
	case h.powerOnFailed() && h.resultOf(queryForeignEvacuations).ok:
		return h.reopenForOthers()
	case h.powerOnFailed():
		return step{next: h.WithOwner(h.options.Owner, h.now), do: powerOn,
			log: "the host is recorded as on, but is unreachable: powering it on again"}
	case h.mayFenceForNoBoot():
		return h.wait(awaitsBoot(h.Record))
	}
	return h.planReturn()
}

// recheckIsDue reports whether the instances that remain on a host that is off have to be checked again. Each failed
// attempt to power it on, or to delete its queue, updates the record.
func (h *hostState) recheckIsDue() bool {
	idle := h.now.Sub(h.Updated)
	if h.Status.Reason == record.ReasonPowerOn || h.Status.Reason == record.ReasonQueuedRPC {
		idle = h.now.Sub(h.fenced)
	}
	return min(idle, h.now.Sub(h.movableCheckedAt)) >= skippedRecheckInterval
}

// planEvacuation claims the host for its evacuation. If no owner has polled Nova yet, the action is begin, which
// consults the guard first.
func (h *hostState) planEvacuation() step {
	s := step{do: resume, log: fmt.Sprintf("%s evacuates the host (fencing no. %d)", h.options.Owner, h.Gen)}
	if h.Owner != "" {
		s.log += fmt.Sprintf(", and takes over from %s: %s", h.Owner, h.owner.why)
	}
	if (h.Phase == record.Fenced || h.Total == 0) && h.Hold != record.Resumed && h.Request == "" {
		s.do = begin
	}
	s.next = h.Claimed(h.options.Owner, h.owner.unconfirmed, h.now)
	return s
}

// reopenForOthers reopens the record of a host from which Nova shows evacuations that no owner follows: a third party
// requested them, or Nova's database was restored. Starting the host's nova-compute would destroy those instances.
func (h *hostState) reopenForOthers() step {
	return step{next: h.Reopened(h.now), follows: h.resultOf(queryForeignEvacuations).newestID, warn: true,
		log: "another client is evacuating instances that remained on the host: nova-evac follows them before it powers the host on"}
}

// inboundMigration returns a blocker while Nova may still finish a migration to the host that the host's death
// interrupted. Nova then has the instance on this host, and its guest is gone.
func (h *hostState) inboundMigration() blocker {
	if h.now.Sub(h.fenced) > migrationTimeout {
		return blocker{}
	}
	return h.resultOf(queryInboundMigrations).blocker
}

// powerOnFailed reports whether the host is recorded as powered on but has long been unreachable, either since before
// that was recorded or while an operator requests admit. Each supervisor powers such a host on once. Any other
// unreachable host is not touched, because somebody may be working on the machine.
func (h *hostState) powerOnFailed() bool {
	return h.longUnreachable() && (h.unreachableSince.Before(h.Updated) || h.admitRequested()) && !h.view.Maintenance &&
		(!h.options.KeepOff && !h.ShutDown && !h.IsColdStart() || h.admitRequested()) && h.now.Sub(h.Updated) >= powerOnTimeout && h.retried != fencingOf(h.Record)
}

// longUnreachable reports whether the host is recorded as powered on, but has been unreachable for powerOnTimeout.
func (h *hostState) longUnreachable() bool {
	return h.Power == record.PowerOn && !h.computeAlive && !h.unreachableSince.IsZero() && h.now.Sub(h.unreachableSince) >= powerOnTimeout
}

// planReturn returns the host to service if it is powered on and nothing blocks it. A host that was powered on before
// forced_down was set never went out of service: its evacuation deletes the record, so planReturn does not see it.
func (h *hostState) planReturn() step {
	name := h.match.Service.Host
	switch {
	case h.match.Service.Partial:
		return h.waitQuietly(cellDown(name))
	case (h.IsColdStart() || h.IsReboot()) && !h.admitRequested() && !h.computeAlive && !h.mayAwaitForceUp():
		return h.wait(awaitsCompute(name))
	case !h.admitRequested() && h.isNode() && !h.view.Nodes[h.NodeName()].Live():
		return h.waitQuietly(notMember(h.NodeName()))
	case h.admitRequested() && !h.resultOf(queryOutboundEvacuations).blocker.IsZero(): // the start of its nova-compute destroys their guests
		return h.wait(h.resultOf(queryOutboundEvacuations).blocker)
	case !h.computeAlive && h.admitRequested() && h.Power == record.PowerOff && h.resultOf(queryComputeSilent).ok:
		return withoutRequest(h.waitQuietly(notStarted(name)))
	case h.mayAwaitForceUp() && h.resultOf(queryComputeOverdue).ok && h.now.Sub(h.forcedUp) >= forceUpRetry:
		return h.planForceUp()
	case !h.computeAlive:
		return h.waitQuietly(notStarted(name))
	case h.Failed > 0 && !h.match.Service.ForcedDown: // the host is in service, with instances that are off
		return h.planRestart()
	case len(h.openEvacuations()) > 0:
		return withoutRequest(h.waitQuietly(h.restartRequest()))
	case !h.resultOf(queryInboundEvacuations).blocker.IsZero() && (h.resultOf(queryInboundEvacuations).ok || !h.admitRequested()):
		return h.waitQuietly(h.resultOf(queryInboundEvacuations).blocker)
	case h.powerOnTried.Before(h.fenced) && !h.inboundMigration().IsZero(): // otherwise planPowerOn has waited for that
		return h.wait(h.inboundMigration())
	case h.admitRequested(): // the operator overrules what follows
		return h.returnStep()
	case h.options.ManualReturn:
		return h.waitQuietly(manualAdmit(h.Host))
	case !h.flapping().IsZero():
		return h.waitQuietly(h.flapping())
	case h.resultOf(queryHealthyDelay).ok:
		return h.waitQuietly(healthyDelayPending(h.Host, h.options.HealthyDelay))
	}
	return h.returnStep()
}

// mayAwaitForceUp reports whether the host's nova-compute may be waiting for forced_down to be cleared, as it does
// behind TripleO's check-run-nova-compute. The host must be disabled, so that the scheduler ignores it until
// returnToService enables it.
func (h *hostState) mayAwaitForceUp() bool {
	booted := h.Power != record.PowerOff && h.unreachableSince.IsZero() && h.view.Nodes[h.NodeName()].Live()
	// Once the host is in service, only a late request of ours brings the marker back. Any other reason is an operator's.
	ours := h.Failed == 0 || h.match.Service.DisabledByUs()
	return booted && !h.computeAlive && ours && h.match.Service.ForcedDown && !h.match.Service.Enabled
}

// planForceUp clears forced_down before nova-compute runs. That may start nova-compute, so like planPowerOn it waits
// for whatever a start would harm. It also waits for evacuations to the host, which count as ended only while the host
// is forced down.
func (h *hostState) planForceUp() step {
	purged := h.QueuePurged() || h.admitRequested() && h.Status.Reason == record.ReasonQueuedRPC
	switch {
	case !h.resultOf(queryOutboundEvacuations).blocker.IsZero():
		return h.wait(h.resultOf(queryOutboundEvacuations).blocker)
	case !h.admitRequested() && !h.resultOf(queryQueuedRebuilds).blocker.IsZero():
		return h.wait(h.resultOf(queryQueuedRebuilds).blocker)
	case !h.resultOf(queryInboundEvacuations).blocker.IsZero() && (h.resultOf(queryInboundEvacuations).ok || !h.admitRequested()):
		return h.wait(h.resultOf(queryInboundEvacuations).blocker)
	case !h.inboundMigration().IsZero():
		return h.wait(h.inboundMigration())
	case !purged && !h.resultOf(queryQueuedRPCs).blocker.IsZero():
		return withoutRequest(h.wait(h.resultOf(queryQueuedRPCs).blocker))
	case !h.resultOf(queryTurn).ok:
		return step{}
	case !h.fresh:
		return step{query: queryCluster}
	}
	return step{next: h.WithOwner(h.options.Owner, h.now), do: clearForcedDown,
		log: "the host is on, but its nova-compute sends no heartbeats: clearing forced_down, which it may be waiting for; the host stays disabled"}
}

// planRestart handles a host that is in service with instances that were down. It repeats the return to service if that
// would start one of them or delete the record.
func (h *hostState) planRestart() step {
	off := h.resultOf(queryDownInstances)
	switch {
	case off.count == 0, off.ok, h.admitRequested():
		return h.returnStep()
	case off.blocker.IsZero():
		return step{}
	}
	s := h.wait(off.blocker)
	s.next.Failed = off.count
	return s
}

// returnStep returns the step that returns an unblocked host to service, once it is this supervisor's turn and the
// cluster view is fresh.
func (h *hostState) returnStep() step {
	switch {
	case !h.resultOf(queryTurn).ok:
		return step{}
	case !h.fresh:
		return step{query: queryCluster}
	}
	return step{next: h.returned(h.options.Owner), do: returnToService}
}

// returned returns the record of a host whose nova-compute is alive. Once that is proven, the gate has nothing left to
// prevent, and must not delay a restart.
func (h *hostState) returned(owner string) record.Record {
	next := h.Returned(owner, h.now)
	next.Unreleased = h.Unreleased && !h.computeProven
	return next
}

// planForget deletes the record of a host that is not being evacuated. During an evacuation, the owner does that.
func (h *hostState) planForget() step {
	if !h.resultOf(queryTurn).ok {
		return step{}
	}
	return step{next: h.WithOwner(h.options.Owner, h.now), do: forget}
}

// mayHaveRequestsInFlight reports whether a record that is held for its name has unconfirmed requests that an owner can
// wait for, once no other record of the host precedes it. Deleting the record would lose the only trace of them.
func (h *hostState) mayHaveRequestsInFlight() bool {
	if !h.Unconfirmed {
		return false
	}
	conflict := h.resultOf(queryNameConflict).blocker
	return conflict.IsZero() || conflict.Reason == record.ReasonDuplicateRecord
}

// admitRequested reports whether an operator has requested the host's return to service.
func (h *hostState) admitRequested() bool { return h.Request == record.RequestAdmit }

func (h *hostState) isNode() bool {
	_, known := h.view.Nodes[h.NodeName()]
	return known
}

// openEvacuations returns the instances whose evacuations from the host are not completed in Nova. When the host's
// nova-compute starts, it destroys their guests there, even that of an instance that has since moved back.
func (h *hostState) openEvacuations() (instances []string) {
	for _, m := range h.resultOf(queryEvacuations).evacuations {
		if m.Source == h.match.Service.Host && m.AwaitsSource() {
			instances = append(instances, m.Instance)
		}
	}
	return instances
}

// holdOrRelease holds the evacuation for cause, or releases the hold if cause is zero.
func (h *hostState) holdOrRelease(by record.Hold, cause blocker) step {
	if !cause.IsZero() {
		return step{next: held(h.Record, by, cause, h.now), turn: cause}
	}
	s := step{turn: by, log: "the evacuation is no longer held"}
	if by == record.HeldByName {
		s.log = "the host's name is resolved: the evacuation is no longer held"
	}
	if by = ""; h.Power != record.PowerOff { // its instances may run there
		by = record.HeldBySource
	}
	s.next = h.Held(by, record.AwaitingOwner, h.now)
	if h.Request == record.RequestForget { // the next owner carries it out
		s.next.Request = h.Request
	}
	return s
}

// held returns r with the given hold, and with cause as its status.
func held(r record.Record, by record.Hold, cause blocker, now time.Time) record.Record {
	if by == record.HeldByGuard {
		cause = resumable(cause, r.Host)
	}
	return r.Held(by, record.Join(cause), now)
}

// waitQuietly is like wait, but keeps a status that explains why instances were skipped. That status is more useful
// while the host is off or booting.
func (h *hostState) waitQuietly(cause blocker) step {
	if h.Status.Reason == record.ReasonInstancesSkipped && h.Skipped > 0 && !h.computeAlive && !h.longUnreachable() && h.Request == "" {
		return step{}
	}
	return h.wait(cause)
}

// wait returns a step that sets the record's status to cause. If the host's nova-compute is alive, the step also moves
// the record to the phase returning.
func (h *hostState) wait(cause blocker) step {
	next, wait := h.Record, record.Join(cause, h.instancesDown())
	switch {
	case h.computeAlive:
		next = h.returned("")
	case h.requiresPurge() && wait.Reason != record.ReasonQueuedRPC && h.Owner == "" && h.Request == "":
		return step{}
	}
	next.Status, next.Owner, next.Updated = wait, "", h.now
	return step{next: next, turn: cause}
}

// instancesDown returns the message about the instances that wait for the host, so that no other status hides them.
func (h *hostState) instancesDown() blocker {
	if h.computeAlive || !h.InstancesWait() {
		return blocker{}
	}
	down := instancesWait(h.Record)
	if h.Request == "" && h.match.State == hostname.Unique && h.duplicateOf == "" {
		down = cmp.Or(h.resultOf(queryStranded).blocker, down)
	}
	// Each attempt to power the host on updates the record, and so restarts the timeout of its status.
	stalled := h.now.Sub(h.Updated) >= powerOnTimeout || h.Status.Urgency == record.ActionRequired && !h.Status.IsZero()
	if stalled && h.longUnreachable() && h.now.Sub(h.fenced) >= evacuate.BootTimeout && !down.NeedsOperator() {
		return down.Requiring("Check the console of " + h.Host + ", which does not respond.")
	}
	return down
}

// withoutRequest removes the operator request from a step's record, for a blocker that only the operator can remove.
// The operator's command then prints the record's status and exits.
func withoutRequest(s step) step {
	s.next.Request = ""
	return s
}
