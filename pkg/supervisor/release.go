package supervisor

import (
	"cmp"
	"context"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file decides when the nova-compute of an evacuated host may start. A start executes every message in the host's
// RPC queue, even outdated ones, and destroys the guests and disks of all evacuations from the host that Nova has not
// failed. A supervisor allows it in one of two ways, under the same conditions: it powers the host on, or it releases the
// gate of a host that is on already.

// planPowerOn powers on an evacuated host, if the operator's policy allows that.
func (h *hostState) planPowerOn() step {
	switch {
	case h.admitRequested(): // the operator overrules the policy
	case h.ShutDown:
		return h.wait(wasShutDown(h.Record))
	case h.options.KeepOff:
		return h.wait(manualPowerOn(h.Host, h.NodeName()))
	case h.view.Maintenance:
		return h.waitQuietly(powerInMaintenance())
	case h.IsColdStart() && h.leftAlone != "":
		return h.wait(notPoweredOn(h.Record, h.leftAlone))
	}
	if wait, blocked := h.awaitQueuedRebuilds(); blocked {
		return wait
	}
	if h.now.Sub(h.powerOnTried) < powerOnRetryInterval {
		return step{}
	}
	if wait, blocked := h.awaitSafeStart(); blocked {
		return wait
	}
	next := h.WithOwner(h.options.Owner, h.now)
	if h.InstancesWait() {
		next.PoweredOnIn = h.Gen
	}
	return step{next: next, do: powerOn}
}

// awaitsRelease reports whether the host's gate may be waiting for a supervisor. The conditions of a start are checked
// as late as possible: when the gate reports that it holds. Without a cluster node it cannot report.
func (h *hostState) awaitsRelease() bool {
	switch {
	case !h.Unreleased, h.computeProven:
		return false
	case h.options.Power == nil, !h.isNode():
		return true
	case h.duplicateOf != "": // only the other record tracks the host's power and heartbeats
		return h.resultOf(queryGate).ok
	case h.Power == record.PowerOff:
		return false
	case h.resultOf(queryGate).ok:
		return true
	case h.computeAlive, !h.unreachableSince.IsZero():
		return false
	}
	// A gate does not report if it has opened before in this boot, and may be unable to.
	return h.admitRequested() || h.view.Nodes[h.NodeName()].Live() && h.resultOf(queryComputeOverdue).ok
}

// planRelease opens the gate of an evacuated host that nova-evac has not powered on. No policy applies: somebody wants
// the host on.
func (h *hostState) planRelease() step {
	if wait, blocked := h.awaitQueuedRebuilds(); blocked {
		return wait
	}
	if wait, blocked := h.awaitSafeStart(); blocked {
		return wait
	}
	return step{next: h.WithOwner(h.options.Owner, h.now), do: releaseGate}
}

// awaitQueuedRebuilds blocks a start while the host's queue may hold a rebuild of an instance that has yet to move. An
// operator's admit waits only while that instance is being rebuilt elsewhere.
func (h *hostState) awaitQueuedRebuilds() (wait step, blocked bool) {
	switch {
	case !h.admitRequested():
		cause := h.resultOf(queryQueuedRebuilds).blocker
		if cause.IsZero() {
			return step{}, false
		}
		return h.waitQuietly(cause), true
	case h.resultOf(queryRetriedRebuilds).blocker.IsZero():
		return step{}, false
	case h.requiresPurge():
		return step{}, true // another status would undo the operator's confirmation of the purge
	}
	return h.wait(h.resultOf(queryRetriedRebuilds).blocker), true
}

// awaitSafeStart checks the remaining conditions of a start, once it is this supervisor's turn, with a fresh view.
func (h *hostState) awaitSafeStart() (wait step, blocked bool) {
	switch {
	case !h.resultOf(queryTurn).ok:
		return step{}, true
	case !h.fresh:
		return step{query: queryCluster}, true
	case h.Phase == record.Returning && h.Power == record.PowerOff: // an operator admits a host that was never evacuated
		if outbound := h.resultOf(queryOutboundEvacuations).blocker; !outbound.IsZero() {
			return h.wait(outbound), true
		}
	case h.resultOf(queryForeignEvacuations).ok:
		return h.reopenForOthers(), true
	case h.resultOf(queryLateArrivals).ok:
		return step{next: h.Reopened(h.now), warn: true,
			log: "instances have arrived on the host since it was evacuated: they are evacuated, too"}, true
	}
	switch {
	case !h.inboundMigration().IsZero():
		return h.wait(h.inboundMigration()), true
	case !h.mayHaveQueuedRPCs() || h.resultOf(queryQueuedRPCs).blocker.IsZero():
		return step{}, false
	case h.deletionIsDue():
		return step{next: h.WithOwner(h.options.Owner, h.now), do: deleteQueues}, true
	}
	return withoutRequest(h.wait(h.resultOf(queryQueuedRPCs).blocker)), true
}

// deletionIsDue reports whether this supervisor can try to delete the host's queue, and has not just done so.
func (h *hostState) deletionIsDue() bool {
	return h.options.Broker != nil && h.options.Power != nil && h.isNode() &&
		h.now.Sub(h.deletionTried) >= deletionRetryInterval
}

// mayHaveQueuedRPCs reports whether a user's RPC message may be queued for the host. The queue counts as empty if it was
// deleted or purged under the last claim, or if an operator admits the host after the record required a purge.
func (h *hostState) mayHaveQueuedRPCs() bool {
	return !h.QueuePurged() && !(h.admitRequested() && h.requiresPurge())
}

// requiresPurge reports whether the record instructs an operator to purge the host's RPC queue. The record keeps that
// status until nova-compute may start, whatever else blocks the host.
func (h *hostState) requiresPurge() bool {
	stopped := h.Power == record.PowerOff || h.Unreleased
	return stopped && h.Status.Reason == record.ReasonQueuedRPC && !h.QueuePurged()
}

// isQueueHarmless reports whether the queue of a host that was just evacuated is known to hold nothing that blocks a start.
// It lets a command in a shell release the host, since no supervisor may follow it. Otherwise admit has to.
func (e *evacuator) isQueueHarmless(host string) bool {
	services, err := e.s.Nova.Services(e.ctx)
	if err != nil {
		return false
	}
	cloud, r := e.s.cloud(services), e.current()
	cause, _, err := e.s.queuedRebuild(e.ctx, host, cloud)
	if err == nil && cause.IsZero() && !e.purged {
		cause, err = e.s.queuedRPC(e.ctx, r, cloud.Of(r).Service, new(nova.Migration))
	}
	return err == nil && cause.IsZero()
}

// gateWaits runs queryGate.
func (s *Supervisor) gateWaits(ctx context.Context, r record.Record) (bool, error) {
	gate, err := s.Power.Gate(ctx, r.NodeName())
	return gateKeeps(r, gate), err
}

// powerOn powers the claimed host on and releases the claim. host is its name in Nova. It is idempotent: if this
// supervisor dies, another one repeats it.
func (c *claim) powerOn(host string) {
	node, again := c.node(), c.stored().Power != record.PowerOff
	noteDeletion := func(*record.Record) {}
	if !again {
		noteDeletion = c.deleteStaleQueues(host)
	}
	err := cmp.Or(context.Cause(c.ctx), c.s.CheckQuorum())
	if err == nil {
		why := "its instances have moved"
		if c.stored().IsColdStart() {
			why = "it was fenced at a cold start"
		}
		c.log.Info(why + ": powering the host on")
		err = c.s.Power.On(c.ctx, node)
	}
	message := wasPoweredOn(node)
	if err != nil {
		c.log.Warnf("power the host on: %v", err)
		message = powerOnError(node, err)
	}
	// If the host's fencing level includes the hook, the hook has already recorded that the host is on.
	c.release(sameGeneration, func(r *record.Record) {
		noteDeletion(r)
		if err == nil {
			*r, _ = r.WithPowerSeen(record.PowerOn, c.s.Now())
		}
		if err == nil && !again { // planPowerOn has checked the conditions of a start
			markReleased(r)
		}
		if !again && (r.Skipped == 0 || err != nil) {
			r.Status = record.Join(message, instancesWait(*r))
		}
	})
}

// releaseGate lets the nova-compute of the claimed host start, and releases the claim. host is its name in Nova.
func (c *claim) releaseGate(host string) {
	noteDeletion := c.deleteStaleQueues(host)
	released := c.release(sameGeneration, func(r *record.Record) {
		noteDeletion(r)
		markReleased(r)
		if r.Status.Reason == record.ReasonQueuedRPC {
			r.Status = record.Join(notStarted(host), instancesWait(*r))
		}
	})
	if released {
		c.log.Info("its nova-compute may start: a gate on the host opens now")
	}
}

// markReleased opens the gate in a record. It keeps an operator's confirmation of a purge, which the next status would
// erase.
func markReleased(r *record.Record) {
	r.Unreleased = false
	if r.Status.Reason == record.ReasonQueuedRPC && r.Request == record.RequestAdmit {
		r.PurgedUnder = r.Claim
	}
}
