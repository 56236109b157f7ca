package supervisor

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// hostState is the input of decide: a host's record, the latest snapshot, what the watch remembers of the host, and the
// results of the queries run so far in this poll.
type hostState struct {
	record.Record
	options *Options
	snapshot
	// match is the host in Nova.
	match hostname.Match
	// duplicateOf names another record of the same host that must be finished before this one, or is empty.
	duplicateOf string
	hostMemory
	now time.Time
	// claimed is true if this supervisor has a claim on the host. owner describes whether another one has.
	claimed          bool
	owner            ownership
	computeAlive     bool              // its nova-compute runs
	computeProven    bool              // the same, by several heartbeats; under admit, one suffices for computeAlive
	computeSilent    bool              // Nova has received no heartbeat from it lately
	disarmed         []record.Disarmed // the maintenance windows
	unreachableSince time.Time         // zero if its machine is reachable, or is not being probed
	fenced           time.Time         // the earliest moment at which it can have been fenced
	// fencedAtColdStart and leftAlone are as in losthosts.Account.
	fencedAtColdStart bool
	leftAlone         string

	results map[query]result
	// pendingQuery is the first query whose result the decision needs and results lacks.
	pendingQuery query
}

// hostMemory is the per-host state that the watch keeps between polls. It is local to this process and lost on restart.
type hostMemory struct {
	// powerOnTried is when this supervisor last tried to power the host on. retried is the fencing after which it did
	// so although the host was already recorded as on.
	powerOnTried time.Time
	retried      fencing
	// deletionTried is when this supervisor last tried to delete a queue that blocks the host.
	deletionTried time.Time
	// forcedUp is when this supervisor last tried to clear forced_down for a nova-compute without heartbeats.
	forcedUp time.Time
	// movableCheckedAt is when queryMovableInstances last ran.
	movableCheckedAt time.Time
	// stranded is the result of queryStranded as of strandedCheckedAt, after the evacuation under strandedClaim.
	stranded          result
	strandedCheckedAt time.Time
	strandedClaim     string
	// since is when each query first ran, provided that every poll since has run it too; see pendingFor.
	since map[query]time.Time
	// down is the result of queryDownInstances as of downCheckedAt. startable identifies the instances that a
	// supervisor could start then, and restarted those for which this supervisor last repeated the return to service.
	down                 result
	downCheckedAt        time.Time
	startable, restarted string
	// followed is the ID of the newest third-party evacuation for which the record was reopened.
	followed int
	// queueEmptyAt is the host's newest evacuation at the time its queue was last found free of users' RPC messages.
	queueEmptyAt nova.Migration
}

// pendingFor returns for how long every poll has run q. decide issues some queries only while a condition holds, so for
// these it is how long the condition has held continuously.
func (m *hostMemory) pendingFor(q query, now time.Time) time.Duration {
	if m.since[q].IsZero() {
		m.since[q] = now
	}
	return now.Sub(m.since[q])
}

// query names an input that decide requests only when it needs it, because the result costs a request or updates
// hostMemory. watch.runQuery runs all but queryCluster, for which watch.decide refreshes the cluster view.
type query string

const (
	queryTurn                query = "turn"                 // whether it is this supervisor's turn to act
	queryCluster             query = "cluster"              // a fresh view of the cluster
	queryNameConflict        query = "name conflict"        // why the record matches no single host in Nova
	queryMovableInstances    query = "movable instances"    // whether a skipped instance can be evacuated now
	queryGate                query = "gate"                 // whether the host's gate waits for its release
	queryQueuedRebuilds      query = "queued rebuilds"      // another host's evacuation in the host's RPC queue
	queryRetriedRebuilds     query = "retried rebuilds"     // the same, while its instance is being rebuilt elsewhere
	queryForeignEvacuations  query = "foreign evacuations"  // whether a third party evacuates skipped instances
	queryLateArrivals        query = "late arrivals"        // whether instances have arrived since the host's evacuation
	queryInboundMigrations   query = "inbound migrations"   // a migration to the host that its death interrupted
	queryQueuedRPCs          query = "queued RPCs"          // a user's request in the host's RPC queue
	queryEvacuations         query = "evacuations"          // all evacuations from and to the host
	queryInboundEvacuations  query = "inbound evacuations"  // another host's open evacuation that targets the host
	queryHealthyDelay        query = "healthy delay"        // whether the host has been ready for less than healthy_delay
	queryOutboundEvacuations query = "outbound evacuations" // the evacuations from the host that are in progress
	queryDownInstances       query = "down instances"       // the instances that do not run although the host is in service
	queryComputeSilent       query = "compute silent"       // whether nova-compute has no heartbeats long after admit
	queryComputeOverdue      query = "compute overdue"      // the same, long after the host has joined the cluster
	queryStranded            query = "stranded"             // the instances that wait for the host although they could move
	queryBootOverdue         query = "boot overdue"         // whether the host has shown no sign of life for its whole boot time
	queryColdStart           query = "cold start"           // whether a held host can be powered on with all its instances
	queryNoBootBlocker       query = "no-boot blocker"      // why such a host must not be fenced again
)

// result is the result of a query. Each query sets only some of the fields; see watch.runQuery.
type result struct {
	blocker     blocker
	ok          bool
	count       int
	newestID    int
	evacuations []nova.Migration
}

// resultOf returns the result of q. If q has not run yet, it returns the zero result and marks q as pending, so that
// decide returns the query instead of a step.
func (h *hostState) resultOf(q query) result {
	res, known := h.results[q]
	if !known && h.pendingQuery == "" {
		h.pendingQuery = q
	}
	return res
}

// step is the output of decide: a query to run first, or the next record and the action to take for the host. The zero
// step means that there is nothing to do.
type step struct {
	// query, if set, must be run before anything is done.
	query query
	// next is the record to write, and do the action to perform under a claim of it.
	next record.Record
	do   action
	// turn identifies the task for which the supervisors take turns (see turns). If it is nil, each acts immediately.
	turn any
	// follows is the ID of the newest third-party evacuation for which next reopens the record, or zero.
	follows int
	// log is the message to log, as a warning if warn is true.
	log  string
	warn bool
}

// isZero reports whether the step has no record to write. It may still have a query.
func (s step) isZero() bool { return s.next == (record.Record{}) }

// action is what a step does for a host. Every action except write runs under a claim.
type action int

const (
	write  action = iota // write the record, and nothing else: no claim is needed
	begin                // start the evacuation, unless maintenance or the guard holds it
	resume               // continue the evacuation
	powerOn
	releaseGate
	deleteQueues
	returnToService
	forget
	clearForcedDown
	fenceAgain
)
