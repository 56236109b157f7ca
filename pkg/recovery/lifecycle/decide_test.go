package lifecycle

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// decided calls Decide until it returns a step, and returns that with the queries on the way. It answers a query from
// facts, or else so that nothing blocks the host.
func decided(h State, facts map[Query]Result) (s Step, asked []Query) {
	h.Results = map[Query]Result{}
	for s = Decide(h); s.Query != ""; s = Decide(h) {
		asked = append(asked, s.Query)
		a, given := facts[s.Query]
		if !given && s.Query == QueryTurn {
			a.OK = true
		}
		h.Results[s.Query], h.Fresh = a, h.Fresh || s.Query == QueryCluster
	}
	return s, asked
}

// Each case has the state of a host, from its fencing until its return to service, and the step that follows.
func TestDecide(t *testing.T) {
	from := func(source string, statuses ...nova.Status) map[Query]Result {
		var all []nova.Migration
		for n, status := range statuses {
			all = append(all, nova.Migration{Instance: string(rune('a' + n)), Source: source, Status: status})
		}
		return map[Query]Result{QueryEvacuations: {Evacuations: all}}
	}
	because := func(q Query) map[Query]Result { return map[Query]Result{q: {Blocker: cellDown("compute-1")}} }
	yes := func(q Query) map[Query]Result { return map[Query]Result{q: {OK: true}} }
	standby := func(h *State) { h.View.Nodes = map[string]cluster.Node{"compute-1": {Remote: true, Standby: true}} }
	away := func(h *State) { h.View.Nodes = map[string]cluster.Node{"compute-1": {Remote: true}} }
	// It is on by its record, and its machine has been silent since a moment before or after that.
	silent := func(since, before time.Duration) func(*State) {
		return func(h *State) {
			away(h)
			h.ComputeAlive, h.Updated = false, h.Now.Add(-since)
			h.RecordedOnAt, h.UnreachableSince = h.Updated, h.Updated.Add(-before)
		}
	}
	// Its nova-compute is silent, and it is forced down and disabled.
	wrapped := func(h *State) { h.ComputeAlive, h.Match.Service.ForcedDown = false, true }
	overdue := func(facts map[Query]Result) map[Query]Result {
		facts[QueryComputeOverdue] = Result{OK: true}
		return facts
	}
	free := stored(record.AwaitingOwner)
	skipped := " skipped=2 waiting_for=" + stored(record.Join(record.NoActionNeeded(record.ReasonInstancesSkipped, "Two stay.", "")))
	// It was powered on for its instances, and Nova hears only another host.
	burnt := func(h *State) {
		silent(time.Minute, -time.Second)(h)
		h.ComputeSilent, h.Match.Service.ForcedDown, h.Services = true, true, []nova.Service{{Host: "compute-2", Up: true}}
	}
	stranded := func(facts map[Query]Result) map[Query]Result {
		facts[QueryStranded] = Result{Stranded: evacuate.Stranded{Movable: 2}}
		return facts
	}
	purging := func(p Purge, facts map[Query]Result) map[Query]Result {
		facts[QueryPurge] = Result{Purge: p}
		return facts
	}
	duplicate := func(h *State) { h.DuplicateOf, h.Unreleased, h.ComputeAlive = "node-1", true, false }
	purge := stored(record.Join(found(record.ReasonQueuedRPC)))
	const (
		off = "phase=evacuated"
		on  = "phase=returning back=yes"
		by  = "phase=evacuated owner=ctl1"

		claimed    = "phase=evacuating owner=ctl1 claim=ctl1/mm75wio0/1048576"
		wish       = " wish=admit/1"
		purgeDue   = " purge_due=2026-03-01T03:00:00Z"
		unreleased = " gate_closed=2026-03-01T03:00:00Z"
	)
	// These obstacles keep a host that is on from service, unless an operator wants it back.
	overruled := []string{
		"it is joining the cluster", "an instance of another host is headed for it", "an operator lets it in",
		"it was fenced too often", "it has not been well for long", "a health attribute is not good",
	}
	empty, occupied := record.Record{Host: "compute-1"}, record.Record{Host: "compute-1", Skipped: 2}
	justStopped := func(facts map[Query]Result) map[Query]Result {
		facts[QueryVetoes] = Result{Vetoes: permit.ConnectionStopped}
		return facts
	}
	stopped := func(h *State) { h.ComputeAlive = false }
	queued := map[Query]Result{QueryQueuedRPCs: {Blocker: found(record.ReasonQueuedRPC)}}
	slowRetry := func() map[Query]Result {
		return map[Query]Result{QueryRetriedRebuilds: {Blocker: cellDown("compute-1"), OK: true}}
	}
	queuedRetry := retriedRebuildIsQueued("compute-1", "compute-1")
	blank := []verify.Result{{Instance: "a", Proof: disks.ProofMissing}}
	storm := found(record.ReasonStorm)
	coldStart := func(h *State) { h.Late, h.Guard = true, storm }
	again := "phase=evacuating waiting_for=" + free
	tested := map[Query]bool{QueryCluster: true} // by question: whether a case has an answer of its own
	for _, c := range []struct {
		name   string
		record string
		known  func(*State) // changes a host with which all is well; nil: nothing
		facts  map[Query]Result
		next   string // the record that has to follow; empty: no change
		do     Action
		waits  blocker
	}{
		// The host was fenced, and its evacuation is held.
		{"the guard has passed", "phase=fenced hold=guard", nil, nil, "phase=fenced waiting_for=" + free, Write, blocker{}},
		{"the guard has passed, whatever the words are", "phase=fenced hold=guard waiting_for=" + free, nil, nil, "phase=fenced waiting_for=" + free, Write, blocker{}},
		{"the guard has passed, and the host is on", "phase=fenced hold=guard back=yes", nil, nil, "phase=fenced back=yes hold=source waiting_for=" + free, Write, blocker{}},
		{"the guard holds it", "phase=fenced hold=guard", func(h *State) { h.Guard = found(record.ReasonMaintenance) }, nil, "", Write, found(record.ReasonMaintenance)},
		{"an operator has disarmed it", "phase=fenced hold=guard", func(h *State) { h.Disarmed = []record.Disarmed{{Host: record.AllHosts, Reason: "work"}} }, nil, "", Write,
			diedDisarmed(record.Disarmed{Host: record.AllHosts, Reason: "work"})},
		{"it is back with its instances", "phase=fenced hold=guard", func(h *State) { h.ComputeAlive, h.Guard = true, found(record.ReasonMaintenance) }, nil, on + " owner=ctl1", ReturnToService, blocker{}},
		{"it is known which host it is", "phase=fenced hold=name", nil, nil, "phase=fenced waiting_for=" + free, Write, blocker{}},
		{"it is not known which host it is", "phase=fenced hold=name", nil, because(QueryNameConflict), "", Write, cellDown("compute-1")},

		// The cluster has fenced the host at a cold start.
		{"it keeps its instances", "phase=fenced hold=guard", coldStart, map[Query]Result{QueryColdStart: {OK: true, Count: 2}},
			"phase=returning total=2 skipped=2 late=yes cold=1 gate_closed=" + t0.Format(time.RFC3339) + " updated=" + t0.Format(time.RFC3339) +
				" waiting_for=" + stored(record.Join(record.FencedAtColdStart("compute-1"))), Write, blocker{}},
		{"it is a late member with a gate, and Nova is down", "phase=fenced hold=guard", func(h *State) {
			h.Late, h.NovaUnavailable, h.Now, h.View.Nodes["compute-1"] = true, true, t0.Add(time.Minute), cluster.Node{}
		}, yes(QueryGatedMember), "phase=fenced hold=guard late=yes powered=1", PowerOnEarly, blocker{}},
		{"it was powered on at an earlier cold start", "phase=fenced hold=guard gen=2 cold=1", coldStart, yes(QueryColdStart), "", Write, storm},
		{"it had shut down before a cold start", "phase=fenced hold=guard shutdown=yes", coldStart, yes(QueryColdStart), "", Write, storm},
		{"no host is powered on at a cold start", "phase=fenced hold=guard", func(h *State) { coldStart(h); h.Settings.KeepOff = true },
			yes(QueryColdStart), "", Write, storm},
		{"it is in standby at a cold start", "phase=fenced hold=guard", func(h *State) { coldStart(h); standby(h) },
			yes(QueryColdStart), "", Write, storm},
		{"it alone is late at a cold start", "phase=fenced hold=guard", func(h *State) { h.Late = true }, yes(QueryColdStart),
			"phase=returning late=yes cold=1 gate_closed=" + t0.Format(time.RFC3339) + " updated=" + t0.Format(time.RFC3339) +
				" waiting_for=" + stored(record.Join(record.FencedAtColdStart("compute-1"))), Write, blocker{}},
		{"it is put in standby before its power-on", "phase=returning cold=1", func(h *State) { h.ComputeAlive = false; standby(h) },
			nil, "", Write, notPoweredOn(empty, permit.Standby)},
		{"a request for it may be in flight", "phase=fenced hold=guard doubt=1", coldStart, yes(QueryColdStart), "", Write, storm},
		{"it has not booted after a cold start", on + " cold=1", func(h *State) { h.ComputeAlive = false }, nil, "", Write, awaitsCompute(record.Record{Host: "compute-1", Phase: record.Returning, Gen: 1, ColdStart: 1}, "compute-1")},

		{"an instance may run on a blank disk", off, nil, map[Query]Result{QueryUnprovenDisks: {Unproven: blank}},
			"", Write, disksUnproven(empty, blank)},
		{"its new host has lost the storage since", off, nil, map[Query]Result{QueryLapsedProofs: {Unproven: blank}},
			"", Write, disksUnproven(empty, blank)},

		// Nobody evacuates the host.
		{"its evacuation begins", "phase=fenced", nil, nil, claimed, Begin, blocker{}},
		{"its owner died before it had looked at Nova", "phase=evacuating owner=ctl2", func(h *State) { h.Ownership.Unconfirmed = true }, nil, claimed + " doubt=1", Begin, blocker{}},
		{"its owner died in the middle", "phase=evacuating owner=ctl2 total=5 done=1", nil, nil, claimed + " total=5 done=1", Resume, blocker{}},
		{"an operator has had it resumed", "phase=fenced hold=resumed", nil, nil, claimed + " hold=resumed", Resume, blocker{}},
		{"it is held, and its owner is dead", "phase=evacuating owner=ctl2 hold=operator", func(h *State) { h.Ownership = Ownership{State: Orphaned, Unconfirmed: true} }, nil,
			"phase=evacuating hold=operator doubt=1", Write, blocker{}},

		// The host is evacuated, and off.
		{"it is powered on", off, nil, nil, by, PowerOn, blocker{}},
		{"an operator powers it on", off, func(h *State) { h.Settings.KeepOff = true }, nil, "", Write, manualPowerOn("compute-1", "compute-1")},
		{"it was shut down", off + " shutdown=yes", nil, nil, "", Write, wasShutDown(record.Record{Host: "compute-1"}, false)},
		{"the cluster is in maintenance mode", off, func(h *State) { h.View.MaintenanceMode = true }, nil, "", Write, notPoweredOn(empty, permit.ClusterMaintenance)},
		{"an operator powers it on, and instances stay", off + " skipped=2", func(h *State) { h.Settings.KeepOff = true }, nil, "", Write, manualPowerOn("compute-1", "compute-1")},
		{"the operator has purged the queue, and a rebuild is being retried", off + wish + " waiting_for=" + purge, nil, because(QueryRetriedRebuilds),
			off + wish + purgeDue + " waiting_for=" + stored(record.Join(cellDown("compute-1"))), Write, cellDown("compute-1")},
		{"and that rebuild has ended", off + wish + purgeDue, nil, because(QueryQueuedRPCs), by + wish + purgeDue, PowerOn, blocker{}},
		{"an operator is asked for a purge", off + wish, nil, map[Query]Result{QueryQueuedRPCs: {Blocker: found(record.ReasonQueuedRPC)}},
			off + purgeDue + " waiting_for=" + purge, Write, found(record.ReasonQueuedRPC)},
		{"the reason for what was left is worth more", off + skipped, nil, because(QueryQueuedRebuilds), "", Write, blocker{}},
		{"but it does not hide a veto", off + skipped, standby, nil, "", Write, notPoweredOn(occupied, permit.Standby)},
		{"its connection has just been stopped", off, nil, justStopped(map[Query]Result{}), "", Write, notPoweredOn(empty, permit.ConnectionStopped)},
		{"a message waits that another host's evacuation has left", off, nil, because(QueryQueuedRebuilds), "", Write, cellDown("compute-1")},
		{"it was tried a moment ago", off, func(h *State) { h.Tried.PowerOn = h.Now.Add(-PowerOnRetryInterval / 2) }, nil, "", Write, blocker{}},
		{"another supervisor does it", off, nil, map[Query]Result{QueryTurn: {}}, "", Write, blocker{}},
		{"somebody else evacuates what was left", off, nil, yes(QueryForeignEvacuations), again, Write, blocker{}},
		{"instances have come to it", off, nil, yes(QueryLateArrivals), again, Write, blocker{}},
		{"an instance was being moved to it", off, nil, because(QueryInboundMigrations), "", Write, cellDown("compute-1")},
		{"the record goes on to ask for its queue to be emptied, whatever else it waits for", off + " waiting_for=" + purge,
			func(h *State) { h.View.MaintenanceMode = true }, nil, "", Write, blocker{}},
		{"that was long ago", off, func(h *State) { h.FencedAt = h.Now.Add(-time.Hour) }, because(QueryInboundMigrations), by, PowerOn, blocker{}},
		{"a user's message waits for it", off, nil, because(QueryQueuedRPCs), "", Write, cellDown("compute-1")},
		{"a command after the evacuation has not reported a purge", off + " claim=c1", nil,
			because(QueryQueuedRPCs), "", Write, cellDown("compute-1")},
		{"it has", off + " claim=c1 purged=c1", nil, because(QueryQueuedRPCs), by + " claim=c1 purged=c1", PowerOn, blocker{}},
		{"release 0.3.0 has deleted the queue", off + " claim=c1 purged=c1 broker=b1", nil, because(QueryQueuedRPCs), "", Write, cellDown("compute-1")},
		{"the purge is not confirmed yet", off, nil, purging(PurgePending, map[Query]Result{}), "", Write, purgePending("compute-1")},
		{"admit waits for it too", off + wish, nil, purging(PurgePending, map[Query]Result{}), "", Write, purgePending("compute-1")},
		{"but not after an operator's purge", off + wish + " waiting_for=" + purge, nil, purging(PurgePending, because(QueryQueuedRPCs)),
			by + wish + " waiting_for=" + purge, PowerOn, blocker{}},
		{"a node is down, and a request may be in transit", off, nil, purging(PurgeSettling, because(QueryQueuedRPCs)), "", Write, purgePending("compute-1")},
		{"a node is down, and none is", off, nil, purging(PurgeSettling, map[Query]Result{}), by, PowerOn, blocker{}},
		{"the broker has just gone, and a request is queued", off, nil, purging(PurgeInterrupted, because(QueryQueuedRPCs)), "", Write, purgePending("compute-1")},
		{"the broker has just gone, and none is", off, nil, purging(PurgeInterrupted, map[Query]Result{}), by, PowerOn, blocker{}},
		{"every node has confirmed the purge", off, nil, purging(PurgeComplete, because(QueryQueuedRPCs)), by, PowerOn, blocker{}},
		{"it has, and an older version has evacuated more since", off + " claim=c2 purged=c1", nil, because(QueryQueuedRPCs), "", Write, cellDown("compute-1")},
		{"it has been off for long, and instances can leave it", off, func(h *State) { h.Now = h.Now.Add(time.Hour) }, yes(QueryMovableInstances), again, Write, blocker{}},
		{"this supervisor carries it", on, func(h *State) { h.HasClaim = true }, nil, "", Write, blocker{}},
		{"somebody may still carry it", off, func(h *State) { h.Ownership = Ownership{} }, nil, "", Write, blocker{}},
		{"it has another record, which goes first", off, func(h *State) { h.DuplicateOf = "node-1" }, nil, "", Write, SameHost("compute-1", "node-1")},
		{"its second record holds the gate", off, duplicate, yes(QueryGate), by + " gate_closed=2026-03-01T03:00:00Z", ReleaseGate, blocker{}},
		{"its second record holds no gate", on + wish, duplicate, nil, "", Write, SameHost("compute-1", "node-1")},
		{"Nova does not list it", off, func(h *State) { h.Match.State = hostname.Unknown }, nil, "", Write, notListed("compute-1")},
		{"the cluster cannot power it on", off, func(h *State) { h.View.Nodes = nil; h.ComputeAlive = false }, nil, "", Write, NotStarted("compute-1")},

		// The host is on.
		{"it is let in", on, nil, from("compute-1", nova.StatusCompleted, nova.StatusError, nova.StatusFailed), on + " owner=ctl1", ReturnToService, blocker{}},
		{"it is no node of the cluster", on, func(h *State) { h.View.Nodes = nil }, nil, on + " owner=ctl1", ReturnToService, blocker{}},
		{"another host's evacuations", on, nil, from("compute-2", nova.StatusDone), on + " owner=ctl1", ReturnToService, blocker{}},
		{"its cell is down", on, func(h *State) { h.Match.Service.Partial = true; away(h) }, nil, "", Write, cellDown("compute-1").Transient()},
		{"it is not online in the cluster, and evacuations of it are not completed", on, away, from("compute-1", nova.StatusDone), "", Write, notMember("compute-1", true)},
		{"it is joining the cluster", on, func(h *State) { h.View.Nodes = map[string]cluster.Node{"compute-1": {Online: true, Pending: true}} }, nil, "", Write, notMember("compute-1", false)},
		{"its nova-compute is silent", on, func(h *State) { h.ComputeAlive = false }, nil, "", Write, NotStarted("compute-1")},
		{"it does not answer, although it was powered on", on, silent(powerOnTimeout, time.Second), nil, on + " owner=ctl1", PowerOn, blocker{}},
		{"and Nova shows an evacuation from it", on, silent(powerOnTimeout, time.Second), yes(QueryForeignEvacuations), "phase=evacuating back=yes waiting_for=" + free, Write, blocker{}},
		{"and a user's message is queued", on + unreleased, silent(powerOnTimeout, time.Second), because(QueryQueuedRPCs), "", Write, cellDown("compute-1")},
		{"and a rebuild is queued for it", on + unreleased, silent(powerOnTimeout, time.Second), because(QueryQueuedRebuilds), "", Write, cellDown("compute-1")},
		{"and an earlier purge cannot be repeated", on + unreleased, silent(powerOnTimeout, time.Second), purging(PurgeComplete, because(QueryQueuedRPCs)),
			"", Write, cellDown("compute-1")},
		{"and an instance was being moved to it", on + unreleased, silent(powerOnTimeout, time.Second), because(QueryInboundMigrations), "", Write, cellDown("compute-1")},
		{"and its queue was checked at its release", on, silent(powerOnTimeout, time.Second), because(QueryQueuedRPCs), on + " owner=ctl1", PowerOn, blocker{}},
		{"and an operator wants it back, who knows of no message", on + unreleased + wish, silent(powerOnTimeout, time.Second),
			because(QueryQueuedRPCs), on + unreleased + " waiting_for=" + stored(record.Join(cellDown("compute-1"))), Write, cellDown("compute-1")},
		{"and an operator has just purged its queue", on + unreleased + wish + " waiting_for=" + purge,
			func(h *State) { silent(powerOnTimeout, time.Second)(h); h.Updated, h.RecordedOnAt = h.Now, h.Now }, because(QueryQueuedRPCs), "", PowerOn, blocker{}},
		{"it may still boot", on, silent(powerOnTimeout-time.Second, time.Second), nil, "", Write, notMember("compute-1", true)},
		{"it has answered, and somebody has switched it off", on, silent(2*powerOnTimeout, -time.Minute), nil, "", Write, notMember("compute-1", true)},
		{"and an operator wants it back", on + wish, silent(2*powerOnTimeout, -time.Minute), nil, on + " owner=ctl1" + wish, PowerOn, blocker{}},
		{"it boots, and its record says why instances stay", on + skipped, silent(powerOnTimeout-time.Second, -time.Second), nil, "", Write, blocker{}},
		{"it has been off for long, and its record says why instances stay", on + " skipped=2", silent(2*powerOnTimeout, -time.Minute), nil, "", Write, notMember("compute-1", true)},
		{"it is silent, and another supervisor has called an operator", on + " skipped=2 waiting_for=" + stored(record.Join(found(record.ReasonInstancesSkipped))),
			func(h *State) { silent(powerOnTimeout, time.Second)(h); h.PoweredOnIn = 1 }, nil, "", Write, blocker{}},
		{"instances wait for its boot", on + " skipped=2 powered=1", burnt, stranded(map[Query]Result{}), "", Write, awaitsBoot(record.Record{Host: "compute-1"}, 15*time.Minute)},
		{"it has not booted", on + " skipped=2 powered=1", burnt, stranded(yes(QueryBootOverdue)), "", FenceAgain, blocker{}},
		{"it has not booted, and the cluster is connected to it", on + " skipped=2 powered=1",
			func(h *State) { burnt(h); h.View.Nodes["compute-1"] = cluster.Node{Remote: true, Online: true} },
			stranded(map[Query]Result{QueryBootOverdue: {OK: true}, QueryConnected: {OK: true}}), "", Write, NotStarted("compute-1")},
		{"it has not booted, and the cluster tries to connect to it", on + " skipped=2 powered=1",
			func(h *State) { burnt(h); h.View.Nodes["compute-1"] = cluster.Node{Remote: true, Online: true} },
			stranded(yes(QueryBootOverdue)), "", Write, NotStarted("compute-1")},
		{"it has not booted, and a last check fails", on + " skipped=2 powered=1", burnt,
			stranded(map[Query]Result{QueryBootOverdue: {OK: true}, QueryNoBootBlocker: {Blocker: cellDown("compute-1")}}),
			on + " skipped=2 powered=1 waiting_for=" + stored(record.Join(cellDown("compute-1"), InstancesWait(record.Record{Host: "compute-1", Skipped: 2}))), Write, blocker{}},
		{"it has not booted, and somebody else had powered it on", on + " skipped=2", burnt, stranded(yes(QueryBootOverdue)), "", Write, notMember("compute-1", true)},
		{"it has not booted, and its instances may not move", on + " skipped=2 powered=1", burnt, yes(QueryBootOverdue), "", Write, notMember("compute-1", true)},
		{"it has not booted for the second time", on + " skipped=2 powered=2 noboot=1", func(h *State) { burnt(h); h.Gen = 2 }, stranded(yes(QueryBootOverdue)), "", Write, notMember("compute-1", true)},
		{"it has not joined, and its machine responds", on + " skipped=2 powered=1", func(h *State) { burnt(h); h.UnreachableSince = time.Time{} },
			stranded(yes(QueryBootOverdue)), "", Write, notMember("compute-1", true)},
		{"it has not booted, and is disarmed", on + " skipped=2 powered=1", func(h *State) { burnt(h); h.Disarmed = []record.Disarmed{{Host: "compute-1"}} },
			stranded(yes(QueryBootOverdue)), "", Write, notMember("compute-1", true)},
		{"an operator holds it, and it is off", off + " hold=operator waiting_for=" + stored(record.Join(record.PowerHoldMessage(empty, "new disks"))),
			nil, nil, "", Write, blocker{}},
		{"and its status does not say so", off + " skipped=2 hold=operator", nil, nil, "", Write, record.PowerHoldMessage(occupied, "")},
		{"and it has booted, and waits for admit", on + " hold=operator", func(h *State) { h.Settings.ManualReturn = true }, nil,
			on + " hold=operator waiting_for=" + stored(record.Join(manualAdmit("compute-1"))), Write, manualAdmit("compute-1")},
		{"and it has booted, and is ready", on + " hold=operator", nil, nil, on + " owner=ctl1", ReturnToService, blocker{}},
		{"it was powered on again before", on, func(h *State) { silent(powerOnTimeout, time.Second)(h); h.PoweredOnIn = 1 }, nil, "", Write, notMember("compute-1", true)},
		{"it is silent, and an operator powers it on", on, func(h *State) { silent(powerOnTimeout, time.Second)(h); h.Settings.KeepOff = true }, nil, "", Write, notMember("compute-1", true)},
		{"it is silent during maintenance", on, func(h *State) {
			silent(powerOnTimeout, time.Second)(h)
			h.View.MaintenanceMode, h.FencedAt = true, h.Updated
		}, nil, "", Write, leftAlone(empty, permit.ClusterMaintenance)},
		{"it is silent during maintenance, and an operator wants it back", on + wish, func(h *State) { silent(powerOnTimeout, time.Second)(h); h.View.MaintenanceMode = true },
			nil, on + " owner=ctl1" + wish, PowerOn, blocker{}},
		{"it is silent, and its connection has just been stopped", on, func(h *State) { silent(powerOnTimeout, time.Second)(h); h.FencedAt = h.Updated },
			justStopped(map[Query]Result{}), "", Write, leftAlone(empty, permit.ConnectionStopped)},
		{"it has not booted, and its connection has just been stopped", on + " skipped=2 powered=1", func(h *State) { burnt(h); h.FencedAt = h.Now.Add(-time.Hour) },
			justStopped(stranded(yes(QueryBootOverdue))), "", Write, leftAlone(occupied, permit.ConnectionStopped)},
		{"evacuations of it are not completed", on, nil, from("compute-1", nova.StatusDone, nova.StatusCompleted, nova.StatusAccepted, nova.StatusPreMigrating), "", Write,
			evacuationsOpen("compute-1", record.PowerOn, []string{"a", "c", "d"})},
		{"nova-compute has passed over an older evacuation", on, nil, map[Query]Result{QueryEvacuations: {Evacuations: []nova.Migration{
			{ID: 1, Instance: "a", Source: "compute-1", Status: nova.StatusDone},
			{ID: 2, Instance: "a", Source: "compute-1", Status: nova.StatusCompleted},
		}}}, "", Write, evacuationsRepeated("compute-1", []string{"a"})},
		{"and it ran meanwhile", "phase=returning back=running", nil, from("compute-1", nova.StatusDone, nova.StatusDone), "", Write,
			evacuationsOpen("compute-1", record.ComputeRunning, []string{"a", "b"})},
		{"an instance of another host is headed for it", on, nil, because(QueryInboundEvacuations), "", Write, cellDown("compute-1")},
		{"it has rebooted while an instance was being moved to it", on, nil, because(QueryInboundMigrations), "", Write, cellDown("compute-1")},
		{"an operator lets it in", on, func(h *State) { h.Settings.ManualReturn = true }, nil, "", Write, manualAdmit("compute-1")},
		{"it was fenced too often", on, func(h *State) { h.Settings.Flapping = settings.Flapping{Fencings: 1, Within: time.Hour} }, from("compute-1", nova.StatusCompleted), "", Write, flaps("compute-1", 1, time.Hour)},
		{"a health attribute is not good", on, func(h *State) { h.AwaitedAttribute, h.Match.Service.ForcedDown = "storage", true }, nil, "", Write, awaitsHealth("compute-1", "storage")},
		{"it has not been well for long", on, nil, yes(QueryHealthyDelay), "", Write, healthyDelayPending("compute-1", 0)},
		{"another supervisor lets it in", on, nil, map[Query]Result{QueryTurn: {}}, "", Write, blocker{}},

		// The host is on, and its nova-compute may wait for forced_down to be cleared.
		{"its nova-compute may still start", on, wrapped, nil, "", Write, NotStarted("compute-1")},
		{"its gate waits for a mount", on, wrapped, because(QueryMissingMount), "", Write, cellDown("compute-1")},
		{"its nova-compute is overdue", on, wrapped, yes(QueryComputeOverdue), on + " owner=ctl1", ClearForcedDown, blocker{}},
		{"overdue, and a late request has forced it down again", on + " failed=1", func(h *State) { wrapped(h); h.Match.Service.DisabledReason = record.ReasonPrefix },
			yes(QueryComputeOverdue), on + " failed=1 owner=ctl1", ClearForcedDown, blocker{}},
		{"overdue, and an operator has forced it down again", on + " failed=1", func(h *State) { wrapped(h); h.Match.Service.DisabledReason = "repair" },
			yes(QueryComputeOverdue), "", Write, NotStarted("compute-1")},
		{"overdue, and somebody has enabled it", on, func(h *State) { wrapped(h); h.Match.Service.Enabled = true }, yes(QueryComputeOverdue), "", Write, NotStarted("compute-1")},
		{"overdue, and its machine is silent", on, func(h *State) { wrapped(h); h.UnreachableSince = h.Now }, yes(QueryComputeOverdue), "", Write, NotStarted("compute-1")},
		{"overdue, and it was tried lately", on, func(h *State) { wrapped(h); h.Tried.ForceUp = h.Now.Add(time.Second - forceUpRetry) }, yes(QueryComputeOverdue), "", Write, NotStarted("compute-1")},
		{"overdue, and instances are on their way from it", on, wrapped, overdue(because(QueryOutboundEvacuations)), "", Write, cellDown("compute-1")},
		{"overdue, and a rebuild is queued for it", on, wrapped, overdue(because(QueryQueuedRebuilds)), "", Write, cellDown("compute-1")},
		{"overdue, and an instance is headed for it", on, wrapped, overdue(because(QueryInboundEvacuations)), "", Write, cellDown("compute-1")},
		{"overdue, and an instance was being moved to it", on, wrapped, overdue(because(QueryInboundMigrations)), "", Write, cellDown("compute-1")},
		{"overdue, and a user's message is queued", on, wrapped, overdue(because(QueryQueuedRPCs)), "", Write, cellDown("compute-1")},
		{"overdue, and an earlier purge cannot be repeated", on, wrapped, purging(PurgeComplete, overdue(because(QueryQueuedRPCs))), "", Write, cellDown("compute-1")},
		{"overdue, admitted, and an instance in its queue is being rebuilt elsewhere", on + wish, wrapped, overdue(because(QueryRetriedRebuilds)), "", Write, cellDown("compute-1")},
		{"overdue, and the operator has purged the queue", on + wish + " waiting_for=" + purge, wrapped, overdue(because(QueryQueuedRPCs)),
			on + wish + " owner=ctl1 waiting_for=" + purge, ClearForcedDown, blocker{}},

		// The host is in service again, and instances there are off.
		{"what is off is named", on + " failed=1", nil, map[Query]Result{QueryDownInstances: {Blocker: cellDown("compute-1"), Count: 1}}, "", Write, cellDown("compute-1")},
		{"one of them can be started now", on + " failed=1", nil, map[Query]Result{QueryDownInstances: {Blocker: cellDown("compute-1"), Count: 1, OK: true}}, on + " failed=1 owner=ctl1", ReturnToService, blocker{}},
		{"but after a boot not during maintenance", on + " failed=1 cold=1", func(h *State) { h.View.MaintenanceMode = true },
			map[Query]Result{QueryDownInstances: {Blocker: cellDown("compute-1"), Count: 1, OK: true}}, "", Write,
			guestsWait(record.Record{Host: "compute-1", Failed: 1}, permit.ClusterMaintenance, false)},
		{"Nova has refused that, as the record says", on + " failed=1", nil, map[Query]Result{QueryDownInstances: {Count: 1}}, "", Write, blocker{}},
		{"all of it runs", on + " failed=1", nil, nil, on + " failed=1 owner=ctl1", ReturnToService, blocker{}},

		// An operator has a wish for the host.
		{"an operator wants it back: it is powered on, whatever speaks against it", off + wish, func(h *State) { h.Settings.KeepOff, h.View.MaintenanceMode = true, true }, because(QueryQueuedRebuilds), by + wish, PowerOn, blocker{}},
		{"a slow rebuild elsewhere ends the admit", off + wish, nil, slowRetry(),
			off + purgeDue + " waiting_for=" + stored(record.Join(queuedRetry)), Write, queuedRetry},
		{"unless the operator has purged the queue", off + wish + purgeDue, nil, slowRetry(), by + wish + purgeDue, PowerOn, blocker{}},
		{"or the broker has confirmed a purge", off + wish, nil, purging(PurgeComplete, slowRetry()), by + wish, PowerOn, blocker{}},
		{"but not while an instance in its queue is being rebuilt elsewhere", off + wish, nil, because(QueryRetriedRebuilds), "", Write, cellDown("compute-1")},
		{"an operator wants it back that had no record", "phase=returning" + wish, func(h *State) { h.ComputeAlive = false }, nil, "phase=returning owner=ctl1" + wish, PowerOn, blocker{}},
		{"and somebody evacuates it", "phase=returning" + wish, func(h *State) { h.ComputeAlive = false }, map[Query]Result{QueryOutboundEvacuations: {Blocker: found(record.ReasonInProgress)}}, "", Write, found(record.ReasonInProgress)},
		{"an operator wants it back that is on", on + wish, func(h *State) { away(h); h.Settings.ManualReturn = true }, yes(QueryHealthyDelay), on + " owner=ctl1" + wish, ReturnToService, blocker{}},
		{"an instance is headed for it whose own host somebody evacuates", on + wish, nil,
			map[Query]Result{QueryInboundEvacuations: {Blocker: cellDown("compute-1"), OK: true}}, "", Write, cellDown("compute-1")},
		{"and instances are on their way from it", on + wish, nil, map[Query]Result{QueryOutboundEvacuations: {Blocker: found(record.ReasonInProgress)}}, "", Write, found(record.ReasonInProgress)},
		{"an operator who wants it back has to restart its nova-compute", on + wish, nil, from("compute-1", nova.StatusDone),
			on + " waiting_for=" + stored(record.Join(evacuationsOpen("compute-1", record.PowerOn, []string{"a"}))), Write, evacuationsOpen("compute-1", record.PowerOn, []string{"a"})},
		{"an operator who wants it back has to switch it on", "phase=returning" + wish, func(h *State) { h.View.Nodes, h.ComputeAlive = nil, false }, yes(QueryComputeSilent),
			"phase=returning waiting_for=" + stored(record.Join(NotStarted("compute-1"))), Write, NotStarted("compute-1")},
		{"it may have been switched on a moment ago", "phase=returning" + wish, func(h *State) { h.View.Nodes, h.ComputeAlive = nil, false }, nil, "", Write, NotStarted("compute-1")},
		{"an operator has it forgotten", on + " wish=forget/1", nil, nil, on + " owner=ctl1 wish=forget/1", Forget, blocker{}},
		{"nobody knows which host it is, and it is forgotten", "phase=fenced hold=name wish=forget/1", nil, nil, "phase=fenced hold=name owner=ctl1 wish=forget/1", Forget, blocker{}},
		{"forget leaves unconfirmed requests to an owner", "phase=evacuating hold=name doubt=1 wish=forget/1", nil, nil,
			"phase=evacuating doubt=1 wish=forget/1 waiting_for=" + free, Write, blocker{}},
		{"and keeps a duplicate record until it can have one", "phase=evacuating hold=name doubt=1 wish=forget/1", nil,
			map[Query]Result{QueryNameConflict: {Blocker: SameHost("compute-1", "c1")}},
			"phase=evacuating hold=name doubt=1 wish=forget/1 waiting_for=" + stored(record.Join(SameHost("compute-1", "c1"))), Write, SameHost("compute-1", "c1")},
		{"but deletes a record that can have none", "phase=evacuating hold=name doubt=1 wish=forget/1", nil,
			map[Query]Result{QueryNameConflict: {Blocker: found(record.ReasonHostUnknown)}},
			"phase=evacuating hold=name owner=ctl1 doubt=1 wish=forget/1", Forget, blocker{}},
		{"forget finds a queued request", off + " wish=forget/1", stopped, queued,
			off + purgeDue + " waiting_for=" + purge, Write, found(record.ReasonQueuedRPC)},
		{"forget waits for the broker", off + " wish=forget/1", stopped, purging(PurgePending, yes(QueryTurn)),
			off + " wish=forget/1 waiting_for=" + stored(record.Join(purgePending("compute-1"))), Write, purgePending("compute-1")},
		{"the operator has purged the queue of a host to forget", off + " wish=forget/1" + purgeDue, stopped, queued,
			by + " wish=forget/1" + purgeDue, Forget, blocker{}},
		{"another supervisor forgets it", off + " wish=forget/1", nil, map[Query]Result{QueryTurn: {}}, "", Write, blocker{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			parse := func(text string) record.Record {
				head, wait, _ := strings.Cut(text, "waiting_for=")
				r, err := record.Parse("compute-1", head+" gen=1 since=2026-03-01T03:00:00Z updated=2026-03-01T03:00:00Z "+wait)
				if err != nil {
					t.Fatal(err)
				}
				return r
			}
			h := State{Record: parse(c.record), Self: "ctl1", HasPower: true, Now: t0, FencedAt: t0, Ownership: Ownership{State: Claimable}, Match: hostname.Match{State: hostname.Unique, Service: nova.Service{Host: "compute-1", DisabledReason: record.ReasonPrefix}}}
			h.View = cluster.View{Quorum: true, Nodes: map[string]cluster.Node{"compute-1": {Online: true, Remote: true}}}
			h.ComputeAlive = h.Power != record.PowerOff && !h.Unfinished()
			if c.known != nil {
				c.known(&h)
			}
			s, asked := decided(h, c.facts)
			for _, q := range asked {
				_, given := c.facts[q]
				tested[q] = tested[q] || given
			}
			if (s.Action == PowerOn || s.Action == ReturnToService || s.Action == ClearForcedDown || s.Action == FenceAgain) && !slices.Contains(asked, QueryCluster) {
				t.Error("what the cluster said before may be minutes old, and it is not asked again")
			}
			if waits, _ := s.Turn.(blocker); waits != c.waits || s.Action != c.do {
				t.Errorf("%#v, act %d: expected %#v, act %d", waits, s.Action, c.waits, c.do)
			}
			if c.record == on && !c.waits.IsZero() {
				wanted := h
				wanted.Request = record.RequestAdmit
				s, _ := decided(wanted, c.facts)
				if listed := slices.Contains(overruled, c.name); listed != (s.Action == ReturnToService) {
					t.Errorf("an operator who wants it back overrules this: %v; overruled has it: %v", !listed, listed)
				}
			}
			if running := h; h.Unfinished() && h.Hold != record.HeldByGuard { // else nothing was sent
				running.ComputeAlive = true
				if s, _ := decided(running, c.facts); !s.IsZero() && !s.Next.Unfinished() {
					t.Errorf("its instances are still there, and it counts as evacuated: %s", s.Next.Encode())
				}
			}
			if s.Next.Updated = t0; c.next != "" {
				want := parse(c.next)
				if c.do == PowerOn {
					want = want.PoweringOn(want.Owner, t0)
				}
				if s.Next != want {
					t.Errorf("%s\nexpected %s", s.Next.Encode(), want.Encode())
				}
			}
			if c.next == "" && c.waits.IsZero() && c.do == Write && s.Next != (record.Record{Updated: t0}) {
				t.Errorf("%s, and nothing was to be done", s.Next.Encode())
			}
		})
	}
	for q, is := range tested {
		if !is {
			t.Errorf("%q: no case has another answer than that nothing is in the way", q)
		}
	}
}

