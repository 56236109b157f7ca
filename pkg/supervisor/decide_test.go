package supervisor

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/identity"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// decided asks for decisions until there is a step, and returns it with the questions on the way. It answers a
// question from facts, or else so that nothing is in the way.
func decided(h host, facts map[question]fact) (s step, asked []question) {
	h.facts = map[question]fact{}
	for s = decide(h); s.ask != ""; s = decide(h) {
		asked = append(asked, s.ask)
		a, given := facts[s.ask]
		if !given && s.ask == ourTurn {
			a.yes = true
		}
		h.facts[s.ask], h.fresh = a, h.fresh || s.ask == theCluster
	}
	return s, asked
}

// Each case has the state of a host, from its fencing until it is let in, and the step that follows.
func TestWhatBecomesOfAHost(t *testing.T) {
	from := func(source string, statuses ...nova.Status) map[question]fact {
		var all []nova.Migration
		for n, status := range statuses {
			all = append(all, nova.Migration{Instance: string(rune('a' + n)), Source: source, Status: status})
		}
		return map[question]fact{evacuations: {evacuations: all}}
	}
	because := func(q question) map[question]fact { return map[question]fact{q: {because: cellDown("compute-1")}} }
	yes := func(q question) map[question]fact { return map[question]fact{q: {yes: true}} }
	away := func(h *host) { h.view.Nodes = map[string]cluster.Node{"compute-1": {Remote: true}} }
	// It is on by its record, and its machine has been silent since a moment before or after that.
	silent := func(since, before time.Duration) func(*host) {
		return func(h *host) {
			away(h)
			h.awake, h.Updated = false, h.now.Add(-since)
			h.silent = h.Updated.Add(-before)
		}
	}
	// Its nova-compute is silent, and it is forced down and disabled.
	wrapped := func(h *host) { h.awake, h.match.Service.ForcedDown = false, true }
	overdue := func(facts map[question]fact) map[question]fact { facts[computeOverdue] = fact{yes: true}; return facts }
	free := record.AwaitingOwner.Encode()
	purge := record.Join(unreadMessage("compute-1", "compute-1", "web-1", "stop")).Encode()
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
	again := "phase=evacuating waiting_for=" + free
	tested := map[question]bool{theCluster: true} // by question: whether a case has an answer of its own
	for _, c := range []struct {
		name   string
		record string
		known  func(*host) // changes a host with which all is well; nil: nothing
		facts  map[question]fact
		next   string // the record that has to follow; empty: no change
		do     act
		waits  obstacle
	}{
		// The host was fenced, and its evacuation is held.
		{"the guard has passed", "phase=fenced hold=guard", nil, nil, "phase=fenced waiting_for=" + free, write, obstacle{}},
		{"the guard has passed, whatever the words are", "phase=fenced hold=guard waiting_for=" + free, nil, nil, "phase=fenced waiting_for=" + free, write, obstacle{}},
		{"the guard has passed, and the host is on", "phase=fenced hold=guard back=yes", nil, nil, "phase=fenced back=yes hold=source waiting_for=" + free, write, obstacle{}},
		{"the guard holds it", "phase=fenced hold=guard", func(h *host) { h.advice.guard = inMaintenance() }, nil, "", write, inMaintenance()},
		{"an operator has disarmed it", "phase=fenced hold=guard", func(h *host) { h.advice.disarmed = []record.Disarmed{{Host: record.AllHosts, Reason: "work"}} }, nil, "", write,
			duringMaintenance(record.Disarmed{Host: record.AllHosts, Reason: "work"})},
		{"it is back with its instances", "phase=fenced hold=guard", func(h *host) { h.awake, h.advice.guard = true, inMaintenance() }, nil, on + " owner=ctl1", letIn, obstacle{}},
		{"it is known which host it is", "phase=fenced hold=name", nil, nil, "phase=fenced waiting_for=" + free, write, obstacle{}},
		{"it is not known which host it is", "phase=fenced hold=name", nil, because(itsName), "", write, cellDown("compute-1")},

		// Nobody evacuates the host.
		{"its evacuation begins", "phase=fenced", nil, nil, claimed, begin, obstacle{}},
		{"its owner died before it had looked at Nova", "phase=evacuating owner=ctl2", func(h *host) { h.owner.doubt = true }, nil, claimed + " doubt=1", begin, obstacle{}},
		{"its owner died in the middle", "phase=evacuating owner=ctl2 total=5 done=1", nil, nil, claimed + " total=5 done=1", goOn, obstacle{}},
		{"an operator has had it resumed", "phase=fenced hold=resumed", nil, nil, claimed + " hold=resumed", goOn, obstacle{}},
		{"it is held, and its owner is dead", "phase=evacuating owner=ctl2 hold=operator", func(h *host) { h.owner = ownership{state: orphaned, doubt: true} }, nil,
			"phase=evacuating hold=operator doubt=1", write, obstacle{}},

		// The host is evacuated, and off.
		{"it is powered on", off, nil, nil, by, powerOn, obstacle{}},
		{"an operator powers it on", off, func(h *host) { h.options.KeepOff = true }, nil, "", write, powerOnByHand("compute-1")},
		{"the cluster is in maintenance mode", off, func(h *host) { h.view.Maintenance = true }, nil, "", write, powerInMaintenance()},
		{"the reason for what was left is worth more", off + " skipped=2", func(h *host) { h.view.Maintenance = true }, nil, "", write, obstacle{}},
		{"a message waits that another host's evacuation has left", off, nil, because(sentBefore), "", write, cellDown("compute-1")},
		{"it was tried a moment ago", off, func(h *host) { h.tried = h.now.Add(-powerEvery / 2) }, nil, "", write, obstacle{}},
		{"another supervisor does it", off, nil, map[question]fact{ourTurn: {}}, "", write, obstacle{}},
		{"somebody else evacuates what was left", off, nil, yes(sentByOther), again, write, obstacle{}},
		{"instances have come to it", off, nil, yes(whoCame), again, write, obstacle{}},
		{"an instance was being moved to it", off, nil, because(whoWasComing), "", write, cellDown("compute-1")},
		{"the record goes on to ask for its queue to be emptied, whatever else it waits for", off + " waiting_for=" + purge,
			func(h *host) { h.view.Maintenance = true }, nil, "", write, obstacle{}},
		{"that was long ago", off, func(h *host) { h.fenced = h.now.Add(-time.Hour) }, because(whoWasComing), by, powerOn, obstacle{}},
		{"a user's message waits for it", off, nil, because(itsMessages), "", write, cellDown("compute-1")},
		{"a command after the evacuation has not reported a purge", off + " claim=c1", func(h *host) { h.options.Commands.After = Program([]string{"/bin/true"}, 0) },
			because(itsMessages), "", write, cellDown("compute-1")},
		{"it has", off + " claim=c1 purged=c1", nil, because(itsMessages), by + " claim=c1 purged=c1", powerOn, obstacle{}},
		{"it has, and an older version has evacuated more since", off + " claim=c2 purged=c1", nil, because(itsMessages), "", write, cellDown("compute-1")},
		{"it has been off for long, and instances can leave it", off, func(h *host) { h.now = h.now.Add(time.Hour) }, yes(whoCanLeave), again, write, obstacle{}},
		{"this supervisor carries it", on, func(h *host) { h.claimed = true }, nil, "", write, obstacle{}},
		{"somebody may still carry it", off, func(h *host) { h.owner = ownership{} }, nil, "", write, obstacle{}},
		{"it has another record, which goes first", off, func(h *host) { h.goesFirst = "node-1" }, nil, "", write, sameHost("compute-1", "node-1")},
		{"Nova does not list it", off, func(h *host) { h.match.State = identity.Unknown }, nil, "", write, notListed("compute-1")},
		{"the cluster cannot power it on", off, func(h *host) { h.view.Nodes = nil; h.awake = false }, nil, "", write, notStarted("compute-1")},

		// The host is on.
		{"it is let in", on, nil, from("compute-1", nova.StatusCompleted, nova.StatusError, nova.StatusFailed), on + " owner=ctl1", letIn, obstacle{}},
		{"it is no node of the cluster", on, func(h *host) { h.view.Nodes = nil }, nil, on + " owner=ctl1", letIn, obstacle{}},
		{"another host's evacuations", on, nil, from("compute-2", nova.StatusDone), on + " owner=ctl1", letIn, obstacle{}},
		{"its cell is down", on, func(h *host) { h.match.Service.Partial = true; away(h) }, nil, "", write, cellDown("compute-1")},
		{"it is not online in the cluster, and evacuations of it are not completed", on, away, from("compute-1", nova.StatusDone), "", write, notMember("compute-1")},
		{"it is joining the cluster", on, func(h *host) { h.view.Nodes = map[string]cluster.Node{"compute-1": {Online: true, Pending: true}} }, nil, "", write, notMember("compute-1")},
		{"its nova-compute is silent", on, func(h *host) { h.awake = false }, nil, "", write, notStarted("compute-1")},
		{"it does not answer, although it was powered on", on, silent(powerAgain, time.Second), nil, on + " owner=ctl1", powerOn, obstacle{}},
		{"and Nova shows an evacuation from it", on, silent(powerAgain, time.Second), yes(sentByOther), "phase=evacuating back=yes waiting_for=" + free, write, obstacle{}},
		{"it may still boot", on, silent(powerAgain-time.Second, time.Second), nil, "", write, notMember("compute-1")},
		{"it has answered, and somebody has switched it off", on, silent(powerAgain, -time.Second), nil, "", write, notMember("compute-1")},
		{"and an operator wants it back", on + wish, silent(2*powerAgain, -time.Second), nil, on + " owner=ctl1" + wish, powerOn, obstacle{}},
		{"it boots, and its record says why instances stay", on + " skipped=2", silent(powerAgain-time.Second, -time.Second), nil, "", write, obstacle{}},
		{"it has been off for long, and its record says why instances stay", on + " skipped=2", silent(2*powerAgain, -time.Second), nil, "", write, notMember("compute-1")},
		{"it was powered on again before", on, func(h *host) { silent(powerAgain, time.Second)(h); h.retried = fencingOf(h.Record) }, nil, "", write, notMember("compute-1")},
		{"it is silent, and an operator powers it on", on, func(h *host) { silent(powerAgain, time.Second)(h); h.options.KeepOff = true }, nil, "", write, notMember("compute-1")},
		{"it is silent during maintenance", on, func(h *host) { silent(powerAgain, time.Second)(h); h.view.Maintenance = true }, nil, "", write, notMember("compute-1")},
		{"evacuations of it are not completed", on, nil, from("compute-1", nova.StatusDone, nova.StatusCompleted, nova.StatusAccepted, nova.StatusPreMigrating), "", write,
			evacuationsOpen("compute-1", record.PowerOn, []string{"a", "c", "d"})},
		{"and it ran meanwhile", "phase=returning back=running", nil, from("compute-1", nova.StatusDone, nova.StatusDone), "", write,
			evacuationsOpen("compute-1", record.ComputeRunning, []string{"a", "b"})},
		{"an instance of another host is headed for it", on, nil, because(headedHere), "", write, cellDown("compute-1")},
		{"it has rebooted while an instance was being moved to it", on, nil, because(whoWasComing), "", write, cellDown("compute-1")},
		{"an operator lets it in", on, func(h *host) { h.options.ManualReturn = true }, nil, "", write, admitByHand("compute-1")},
		{"it was fenced too often", on, func(h *host) { h.options.Flapping = Flapping{1, time.Hour} }, from("compute-1", nova.StatusCompleted), "", write, flaps("compute-1", 1, time.Hour)},
		{"it has not been well for long", on, nil, yes(notWellLong), "", write, notWellYet("compute-1", 0)},
		{"another supervisor lets it in", on, nil, map[question]fact{ourTurn: {}}, "", write, obstacle{}},

		// The host is on, and its nova-compute may wait for forced_down to be cleared.
		{"its nova-compute may still start", on, wrapped, nil, "", write, notStarted("compute-1")},
		{"its nova-compute is overdue", on, wrapped, yes(computeOverdue), on + " owner=ctl1", clearForcedDown, obstacle{}},
		{"overdue, and somebody has enabled it", on, func(h *host) { wrapped(h); h.match.Service.Enabled = true }, yes(computeOverdue), "", write, notStarted("compute-1")},
		{"overdue, and its machine is silent", on, func(h *host) { wrapped(h); h.silent = h.now }, yes(computeOverdue), "", write, notStarted("compute-1")},
		{"overdue, and it was tried lately", on, func(h *host) { wrapped(h); h.forcedUp = h.now.Add(time.Second - forceUpRetry) }, yes(computeOverdue), "", write, notStarted("compute-1")},
		{"overdue, and instances are on their way from it", on, wrapped, overdue(because(onTheirWay)), "", write, cellDown("compute-1")},
		{"overdue, and a rebuild is queued for it", on, wrapped, overdue(because(sentBefore)), "", write, cellDown("compute-1")},
		{"overdue, and an instance is headed for it", on, wrapped, overdue(because(headedHere)), "", write, cellDown("compute-1")},
		{"overdue, and an instance was being moved to it", on, wrapped, overdue(because(whoWasComing)), "", write, cellDown("compute-1")},
		{"overdue, and a user's message is queued", on, wrapped, overdue(because(itsMessages)), "", write, cellDown("compute-1")},
		{"overdue, and the operator has purged the queue", on + wish + " waiting_for=" + purge, wrapped, overdue(because(itsMessages)),
			on + wish + " owner=ctl1 waiting_for=" + purge, clearForcedDown, obstacle{}},

		// The host is in service again, and instances there are off.
		{"what is off is named", on + " failed=1", nil, map[question]fact{whatIsOff: {because: cellDown("compute-1"), count: 1}}, "", write, cellDown("compute-1")},
		{"one of them can be started now", on + " failed=1", nil, map[question]fact{whatIsOff: {because: cellDown("compute-1"), count: 1, yes: true}}, on + " failed=1 owner=ctl1", letIn, obstacle{}},
		{"Nova has refused that, as the record says", on + " failed=1", nil, map[question]fact{whatIsOff: {count: 1}}, "", write, obstacle{}},
		{"all of it runs", on + " failed=1", nil, nil, on + " failed=1 owner=ctl1", letIn, obstacle{}},

		// An operator has a wish for the host.
		{"an operator wants it back: it is powered on, whatever speaks against it", off + wish, func(h *host) { h.options.KeepOff, h.view.Maintenance = true, true }, because(sentBefore), by + wish, powerOn, obstacle{}},
		{"an operator wants it back that had no record", "phase=returning" + wish, func(h *host) { h.awake = false }, nil, "phase=returning owner=ctl1" + wish, powerOn, obstacle{}},
		{"and somebody evacuates it", "phase=returning" + wish, func(h *host) { h.awake = false }, map[question]fact{onTheirWay: {because: leaving(2, "compute-1")}}, "", write, leaving(2, "compute-1")},
		{"an operator wants it back that is on", on + wish, func(h *host) { away(h); h.options.ManualReturn = true }, yes(notWellLong), on + " owner=ctl1" + wish, letIn, obstacle{}},
		{"an instance is headed for it whose own host somebody evacuates", on + wish, nil,
			map[question]fact{headedHere: {because: cellDown("compute-1"), yes: true}}, "", write, cellDown("compute-1")},
		{"and instances are on their way from it", on + wish, nil, map[question]fact{onTheirWay: {because: leaving(2, "compute-1")}}, "", write, leaving(2, "compute-1")},
		{"an operator who wants it back has to restart its nova-compute", on + wish, nil, from("compute-1", nova.StatusDone),
			on + " waiting_for=" + record.Join(evacuationsOpen("compute-1", record.PowerOn, []string{"a"})).Encode(), write, evacuationsOpen("compute-1", record.PowerOn, []string{"a"})},
		{"an operator who wants it back has to switch it on", "phase=returning" + wish, func(h *host) { h.view.Nodes, h.awake = nil, false }, yes(stillSilent),
			"phase=returning waiting_for=" + record.Join(notStarted("compute-1")).Encode(), write, notStarted("compute-1")},
		{"it may have been switched on a moment ago", "phase=returning" + wish, func(h *host) { h.view.Nodes, h.awake = nil, false }, nil, "", write, notStarted("compute-1")},
		{"an operator has it forgotten", on + " wish=forget/1", nil, nil, on + " owner=ctl1 wish=forget/1", forget, obstacle{}},
		{"nobody knows which host it is, and it is forgotten", "phase=fenced hold=name wish=forget/1", nil, nil, "phase=fenced hold=name owner=ctl1 wish=forget/1", forget, obstacle{}},
		{"another supervisor forgets it", off + " wish=forget/1", nil, map[question]fact{ourTurn: {}}, "", write, obstacle{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			parse := func(text string) record.Record {
				head, wait, waits := strings.Cut(text, "waiting_for=")
				if text = head + " gen=1 since=2026-03-01T03:00:00Z updated=2026-03-01T03:00:00Z "; waits {
					text += "waiting_for=" + wait
				}
				r, err := record.Parse("compute-1", text)
				if err != nil {
					t.Fatal(err)
				}
				return r
			}
			h := host{Record: parse(c.record), options: &Options{Owner: "ctl1", Power: noPower{}}, now: t0, fenced: t0, owner: ownership{state: claimable}, match: identity.Match{State: identity.Unique, Service: nova.Service{Host: "compute-1"}}}
			h.view = cluster.View{Quorum: true, Nodes: map[string]cluster.Node{"compute-1": {Online: true, Remote: true}}}
			h.awake = h.Power != record.PowerOff && !h.Unfinished()
			if c.known != nil {
				c.known(&h)
			}
			s, asked := decided(h, c.facts)
			for _, q := range asked {
				_, given := c.facts[q]
				tested[q] = tested[q] || given
			}
			if (s.do == powerOn || s.do == letIn || s.do == clearForcedDown) && !slices.Contains(asked, theCluster) {
				t.Error("what the cluster said before may be minutes old, and it is not asked again")
			}
			if waits, _ := s.turn.(obstacle); waits != c.waits || s.do != c.do {
				t.Errorf("%#v, act %d: expected %#v, act %d", waits, s.do, c.waits, c.do)
			}
			if c.record == on && !c.waits.IsZero() {
				wanted := h
				wanted.Request = record.RequestAdmit
				s, _ := decided(wanted, c.facts)
				if listed := slices.Contains(overruled, c.name); listed != (s.do == letIn) {
					t.Errorf("an operator who wants it back overrules this: %v; overruled has it: %v", !listed, listed)
				}
			}
			if running := h; h.Unfinished() && h.Hold != record.HeldByGuard { // else nothing was sent
				running.awake = true
				if s, _ := decided(running, c.facts); !s.undecided() && !s.next.Unfinished() {
					t.Errorf("its instances are still there, and it counts as evacuated: %s", s.next.Encode())
				}
			}
			if s.next.Updated = t0; c.next != "" && s.next != parse(c.next) {
				t.Errorf("%s\nexpected %s", s.next.Encode(), parse(c.next).Encode())
			}
			if c.next == "" && c.waits.IsZero() && s.next != (record.Record{Updated: t0}) {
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
	for _, m := range messages() {
		returned := regexp.MustCompile(`return .*\b` + m.name + `\(`).MatchString(decisions)
		if returned && !strings.Contains(rows, m.name+"(") {
			t.Errorf("%s: no row of decide_test.go or guard_test.go shows when a host waits for it", m.name)
		}
	}
}

type noPower struct{ Power }
