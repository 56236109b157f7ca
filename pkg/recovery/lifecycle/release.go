package lifecycle

import (
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file decides when the nova-compute of an evacuated host may start. A start executes every message in the host's
// RPC queue, even outdated ones, and destroys the guests and disks of all evacuations from the host that Nova has not
// failed. A supervisor allows it in one of two ways, under the same conditions: it powers the host on, or it releases the
// gate of a host that is on already.

// migrationTimeout is how long a live migration to a dead host can last. Nova ends it after one RPC timeout.
const migrationTimeout = 5 * timing.RPCResponseTimeout

// awaitsRelease reports whether the host's gate may be waiting for a supervisor. The conditions of a start are checked
// as late as possible: when the gate reports that it holds. Without a cluster node it cannot report.
func (h *State) awaitsRelease() bool {
	switch {
	case !h.Unreleased, h.ComputeProven:
		return false
	case !h.isSwitchable():
		return true
	case h.DuplicateOf != "": // only the other record tracks the host's power and heartbeats
		return h.gateWaits()
	case h.Power == record.PowerOff:
		return false
	case h.gateWaits():
		return true
	case h.ComputeAlive, !h.UnreachableSince.IsZero():
		return false
	}
	// A gate does not report if it has opened before in this boot, and may be unable to.
	return h.admitRequested() || h.isLive() && h.isComputeOverdue()
}

// planRelease opens the gate of an evacuated host that nova-evac has not powered on. No veto applies: somebody wants
// the host on.
func (h *State) planRelease() Step {
	if wait, blocked := h.awaitStart(provenStopped); blocked {
		return wait
	}
	return h.claimFor(ReleaseGate)
}

// awaitQueuedRebuilds blocks a start while the host's queue may hold a rebuild of an instance that has yet to move. An
// operator's admit waits only while that instance is being rebuilt elsewhere. If that takes long, only a purge lets the
// host start sooner.
func (h *State) awaitQueuedRebuilds(proof stopProof) (wait Step, blocked bool) {
	switch {
	case !h.admitRequested():
		cause := h.queuedRebuild()
		if cause.IsZero() {
			return Step{}, false
		}
		return h.waitQuietly(cause), true
	case h.retriedRebuild().IsZero():
		return Step{}, false
	case !h.isRetriedRebuildSlow():
		return h.wait(h.retriedRebuild()), true
	case IsPurgeAttested(h.Record), proof == provenStopped && h.purge() == PurgeComplete:
		return Step{}, false
	case proof == provenStopped && h.purge() == PurgePending:
		return h.wait(purgePending(h.Match.Service.Host)), true
	}
	return withoutRequest(h.wait(retriedRebuildIsQueued(h.Host, h.Match.Service.Host))), true
}

// stopProof is what is known about a host's nova-compute before a step that lets it start.
type stopProof bool

const (
	// provenStopped: the host is off, or its gate holds. The step purges its queue a last time.
	provenStopped stopProof = true
	// seemsStopped: it only sends no heartbeats, or is about to be restarted. So neither may its queue be purged, nor
	// an instance be evacuated.
	seemsStopped stopProof = false
)

// awaitStart has the conditions of every step after which the host's nova-compute may start. Most are checked only once
// it is this supervisor's turn, with a fresh view.
func (h *State) awaitStart(proof stopProof) (wait Step, blocked bool) {
	if wait, blocked := h.awaitProofs(QueryUnprovenDisks); blocked {
		return wait, true
	}
	if wait, blocked := h.awaitQueuedRebuilds(proof); blocked {
		return wait, true
	}
	stopped := proof == provenStopped
	switch {
	case !h.isOurTurn():
		return Step{}, true
	case !h.Fresh && !(stopped && h.awaitsPurge()): // that wait takes minutes, and needs no view
		return Step{Query: QueryCluster}, true
	case h.Phase == record.Returning && h.Power == record.PowerOff: // an operator admits a host that was never evacuated
		if outbound := h.outboundEvacuation(); !outbound.IsZero() {
			return h.wait(outbound), true
		}
	case h.hasForeignEvacuations():
		return h.reopenForOthers(), true
	case stopped && h.hasLateArrivals():
		return h.reopenForArrivals(), true
	}
	if !h.inboundMigration().IsZero() {
		return h.wait(h.inboundMigration()), true
	}
	if wait, blocked := h.awaitEmptyQueue(proof); blocked {
		return wait, true
	}
	return h.awaitProofs(QueryLapsedProofs)
}

// awaitEmptyQueue blocks while a user's request may be queued for the host. If only an operator can purge it, the
// step ends the operator's request, which has to be repeated with the statement that the purge is done.
func (h *State) awaitEmptyQueue(proof stopProof) (wait Step, blocked bool) {
	switch stopped := proof == provenStopped; {
	case stopped && h.awaitsPurge():
		return h.waitQuietly(purgePending(h.Match.Service.Host)), true
	case stopped && h.purge() == PurgeComplete: // nothing is queued
	case h.hasQueuedRPC():
		return withoutRequest(h.wait(h.queuedRPC())), true
	}
	return Step{}, false
}

// Purge is how far a supervisor has got with purging a host's RPC queue.
type Purge int

// The states of a purge.
const (
	// NoPurge: none is needed or possible, or no confirmation is expected any more. The instances' actions decide.
	NoPurge Purge = iota
	// PurgePending: the broker is expected to confirm it soon.
	PurgePending
	// PurgeSettling: the broker has confirmed it while a node is down. QueryQueuedRPCs finds only the requests that may
	// still be in transit, and none once those are old enough.
	PurgeSettling
	// PurgeInterrupted: the broker has been away for less than record.Patience. Its return may spare an operator the purge.
	PurgeInterrupted
	// PurgeComplete: every node of the broker has confirmed it.
	PurgeComplete
)

// awaitsPurge reports whether the supervisor's own purge will soon show that the host's queue is empty.
func (h *State) awaitsPurge() bool {
	if IsPurgeAttested(h.Record) {
		return false
	}
	mayHelp := h.purge() == PurgeSettling || h.purge() == PurgeInterrupted
	return h.purge() == PurgePending || mayHelp && h.hasQueuedRPC()
}

// hasQueuedRPC reports whether a user's RPC message is queued for the host.
func (h *State) hasQueuedRPC() bool { return !IsPurgeAttested(h.Record) && !h.queuedRPC().IsZero() }

// IsPurgeAttested reports whether a host's queue counts as empty by its record alone: it was purged under the last
// claim, or an operator admits or forgets the host after the record required a purge. The commands refuse that without
// the operator's statement.
func IsPurgeAttested(r record.Record) bool {
	isStated := r.PurgeDue && (r.Request == record.RequestAdmit || r.Request == record.RequestForget)
	return r.QueuePurged() || isStated
}

// requiresPurge reports whether an operator has yet to purge the RPC queue of a host whose nova-compute cannot start.
func requiresPurge(r record.Record) bool {
	return awaitsStart(r) && r.PurgeDue && !r.QueuePurged()
}

// awaitsStart reports whether no supervisor has let the nova-compute of an evacuated host start yet.
func awaitsStart(r record.Record) bool { return r.Power == record.PowerOff || r.Unreleased }

// inboundMigration returns a blocker while Nova may still finish a migration to the host that the host's death
// interrupted. Nova then has the instance on this host, and its guest is gone.
func (h *State) inboundMigration() blocker {
	if h.Now.Sub(h.FencedAt) > migrationTimeout {
		return blocker{}
	}
	return h.resultOf(QueryInboundMigrations).Blocker
}

// reopenForArrivals reopens the record of a host on which a migration has ended since its evacuation.
func (h *State) reopenForArrivals() Step {
	return Step{Next: h.Reopened(h.Now), Warn: true,
		Log: "instances have arrived on the host since it was evacuated: they are evacuated, too"}
}

// reopenForOthers reopens the record of a host from which Nova shows evacuations that no owner follows: a third party
// requested them, or Nova's database was restored. Starting the host's nova-compute would destroy those instances.
func (h *State) reopenForOthers() Step {
	return Step{Next: h.Reopened(h.Now), Follows: h.newestForeignID(), Warn: true,
		Log: "another client is evacuating instances that remained on the host: " +
			"nova-evac follows them before it powers the host on"}
}