// The catalog of messages does not notice one that no decision ever returns.
func TestEachBlockerHasACase(t *testing.T) {
	read := func(names ...string) (all string) {
		for _, name := range names {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			all += string(text)
		}
		return all
	}
	decisions := read("decide.go", "release.go", "return_to_service.go", "flapping.go", "hold.go", "vetoes.go",
		"compute_restart.go")
	cases := read("decide_test.go", "compute_restart_test.go")
	for _, m := range regexp.MustCompile(`(?m)^func (\w+)\(`).FindAllStringSubmatch(read("messages.go"), -1) {
		returned := regexp.MustCompile(`return .*\b` + m[1] + `\(`).MatchString(decisions)
		if returned && !strings.Contains(cases, m[1]+"(") {
			t.Errorf("no case of TestDecide shows when a host waits for %s", m[1])
		}
	}
}

// found returns a blocker as a query or the guard would.
func found(reason record.Reason) blocker {
	return blocker{Reason: reason, Problem: "It is blocked.", Next: "It waits.", Action: "Unblock it."}
}

// stored returns the keys with which a record ends that has a status.
func stored(s record.Status) string {
	_, keys, _ := strings.Cut(record.Record{Status: s}.Encode(), " reason=")
	return "reason=" + keys
}

var t0 = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
