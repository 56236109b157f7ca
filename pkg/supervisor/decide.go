package supervisor

import (
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file decides what is done for a host, from its fencing until it is back in service. Its evacuation is held, or
// begins; then the host is powered on; then it is let in. decide asks nobody and changes nothing. It returns one
// step, or a question. The caller carries out the step, or answers the question and calls decide again.

const (
	// powerOnRetryInterval is the pause between two tries to power a host on.
	powerOnRetryInterval = 30 * time.Second
	// powerOnTimeout is how long a host that is on by its record may be silent, before it is powered on once more. When
	// Pacemaker reboots a host, it ignores that a power device fails to switch the host on, and goes on to the hook,
	// which notes that the host is on (seen on 2.1.5).
	powerOnTimeout = 5 * time.Minute
	// migrationTimeout is how long a live migration to a dead host can go on. Nova ends it after rpc_response_timeout, which is
	// a minute by default.
	migrationTimeout = 5 * time.Minute
	// skippedRecheckInterval is the pause between two looks at the instances that stayed on a host that is off. Somebody may have
	// made room for them, or a user may have changed their state.
	skippedRecheckInterval = 10 * time.Minute
	// computeStartTime is how long the nova-compute of a host may be silent after the host has joined the cluster, before
	// forced_down is cleared for it. One that starts with its host is seen alive well within that time.
	computeStartTime = 2 * time.Minute
	// forceUpRetry is the pause between two such attempts. Since Xena, Nova refuses them until nova-compute has started.
	forceUpRetry = 10 * time.Minute
)

// decide returns the next step for a host, or the question that the step depends on.
func decide(h hostState) step {
	if s := h.decide(); h.pendingQuery == "" {
		return s
	}
	return step{query: h.pendingQuery}
}

func (h *hostState) decide() step {
	evacuated := h.Phase == record.Evacuated || h.admitRequested()
	off := evacuated && h.Power == record.PowerOff && !h.computeAlive
	switch {
	case h.claimed, h.owner.state == busy:
		return step{}
	case h.owner.state == orphaned:
		gone := "the evacuation is held, and the controller that had it is gone: "
		return step{next: h.Disowned(h.now), log: gone + h.owner.why}
	case h.Request == record.RequestForget && (!h.Unfinished() || h.Hold == record.HeldByName):
		return h.planForget()
	case h.Unfinished() && h.Hold == record.HeldByName:
		return h.holdOrRelease(record.HeldByName, h.resultOf(queryNameConflict).blocker)
	case h.Unfinished() && h.Hold == record.HeldByGuard && h.Request == "" && h.computeAlive && h.Gen == 1:
		return h.planReturn() // the host is back with its instances: none was ever sent from it
	case h.Unfinished() && h.Hold == record.HeldByGuard && h.Request == "":
		return h.holdOrRelease(record.HeldByGuard, h.guard.blockerFor(h.Record, h.match.Service.Host))
	case h.Unfinished():
		return h.planEvacuation()
	case h.match.State != hostname.Unique:
		return withoutRequest(h.wait(notListed(h.Host)))
	case h.duplicateOf != "":
		return h.wait(sameHost(h.Host, h.duplicateOf))
	case off && !h.admitRequested() && h.now.Sub(h.movableCheckedAt) >= skippedRecheckInterval && h.now.Sub(h.Updated) >= skippedRecheckInterval &&
		h.resultOf(queryMovableInstances).ok:
		return step{next: h.Reopened(h.now)}
	case off && h.options.Power != nil && h.isNode():
		return h.planPowerOn()
	case h.powerOnFailed() && !h.fresh:
		return step{query: queryCluster}
	case h.powerOnFailed() && h.resultOf(queryForeignEvacuations).ok:
		return h.reopenForOthers()
	case h.powerOnFailed():
		return step{next: h.WithOwner(h.options.Owner, h.now), do: powerOn,
			log: "the host is on by its record, and does not answer: powering it on again"}
	}
	return h.planReturn()
}

// planEvacuation claims the host for its evacuation. If no owner has looked at Nova yet, the evacuation begins, and
// the guard is asked first.
func (h *hostState) planEvacuation() step {
	s := step{do: resume, log: fmt.Sprintf("%s evacuates the host (fencing no. %d)", h.options.Owner, h.Gen)}
	if h.Owner != "" {
		s.log += fmt.Sprintf(", and continues for %s: %s", h.Owner, h.owner.why)
	}
	if (h.Phase == record.Fenced || h.Total == 0) && h.Hold != record.Resumed && h.Request == "" {
		s.do = begin
	}
	s.next = h.Claimed(h.options.Owner, h.owner.unconfirmed, h.now)
	return s
}

// planPowerOn powers on an evacuated host. When its nova-compute starts, it carries out all requests that wait in its
// queue, even outdated ones. So the host stays off while one of them would do harm.
func (h *hostState) planPowerOn() step {
	switch {
	case h.admitRequested(): // the operator overrules all of this
	case h.options.KeepOff:
		return h.waitQuietly(powerOnByHand(h.NodeName()))
	case h.view.Maintenance:
		return h.waitQuietly(powerInMaintenance())
	case !h.resultOf(queryQueuedRebuilds).blocker.IsZero():
		return h.waitQuietly(h.resultOf(queryQueuedRebuilds).blocker)
	}
	switch {
	case h.now.Sub(h.powerOnTried) < powerOnRetryInterval, !h.resultOf(queryTurn).ok:
		return step{}
	case !h.fresh:
		return step{query: queryCluster}
	case h.Phase == record.Returning: // an operator wants the host back, and nobody has had it evacuated
		if on := h.resultOf(queryOutboundEvacuations).blocker; !on.IsZero() {
			return h.wait(on)
		}
	case h.resultOf(queryForeignEvacuations).ok:
		return h.reopenForOthers()
	case h.resultOf(queryLateArrivals).ok:
		return step{next: h.Reopened(h.now), warn: true,
			log: "instances have come to the host since it was evacuated: they are evacuated, too"}
	}
	switch {
	case !h.inboundMigration().IsZero():
		return h.wait(h.inboundMigration())
	case h.mayHaveMessages() && !h.resultOf(queryQueuedRPCs).blocker.IsZero():
		return withoutRequest(h.wait(h.resultOf(queryQueuedRPCs).blocker))
	}
	return step{next: h.WithOwner(h.options.Owner, h.now), do: powerOn}
}

// reopenForOthers reopens the record of a host from which Nova shows evacuations that no owner follows: somebody else has
// requested them, or Nova's database was restored. A start of the host's nova-compute would destroy those instances.
func (h *hostState) reopenForOthers() step {
	return step{next: h.Reopened(h.now), warn: true, log: "somebody else evacuates instances that were left on the host: " +
		"they are followed before it is powered on"}
}

// inboundMigration returns an obstacle while Nova may still end a move to the host that the host's death has cut off. Nova has
// the instance on this host then, and its guest is gone.
func (h *hostState) inboundMigration() blocker {
	if h.now.Sub(h.fenced) > migrationTimeout {
		return blocker{}
	}
	return h.resultOf(queryInboundMigrations).blocker
}

// powerOnFailed returns whether the host is on by its record, and its machine has been silent since before that, or an
// operator wants the host back. Each supervisor powers such a host on once. Any other silent host is left alone:
// somebody may be at work on the machine.
func (h *hostState) powerOnFailed() bool {
	return h.longUnreachable() && (h.unreachableSince.Before(h.Updated) || h.admitRequested()) && !h.view.Maintenance &&
		(!h.options.KeepOff || h.admitRequested()) && h.now.Sub(h.Updated) >= powerOnTimeout && h.retried != fencingOf(h.Record)
}

// longUnreachable returns whether the host is on by its record, and its machine has not answered for long.
func (h *hostState) longUnreachable() bool {
	return h.Power == record.PowerOn && !h.computeAlive && !h.unreachableSince.IsZero() && h.now.Sub(h.unreachableSince) >= powerOnTimeout
}

// mayHaveMessages returns whether a user's request may wait in the host's queue. The operator's command
// after_evacuation may have emptied the queue. An operator who admits the host has emptied it, if the record asked for that.
func (h *hostState) mayHaveMessages() bool {
	if h.admitRequested() {
		return !h.asksToPurge()
	}
	return !h.QueuePurged()
}

// asksToPurge returns whether the record asks an operator to empty the host's queue. The record goes on to say that
// while the host is off, whatever else the host waits for.
func (h *hostState) asksToPurge() bool {
	return h.Power == record.PowerOff && h.Status.Reason == record.ReasonQueuedRPC
}

// planReturn returns the host to service if it is on, and if nothing speaks against it. A host that was on again before
// Nova was told of its death has never left service. Its evacuation deletes the record, so planReturn does not see it.
func (h *hostState) planReturn() step {
	name := h.match.Service.Host
	switch {
	case h.match.Service.Partial:
		return h.waitQuietly(cellDown(name))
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
		return withoutRequest(h.waitQuietly(evacuationsOpen(name, h.Power, h.openEvacuations())))
	case !h.resultOf(queryInboundEvacuations).blocker.IsZero() && (h.resultOf(queryInboundEvacuations).ok || !h.admitRequested()):
		return h.waitQuietly(h.resultOf(queryInboundEvacuations).blocker)
	case h.powerOnTried.Before(h.fenced) && !h.inboundMigration().IsZero(): // otherwise planPowerOn has waited for that
		return h.wait(h.inboundMigration())
	case h.admitRequested(): // the operator overrules what follows
		return h.returnStep()
	case h.options.ManualReturn:
		return h.waitQuietly(admitByHand(h.Host))
	case !h.options.Flapping.check(h.Host, name, h.resultOf(queryEvacuations).evacuations).IsZero():
		return h.waitQuietly(h.options.Flapping.check(h.Host, name, h.resultOf(queryEvacuations).evacuations))
	case h.resultOf(queryHealthyDelay).ok:
		return h.waitQuietly(healthyDelayPending(h.Host, h.options.HealthyDelay))
	}
	return h.returnStep()
}

// mayAwaitForceUp returns whether the host's nova-compute may be waiting for forced_down to be cleared, as it does behind
// TripleO's check-run-nova-compute. The host has to be disabled: then the scheduler ignores it until returnToService enables it.
func (h *hostState) mayAwaitForceUp() bool {
	booted := h.Power != record.PowerOff && h.unreachableSince.IsZero() && h.view.Nodes[h.NodeName()].Live()
	return booted && !h.computeAlive && h.Failed == 0 && h.match.Service.ForcedDown && !h.match.Service.Enabled
}

// planForceUp clears forced_down before nova-compute runs. That may start nova-compute, so it waits for whatever a start
// would harm, as planPowerOn does. It also waits for the evacuations to the host, which count as over only while the host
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
		log: "the host is on, and its nova-compute is silent: clearing forced_down, for which it may wait; the host stays disabled"}
}

