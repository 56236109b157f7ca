package supervisor

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/settings"
)

// decided asks for decisions until there is a step, and returns it with the questions on the way. It answers a
// question from facts, or else so that nothing is in the way.
func decided(h hostState, facts map[query]result) (s step, asked []query) {
	h.results = map[query]result{}
	for s = decide(h); s.query != ""; s = decide(h) {
		asked = append(asked, s.query)
		a, given := facts[s.query]
		if !given && s.query == queryTurn {
			a.ok = true
		}
		h.results[s.query], h.fresh = a, h.fresh || s.query == queryCluster
	}
	return s, asked
}

// Each case has the state of a host, from its fencing until it is let in, and the step that follows.
func TestWhatBecomesOfAHost(t *testing.T) {
	from := func(source string, statuses ...nova.Status) map[query]result {
		var all []nova.Migration
		for n, status := range statuses {
			all = append(all, nova.Migration{Instance: string(rune('a' + n)), Source: source, Status: status})
		}
		return map[query]result{queryEvacuations: {evacuations: all}}
	}
	because := func(q query) map[query]result { return map[query]result{q: {blocker: cellDown("compute-1")}} }
	yes := func(q query) map[query]result { return map[query]result{q: {ok: true}} }
	away := func(h *hostState) { h.view.Nodes = map[string]cluster.Node{"compute-1": {Remote: true}} }
	// It is on by its record, and its machine has been silent since a moment before or after that.
	silent := func(since, before time.Duration) func(*hostState) {
		return func(h *hostState) {
			away(h)
			h.computeAlive, h.Updated = false, h.now.Add(-since)
			h.unreachableSince = h.Updated.Add(-before)
		}
	}
	// Its nova-compute is silent, and it is forced down and disabled.
	wrapped := func(h *hostState) { h.computeAlive, h.match.Service.ForcedDown = false, true }
	overdue := func(facts map[query]result) map[query]result {
		facts[queryComputeOverdue] = result{ok: true}
		return facts
	}
	free := stored(record.AwaitingOwner)
	skipped := " skipped=2 waiting_for=" + stored(record.Join(record.NoActionNeeded(record.ReasonInstancesSkipped, "Two stay.", "")))
	// It was powered on for its instances, and Nova hears only another host.
	burnt := func(h *hostState) {
		silent(time.Minute, -time.Second)(h)
		h.computeSilent, h.match.Service.ForcedDown, h.cloud.Services = true, true, []nova.Service{{Host: "compute-2", Up: true}}
	}
	stranded := func(facts map[query]result) map[query]result {
		facts[queryStranded] = result{count: 2}
		return facts
	}
	duplicate := func(h *hostState) { h.duplicateOf, h.Unreleased, h.computeAlive = "node-1", true, false }
	purge := stored(record.Join(queuedUserRequest("compute-1", "compute-1", "web-1", "stop")))
	const (
		off = "phase=evacuated"
		on  = "phase=returning back=yes"
		by  = "phase=evacuated owner=ctl1"

		claimed = "phase=evacuating owner=ctl1 claim=ctl1/mm75wio0/1048576"
		wish    = " wish=admit/1"
	)
	// These obstacles keep a host that is on from service, unless an operator wants it back.
	overruled := []string{
		"it is joining the cluster", "an instance of another host is headed for it", "an operator lets it in",
		"it was fenced too often", "it has not been well for long",
	}
	storm := tooManyHosts(outage{unnamed: 3, all: 3}, 1)
	coldStart := func(h *hostState) { h.fencedAtColdStart, h.guard.guard = true, storm }
	again := "phase=evacuating waiting_for=" + free
	tested := map[query]bool{queryCluster: true} // by question: whether a case has an answer of its own
	for _, c := range []struct {
		name   string
		record string
		known  func(*hostState) // changes a host with which all is well; nil: nothing
		facts  map[query]result
		next   string // the record that has to follow; empty: no change
		do     action
		waits  blocker
	}{
		// The host was fenced, and its evacuation is held.
		{"the guard has passed", "phase=fenced hold=guard", nil, nil, "phase=fenced waiting_for=" + free, write, blocker{}},
		{"the guard has passed, whatever the words are", "phase=fenced hold=guard waiting_for=" + free, nil, nil, "phase=fenced waiting_for=" + free, write, blocker{}},
		{"the guard has passed, and the host is on", "phase=fenced hold=guard back=yes", nil, nil, "phase=fenced back=yes hold=source waiting_for=" + free, write, blocker{}},
		{"the guard holds it", "phase=fenced hold=guard", func(h *hostState) { h.guard.guard = inMaintenance() }, nil, "", write, inMaintenance()},
		{"an operator has disarmed it", "phase=fenced hold=guard", func(h *hostState) { h.guard.disarmed = []record.Disarmed{{Host: record.AllHosts, Reason: "work"}} }, nil, "", write,
			duringMaintenance(record.Disarmed{Host: record.AllHosts, Reason: "work"})},
		{"it is back with its instances", "phase=fenced hold=guard", func(h *hostState) { h.computeAlive, h.guard.guard = true, inMaintenance() }, nil, on + " owner=ctl1", returnToService, blocker{}},
		{"it is known which host it is", "phase=fenced hold=name", nil, nil, "phase=fenced waiting_for=" + free, write, blocker{}},
		{"it is not known which host it is", "phase=fenced hold=name", nil, because(queryNameConflict), "", write, cellDown("compute-1")},

		// The cluster has fenced the host at a cold start.
		{"it keeps its instances", "phase=fenced hold=guard", coldStart, map[query]result{queryColdStart: {ok: true, count: 2}},
			"phase=returning total=2 skipped=2 cold=1 gate_closed=" + t0.Format(time.RFC3339) + " updated=" + t0.Format(time.RFC3339) +
				" waiting_for=" + stored(record.Join(fencedAtColdStart("compute-1"))), write, blocker{}},
		{"it was powered on at an earlier cold start", "phase=fenced hold=guard gen=2 cold=1", coldStart, yes(queryColdStart), "", write, storm},
		{"it had shut down before a cold start", "phase=fenced hold=guard shutdown=yes", coldStart, yes(queryColdStart), "", write, storm},
		{"no host is powered on at a cold start", "phase=fenced hold=guard", func(h *hostState) { coldStart(h); h.options.KeepOff = true },
			yes(queryColdStart), "", write, storm},
		{"it is in standby at a cold start", "phase=fenced hold=guard", func(h *hostState) { coldStart(h); h.leftAlone = "it is in standby" },
			yes(queryColdStart), "", write, storm},
		{"no storm holds it at a cold start", "phase=fenced hold=guard", func(h *hostState) { coldStart(h); h.guard.guard = inMaintenance() },
			yes(queryColdStart), "", write, inMaintenance()},
		{"it is put in standby before its power-on", "phase=returning cold=1", func(h *hostState) { h.computeAlive, h.leftAlone = false, "it is in standby" },
			nil, "", write, notPoweredOn(record.Record{Host: "compute-1"}, "it is in standby")},
		{"a request for it may be in flight", "phase=fenced hold=guard doubt=1", coldStart, yes(queryColdStart), "", write, storm},
		{"it has not booted after a cold start", on + " cold=1", func(h *hostState) { h.computeAlive = false }, nil, "", write, awaitsCompute("compute-1")},

		// Nobody evacuates the host.
		{"its evacuation begins", "phase=fenced", nil, nil, claimed, begin, blocker{}},
		{"its owner died before it had looked at Nova", "phase=evacuating owner=ctl2", func(h *hostState) { h.owner.unconfirmed = true }, nil, claimed + " doubt=1", begin, blocker{}},
		{"its owner died in the middle", "phase=evacuating owner=ctl2 total=5 done=1", nil, nil, claimed + " total=5 done=1", resume, blocker{}},
		{"an operator has had it resumed", "phase=fenced hold=resumed", nil, nil, claimed + " hold=resumed", resume, blocker{}},
		{"it is held, and its owner is dead", "phase=evacuating owner=ctl2 hold=operator", func(h *hostState) { h.owner = ownership{state: orphaned, unconfirmed: true} }, nil,
			"phase=evacuating hold=operator doubt=1", write, blocker{}},

		// The host is evacuated, and off.
		{"it is powered on", off, nil, nil, by, powerOn, blocker{}},
		{"an operator powers it on", off, func(h *hostState) { h.options.KeepOff = true }, nil, "", write, manualPowerOn("compute-1", "compute-1")},
		{"the cluster is in maintenance mode", off, func(h *hostState) { h.view.Maintenance = true }, nil, "", write, powerInMaintenance()},
		{"an operator powers it on, and instances stay", off + " skipped=2", func(h *hostState) { h.options.KeepOff = true }, nil, "", write, manualPowerOn("compute-1", "compute-1")},
		{"the operator has purged the queue, and a rebuild is being retried", off + wish + " waiting_for=" + purge, nil, because(queryRetriedRebuilds), "", write, blocker{}},
		{"the reason for what was left is worth more", off + skipped, func(h *hostState) { h.view.Maintenance = true }, nil, "", write, blocker{}},
		{"a message waits that another host's evacuation has left", off, nil, because(queryQueuedRebuilds), "", write, cellDown("compute-1")},
		{"it was tried a moment ago", off, func(h *hostState) { h.powerOnTried = h.now.Add(-powerOnRetryInterval / 2) }, nil, "", write, blocker{}},
		{"another supervisor does it", off, nil, map[query]result{queryTurn: {}}, "", write, blocker{}},
		{"somebody else evacuates what was left", off, nil, yes(queryForeignEvacuations), again, write, blocker{}},
		{"instances have come to it", off, nil, yes(queryLateArrivals), again, write, blocker{}},
		{"an instance was being moved to it", off, nil, because(queryInboundMigrations), "", write, cellDown("compute-1")},
		{"the record goes on to ask for its queue to be emptied, whatever else it waits for", off + " waiting_for=" + purge,
			func(h *hostState) { h.view.Maintenance = true }, nil, "", write, blocker{}},
		{"that was long ago", off, func(h *hostState) { h.fenced = h.now.Add(-time.Hour) }, because(queryInboundMigrations), by, powerOn, blocker{}},
		{"a user's message waits for it", off, nil, because(queryQueuedRPCs), "", write, cellDown("compute-1")},
		{"a command after the evacuation has not reported a purge", off + " claim=c1", func(h *hostState) { h.options.Commands.After = Program([]string{"/bin/true"}, 0) },
			because(queryQueuedRPCs), "", write, cellDown("compute-1")},
		{"it has", off + " claim=c1 purged=c1", nil, because(queryQueuedRPCs), by + " claim=c1 purged=c1", powerOn, blocker{}},
		{"it has, and an older version has evacuated more since", off + " claim=c2 purged=c1", nil, because(queryQueuedRPCs), "", write, cellDown("compute-1")},
		{"it has been off for long, and instances can leave it", off, func(h *hostState) { h.now = h.now.Add(time.Hour) }, yes(queryMovableInstances), again, write, blocker{}},
		{"this supervisor carries it", on, func(h *hostState) { h.claimed = true }, nil, "", write, blocker{}},
		{"somebody may still carry it", off, func(h *hostState) { h.owner = ownership{} }, nil, "", write, blocker{}},
		{"it has another record, which goes first", off, func(h *hostState) { h.duplicateOf = "node-1" }, nil, "", write, sameHost("compute-1", "node-1")},
		{"its second record holds the gate", off, duplicate, yes(queryGate), by + " gate_closed=2026-03-01T03:00:00Z", releaseGate, blocker{}},
		{"its second record holds no gate", on + wish, duplicate, nil, "", write, sameHost("compute-1", "node-1")},
		{"Nova does not list it", off, func(h *hostState) { h.match.State = hostname.Unknown }, nil, "", write, notListed("compute-1")},
		{"the cluster cannot power it on", off, func(h *hostState) { h.view.Nodes = nil; h.computeAlive = false }, nil, "", write, notStarted("compute-1")},

		// The host is on.
		{"it is let in", on, nil, from("compute-1", nova.StatusCompleted, nova.StatusError, nova.StatusFailed), on + " owner=ctl1", returnToService, blocker{}},
		{"it is no node of the cluster", on, func(h *hostState) { h.view.Nodes = nil }, nil, on + " owner=ctl1", returnToService, blocker{}},
		{"another host's evacuations", on, nil, from("compute-2", nova.StatusDone), on + " owner=ctl1", returnToService, blocker{}},
		{"its cell is down", on, func(h *hostState) { h.match.Service.Partial = true; away(h) }, nil, "", write, cellDown("compute-1")},
		{"it is not online in the cluster, and evacuations of it are not completed", on, away, from("compute-1", nova.StatusDone), "", write, notMember("compute-1")},
		{"it is joining the cluster", on, func(h *hostState) { h.view.Nodes = map[string]cluster.Node{"compute-1": {Online: true, Pending: true}} }, nil, "", write, notMember("compute-1")},
		{"its nova-compute is silent", on, func(h *hostState) { h.computeAlive = false }, nil, "", write, notStarted("compute-1")},
		{"it does not answer, although it was powered on", on, silent(powerOnTimeout, time.Second), nil, on + " owner=ctl1", powerOn, blocker{}},
		{"and Nova shows an evacuation from it", on, silent(powerOnTimeout, time.Second), yes(queryForeignEvacuations), "phase=evacuating back=yes waiting_for=" + free, write, blocker{}},
		{"it may still boot", on, silent(powerOnTimeout-time.Second, time.Second), nil, "", write, notMember("compute-1")},
		{"it has answered, and somebody has switched it off", on, silent(powerOnTimeout, -time.Second), nil, "", write, notMember("compute-1")},
		{"and an operator wants it back", on + wish, silent(2*powerOnTimeout, -time.Second), nil, on + " owner=ctl1" + wish, powerOn, blocker{}},
		{"it boots, and its record says why instances stay", on + skipped, silent(powerOnTimeout-time.Second, -time.Second), nil, "", write, blocker{}},
		{"it has been off for long, and its record says why instances stay", on + " skipped=2", silent(2*powerOnTimeout, -time.Second), nil, "", write, notMember("compute-1")},
		{"instances wait for its boot", on + " skipped=2 powered=1", burnt, stranded(map[query]result{}), "", write, awaitsBoot(record.Record{Host: "compute-1"})},
		{"it has not booted", on + " skipped=2 powered=1", burnt, stranded(yes(queryBootOverdue)), "", fenceAgain, blocker{}},
		{"it has not booted, and a last check fails", on + " skipped=2 powered=1", burnt,
			stranded(map[query]result{queryBootOverdue: {ok: true}, queryNoBootBlocker: {blocker: cellDown("compute-1")}}),
			on + " skipped=2 powered=1 waiting_for=" + stored(record.Join(cellDown("compute-1"), instancesWait(record.Record{Host: "compute-1", Counts: record.Counts{Skipped: 2}}))), write, blocker{}},
		{"it has not booted, and somebody else had powered it on", on + " skipped=2", burnt, stranded(yes(queryBootOverdue)), "", write, notMember("compute-1")},
		{"it has not booted, and its instances may not move", on + " skipped=2 powered=1", burnt, yes(queryBootOverdue), "", write, notMember("compute-1")},
		{"it has not booted for the second time", on + " skipped=2 powered=2 noboot=1", func(h *hostState) { burnt(h); h.Gen = 2 }, stranded(yes(queryBootOverdue)), "", write, notMember("compute-1")},
		{"it has not joined, and its machine responds", on + " skipped=2 powered=1", func(h *hostState) { burnt(h); h.unreachableSince = time.Time{} },
			stranded(yes(queryBootOverdue)), "", write, notMember("compute-1")},
		{"it has not booted, and is disarmed", on + " skipped=2 powered=1", func(h *hostState) { burnt(h); h.disarmed = []record.Disarmed{{Host: "compute-1"}} },
			stranded(yes(queryBootOverdue)), "", write, notMember("compute-1")},
		{"an operator holds it, and it is off", off + " skipped=2 hold=operator", nil, nil, "", write, blocker{}},
		{"it was powered on again before", on, func(h *hostState) { silent(powerOnTimeout, time.Second)(h); h.retried = fencingOf(h.Record) }, nil, "", write, notMember("compute-1")},
		{"it is silent, and an operator powers it on", on, func(h *hostState) { silent(powerOnTimeout, time.Second)(h); h.options.KeepOff = true }, nil, "", write, notMember("compute-1")},
		{"it is silent during maintenance", on, func(h *hostState) { silent(powerOnTimeout, time.Second)(h); h.view.Maintenance = true }, nil, "", write, notMember("compute-1")},
		{"evacuations of it are not completed", on, nil, from("compute-1", nova.StatusDone, nova.StatusCompleted, nova.StatusAccepted, nova.StatusPreMigrating), "", write,
			evacuationsOpen("compute-1", record.PowerOn, []string{"a", "c", "d"})},
		{"and it ran meanwhile", "phase=returning back=running", nil, from("compute-1", nova.StatusDone, nova.StatusDone), "", write,
			evacuationsOpen("compute-1", record.ComputeRunning, []string{"a", "b"})},
		{"an instance of another host is headed for it", on, nil, because(queryInboundEvacuations), "", write, cellDown("compute-1")},
		{"it has rebooted while an instance was being moved to it", on, nil, because(queryInboundMigrations), "", write, cellDown("compute-1")},
		{"an operator lets it in", on, func(h *hostState) { h.options.ManualReturn = true }, nil, "", write, manualAdmit("compute-1")},
		{"it was fenced too often", on, func(h *hostState) { h.options.Flapping = settings.Flapping{Fencings: 1, Within: time.Hour} }, from("compute-1", nova.StatusCompleted), "", write, flaps("compute-1", 1, time.Hour)},
		{"it has not been well for long", on, nil, yes(queryHealthyDelay), "", write, healthyDelayPending("compute-1", 0)},
		{"another supervisor lets it in", on, nil, map[query]result{queryTurn: {}}, "", write, blocker{}},

		// The host is on, and its nova-compute may wait for forced_down to be cleared.
		{"its nova-compute may still start", on, wrapped, nil, "", write, notStarted("compute-1")},
		{"its nova-compute is overdue", on, wrapped, yes(queryComputeOverdue), on + " owner=ctl1", clearForcedDown, blocker{}},
		{"overdue, and a late request has forced it down again", on + " failed=1", func(h *hostState) { wrapped(h); h.match.Service.DisabledReason = record.ReasonPrefix },
			yes(queryComputeOverdue), on + " failed=1 owner=ctl1", clearForcedDown, blocker{}},
		{"overdue, and an operator has forced it down again", on + " failed=1", func(h *hostState) { wrapped(h); h.match.Service.DisabledReason = "repair" },
			yes(queryComputeOverdue), "", write, notStarted("compute-1")},
		{"overdue, and somebody has enabled it", on, func(h *hostState) { wrapped(h); h.match.Service.Enabled = true }, yes(queryComputeOverdue), "", write, notStarted("compute-1")},
		{"overdue, and its machine is silent", on, func(h *hostState) { wrapped(h); h.unreachableSince = h.now }, yes(queryComputeOverdue), "", write, notStarted("compute-1")},
		{"overdue, and it was tried lately", on, func(h *hostState) { wrapped(h); h.forcedUp = h.now.Add(time.Second - forceUpRetry) }, yes(queryComputeOverdue), "", write, notStarted("compute-1")},
		{"overdue, and instances are on their way from it", on, wrapped, overdue(because(queryOutboundEvacuations)), "", write, cellDown("compute-1")},
		{"overdue, and a rebuild is queued for it", on, wrapped, overdue(because(queryQueuedRebuilds)), "", write, cellDown("compute-1")},
		{"overdue, and an instance is headed for it", on, wrapped, overdue(because(queryInboundEvacuations)), "", write, cellDown("compute-1")},
		{"overdue, and an instance was being moved to it", on, wrapped, overdue(because(queryInboundMigrations)), "", write, cellDown("compute-1")},
		{"overdue, and a user's message is queued", on, wrapped, overdue(because(queryQueuedRPCs)), "", write, cellDown("compute-1")},
		{"overdue, and the operator has purged the queue", on + wish + " waiting_for=" + purge, wrapped, overdue(because(queryQueuedRPCs)),
			on + wish + " owner=ctl1 waiting_for=" + purge, clearForcedDown, blocker{}},

		// The host is in service again, and instances there are off.
		{"what is off is named", on + " failed=1", nil, map[query]result{queryDownInstances: {blocker: cellDown("compute-1"), count: 1}}, "", write, cellDown("compute-1")},
		{"one of them can be started now", on + " failed=1", nil, map[query]result{queryDownInstances: {blocker: cellDown("compute-1"), count: 1, ok: true}}, on + " failed=1 owner=ctl1", returnToService, blocker{}},
		{"Nova has refused that, as the record says", on + " failed=1", nil, map[query]result{queryDownInstances: {count: 1}}, "", write, blocker{}},
		{"all of it runs", on + " failed=1", nil, nil, on + " failed=1 owner=ctl1", returnToService, blocker{}},

		// An operator has a wish for the host.
		{"an operator wants it back: it is powered on, whatever speaks against it", off + wish, func(h *hostState) { h.options.KeepOff, h.view.Maintenance = true, true }, because(queryQueuedRebuilds), by + wish, powerOn, blocker{}},
		{"but not while an instance in its queue is being rebuilt elsewhere", off + wish, nil, because(queryRetriedRebuilds), "", write, cellDown("compute-1")},
		{"an operator wants it back that had no record", "phase=returning" + wish, func(h *hostState) { h.computeAlive = false }, nil, "phase=returning owner=ctl1" + wish, powerOn, blocker{}},
		{"and somebody evacuates it", "phase=returning" + wish, func(h *hostState) { h.computeAlive = false }, map[query]result{queryOutboundEvacuations: {blocker: outboundEvacuations(2, "compute-1")}}, "", write, outboundEvacuations(2, "compute-1")},
		{"an operator wants it back that is on", on + wish, func(h *hostState) { away(h); h.options.ManualReturn = true }, yes(queryHealthyDelay), on + " owner=ctl1" + wish, returnToService, blocker{}},
		{"an instance is headed for it whose own host somebody evacuates", on + wish, nil,
			map[query]result{queryInboundEvacuations: {blocker: cellDown("compute-1"), ok: true}}, "", write, cellDown("compute-1")},
		{"and instances are on their way from it", on + wish, nil, map[query]result{queryOutboundEvacuations: {blocker: outboundEvacuations(2, "compute-1")}}, "", write, outboundEvacuations(2, "compute-1")},
		{"an operator who wants it back has to restart its nova-compute", on + wish, nil, from("compute-1", nova.StatusDone),
			on + " waiting_for=" + stored(record.Join(evacuationsOpen("compute-1", record.PowerOn, []string{"a"}))), write, evacuationsOpen("compute-1", record.PowerOn, []string{"a"})},
		{"an operator who wants it back has to switch it on", "phase=returning" + wish, func(h *hostState) { h.view.Nodes, h.computeAlive = nil, false }, yes(queryComputeSilent),
			"phase=returning waiting_for=" + stored(record.Join(notStarted("compute-1"))), write, notStarted("compute-1")},
		{"it may have been switched on a moment ago", "phase=returning" + wish, func(h *hostState) { h.view.Nodes, h.computeAlive = nil, false }, nil, "", write, notStarted("compute-1")},
		{"an operator has it forgotten", on + " wish=forget/1", nil, nil, on + " owner=ctl1 wish=forget/1", forget, blocker{}},
		{"nobody knows which host it is, and it is forgotten", "phase=fenced hold=name wish=forget/1", nil, nil, "phase=fenced hold=name owner=ctl1 wish=forget/1", forget, blocker{}},
		{"forget leaves unconfirmed requests to an owner", "phase=evacuating hold=name doubt=1 wish=forget/1", nil, nil,
			"phase=evacuating doubt=1 wish=forget/1 waiting_for=" + free, write, blocker{}},
		{"and keeps a duplicate record until it can have one", "phase=evacuating hold=name doubt=1 wish=forget/1", nil,
			map[query]result{queryNameConflict: {blocker: sameHost("compute-1", "c1")}},
			"phase=evacuating hold=name doubt=1 wish=forget/1 waiting_for=" + stored(record.Join(sameHost("compute-1", "c1"))), write, sameHost("compute-1", "c1")},
		{"but deletes a record that can have none", "phase=evacuating hold=name doubt=1 wish=forget/1", nil,
			map[query]result{queryNameConflict: {blocker: hostUnknown("compute-1", nil)}},
			"phase=evacuating hold=name owner=ctl1 doubt=1 wish=forget/1", forget, blocker{}},
		{"another supervisor forgets it", off + " wish=forget/1", nil, map[query]result{queryTurn: {}}, "", write, blocker{}},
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
			h := hostState{Record: parse(c.record), options: &Options{Owner: "ctl1", Power: noPower{}}, now: t0, fenced: t0, owner: ownership{state: claimable}, match: hostname.Match{State: hostname.Unique, Service: nova.Service{Host: "compute-1"}}}
			h.view = cluster.View{Quorum: true, Nodes: map[string]cluster.Node{"compute-1": {Online: true, Remote: true}}}
			h.computeAlive = h.Power != record.PowerOff && !h.Unfinished()
			if c.known != nil {
				c.known(&h)
			}
			s, asked := decided(h, c.facts)
			for _, q := range asked {
				_, given := c.facts[q]
				tested[q] = tested[q] || given
			}
			if (s.do == powerOn || s.do == returnToService || s.do == clearForcedDown || s.do == fenceAgain) && !slices.Contains(asked, queryCluster) {
				t.Error("what the cluster said before may be minutes old, and it is not asked again")
			}
			if waits, _ := s.turn.(blocker); waits != c.waits || s.do != c.do {
				t.Errorf("%#v, act %d: expected %#v, act %d", waits, s.do, c.waits, c.do)
			}
			if c.record == on && !c.waits.IsZero() {
				wanted := h
				wanted.Request = record.RequestAdmit
				s, _ := decided(wanted, c.facts)
				if listed := slices.Contains(overruled, c.name); listed != (s.do == returnToService) {
					t.Errorf("an operator who wants it back overrules this: %v; overruled has it: %v", !listed, listed)
				}
			}
			if running := h; h.Unfinished() && h.Hold != record.HeldByGuard { // else nothing was sent
				running.computeAlive = true
				if s, _ := decided(running, c.facts); !s.isZero() && !s.next.Unfinished() {
					t.Errorf("its instances are still there, and it counts as evacuated: %s", s.next.Encode())
				}
			}
			if s.next.Updated = t0; c.next != "" && s.next != parse(c.next) {
				t.Errorf("%s\nexpected %s", s.next.Encode(), parse(c.next).Encode())
			}
			if c.next == "" && c.waits.IsZero() && c.do == write && s.next != (record.Record{Updated: t0}) {
				t.Errorf("%s, and nothing was to be done", s.next.Encode())
			}
		})
	}
	for q, is := range tested {
		if !is {
			t.Errorf("%q: no case has another answer than that nothing is in the way", q)
		}
	}
}

// The test of the words does not notice a reason that never applies.
func TestEachReasonToWaitHasARow(t *testing.T) {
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
	decisions, rows := read("decide.go", "guard.go"), read("decide_test.go", "guard_test.go")
	for _, m := range regexp.MustCompile(`(?m)^func (\w+)\(`).FindAllStringSubmatch(read("messages.go"), -1) {
		returned := regexp.MustCompile(`return .*\b` + m[1] + `\(`).MatchString(decisions)
		if returned && !strings.Contains(rows, m[1]+"(") {
			t.Errorf("%s: no row of decide_test.go or guard_test.go shows when a host waits for it", m[1])
		}
	}
}

type noPower struct{ Power }

// stored returns the keys with which a record ends that has a status.
func stored(s record.Status) string {
	_, keys, _ := strings.Cut(record.Record{Status: s}.Encode(), " reason=")
	return "reason=" + keys
}