// planRestart looks after a host that is in service, with instances that were down. It is let in once more if that
// starts one of them, or ends the record.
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

// returnStep lets the host in: nothing speaks against it.
func (h *hostState) returnStep() step {
	switch {
	case !h.resultOf(queryTurn).ok:
		return step{}
	case !h.fresh:
		return step{query: queryCluster}
	}
	return step{next: h.Returned(h.options.Owner, h.now), do: returnToService}
}

// planForget drops the record of a host that nobody evacuates. A host that somebody evacuates is forgotten by its owner.
func (h *hostState) planForget() step {
	if !h.resultOf(queryTurn).ok {
		return step{}
	}
	return step{next: h.WithOwner(h.options.Owner, h.now), do: forget}
}

// admitRequested returns whether an operator wants the host let in.
func (h *hostState) admitRequested() bool { return h.Request == record.RequestAdmit }

func (h *hostState) isNode() bool {
	_, known := h.view.Nodes[h.NodeName()]
	return known
}

// openEvacuations returns the instances whose evacuations from the host are not completed in Nova. When the host's
// nova-compute starts, it destroys their guests there, even the guest of an instance that has come back since.
func (h *hostState) openEvacuations() (instances []string) {
	open := []nova.Status{nova.StatusAccepted, nova.StatusPreMigrating, nova.StatusDone}
	for _, m := range h.resultOf(queryEvacuations).evacuations {
		if m.Source == h.match.Service.Host && slices.Contains(open, m.Status) {
			instances = append(instances, m.Instance)
		}
	}
	return instances
}

// holdOrRelease keeps the evacuation from beginning if there is an obstacle, and has it begin otherwise.
func (h *hostState) holdOrRelease(by record.Hold, because blocker) step {
	if !because.IsZero() {
		return step{next: held(h.Record, by, because, h.now), turn: because}
	}
	s := step{turn: by, log: "the evacuation is not held any more"}
	if by == record.HeldByName {
		s.log = "it is clear now which host this is: the evacuation is not held any more"
	}
	if by = ""; h.Power != record.PowerOff { // its instances may run there
		by = record.HeldBySource
	}
	s.next = h.Held(by, record.AwaitingOwner, h.now)
	return s
}

// held returns a record that says why its evacuation is held.
func held(r record.Record, by record.Hold, because blocker, now time.Time) record.Record {
	if by == record.HeldByGuard {
		because = resumable(because, r.Host)
	}
	return r.Held(by, record.Join(because), now)
}

// waitQuietly has the record say what the host waits for, unless the record says why instances stayed on the
// host. That text is worth more while the host is off, or boots.
func (h *hostState) waitQuietly(because blocker) step {
	if h.Skipped > 0 && !h.computeAlive && !h.longUnreachable() && h.Request == "" {
		return step{}
	}
	return h.wait(because)
}

// wait has the record say what the host waits for. If the nova-compute of the host runs, the record
// says that the host returns.
func (h *hostState) wait(because blocker) step {
	next, wait := h.Record, record.Join(because)
	switch {
	case h.computeAlive:
		next = next.Returned("", h.now)
	case h.asksToPurge() && wait.Reason != record.ReasonQueuedRPC && h.Owner == "" && h.Request == "":
		return step{}
	}
	next.Status, next.Owner, next.Updated = wait, "", h.now
	return step{next: next, turn: because}
}

// withoutRequest takes an operator's wish off the record, because only the operator can remove the obstacle. The operator's
// command shows the text of the record, and ends.
func withoutRequest(s step) step {
	s.next.Request = ""
	return s
}

type hostState struct {
	record.Record
	options *Options
	snapshot
	// match is the host in Nova.
	match hostname.Match
	// duplicateOf is the name of another record of the same host, which has to be finished before this one; empty:
	// there is none.
	duplicateOf string
	hostMemory
	now time.Time
	// claimed is true if this supervisor works on the host. owner says whether another one does.
	claimed          bool
	owner            ownership
	computeAlive     bool      // its nova-compute runs
	unreachableSince time.Time // since when its machine does not answer; zero: the machine answers, or nobody asks it
	fenced           time.Time // the earliest moment at which it can have been fenced

	results map[query]result
	// pendingQuery is the first question without an answer that the decision depends on.
	pendingQuery query
}

// hostMemory is what the watch remembers of a host from one look to the next.
type hostMemory struct {
	// powerOnTried is when this supervisor last tried to power the host on. retried is the fencing after which it has done so
	// although the host was on by its record.
	powerOnTried time.Time
	retried      fencing
	// forcedUp is when this supervisor last tried to clear forced_down for a silent nova-compute.
	forcedUp time.Time
	// movableCheckedAt is when Nova was last asked whether instances that stayed on the host can leave it now.
	movableCheckedAt time.Time
	// since is when each question was first asked, if every look since then has asked it, too (see lasts).
	since map[query]time.Time
	// down is the answer to queryDownInstances as of downCheckedAt. startable identifies the instances that a supervisor could start
	// then, and restarted those for which this one has last let the host in.
	down                 result
	downCheckedAt        time.Time
	startable, restarted string
	// followed is the ID of the newest evacuation by somebody else for which the record was opened again.
	followed int
	// queueEmptyAt is the host's newest evacuation when its queue was last found to have no users' requests.
	queueEmptyAt nova.Migration
}

// pendingFor returns for how long every look has asked a question. decide asks some questions only while a condition
// holds. For these, lasts tells how long the condition has held without a break.
func (m *hostMemory) pendingFor(q query, now time.Time) time.Duration {
	if m.since[q].IsZero() {
		m.since[q] = now
	}
	return now.Sub(m.since[q])
}

// query is something that decide needs to know only for some hosts, because the answer costs a request.
type query string

const (
	queryTurn                query = "is it this supervisor that acts?"
	queryCluster             query = "what does the cluster say at this moment?"
	queryNameConflict        query = "what keeps it from being known which of Nova's hosts it is?"
	queryMovableInstances    query = "can instances leave it now that could not before?"
	queryQueuedRebuilds      query = "which evacuation of another host may wait for it as a message?"
	queryForeignEvacuations  query = "does somebody else evacuate instances that were left there?"
	queryLateArrivals        query = "have instances come to it since?"
	queryInboundMigrations   query = "which instance was being moved to it when it died?"
	queryQueuedRPCs          query = "which message of a user's waits for it?"
	queryEvacuations         query = "which evacuations from it or to it does Nova know?"
	queryInboundEvacuations  query = "which instance of another host is still headed for it, and is that host evacuated?"
	queryHealthyDelay        query = "has it been well for less than healthy_delay?"
	queryOutboundEvacuations query = "how many of its instances are on their way elsewhere?"
	queryDownInstances       query = "which of its instances are off, although it is in service, and can one be started now?"
	queryComputeSilent       query = "is its nova-compute silent long after an operator has wanted it let in?"

	queryComputeOverdue query = "is its nova-compute silent long after the host has joined the cluster?"
)

// result is the answer to a question. Each question uses some of the fields.
type result struct {
	blocker     blocker
	ok          bool
	count       int
	evacuations []nova.Migration
}

// resultOf returns the answer to a question. If there is none yet, decide returns the question instead of a step.
func (h *hostState) resultOf(q query) result {
	a, known := h.results[q]
	if !known && h.pendingQuery == "" {
		h.pendingQuery = q
	}
	return a
}

// step is what is to be done for a host next. The zero step is nothing.
type step struct {
	// query is a question that has to be answered before anything is done.
	query query
	// next is the record as it has to be, and do what is done for the host under a claim.
	next record.Record
	do   action
	// turn is what the supervisors take turns for (see turns); nil: each does it at once.
	turn any
	// log is the line for the log. It is a warning if warn is true.
	log  string
	warn bool
}

// isZero returns whether there is nothing to do, or nothing before a question is answered.
func (s step) isZero() bool { return s.next == (record.Record{}) }

// action is something that is done for a host under a claim.
type action int

const (
	write  action = iota // write the record, and nothing else: no claim is needed
	begin                // begin the evacuation, if operators and the guard let it
	resume               // go on with the evacuation
	powerOn
	returnToService
	forget
	clearForcedDown
)
