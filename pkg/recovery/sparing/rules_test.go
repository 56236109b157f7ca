package sparing

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

type row struct {
	add  func(*Evidence)
	want Outcome
}

// checkOrder adds the evidence of one rule after another, from the last rule to the first. Each must override all that
// was added before it.
func checkOrder(t *testing.T, e Evidence, rules []Rule, rows []row) {
	t.Helper()
	if got := Decide(e); got.Reason != "" || len(rows) != len(rules) {
		t.Fatalf("%d rows for %d rules; without evidence: %+v", len(rows), len(rules), got)
	}
	for n, row := range slices.Backward(rows) {
		row.add(&e)
		if got := Decide(e); got.Outcome != row.want || got.Reason != rules[n].Reason {
			t.Errorf("row %d: got %q because %s, want %q", n+1, got.Outcome, got.Reason, row.want)
		}
	}
}

func TestTheRulesForARemoteNode(t *testing.T) {
	checkOrder(t, Evidence{PowerAsked: true, Silent: 1}, remoteRules, []row{
		{func(e *Evidence) { e.Requested = true }, Cut},
		{func(e *Evidence) { e.MustStayOff = true }, Cut},
		{func(e *Evidence) { e.RunsSingleton = true }, Cut},
		{func(e *Evidence) { e.NoQuorum = true }, SparedSilent},
		{func(e *Evidence) { e.Power = cluster.ReportedOff }, Cut},
		{func(e *Evidence) { e.Connected = true }, Cut},
		{func(e *Evidence) { e.Probe, e.StopFailed = cluster.Connectable, true }, SparedBack},
		{func(e *Evidence) { e.PowerAsked = false }, Undecided},
		{func(e *Evidence) { e.Heartbeat = Advancing }, SparedAlive},
		{func(e *Evidence) { e.TimedOut = false }, Undecided},
		{func(e *Evidence) { e.Earlier.Outcome = SparedAlive }, SparedAlive},
		{func(e *Evidence) { e.NeverReached = true }, SparedSilent},
		{func(e *Evidence) { e.Earlier.Outcome = SparedSilent }, SparedSilent},
		{func(e *Evidence) { e.Earlier.Outcome, e.PowerWasSilent = SparedDisarmed, false }, SparedDisarmed},
		{func(e *Evidence) { e.Silent = 3 }, SparedSilent},
		{func(e *Evidence) { e.Earlier.Outcome = SparedNoDevice }, SparedNoDevice},
		{func(e *Evidence) { e.PowerWasSilent = true }, SparedNoDevice},
		{func(e *Evidence) { e.PowerUnconfirmed = true }, Undecided},
		{func(e *Evidence) { e.Disarmed = true }, SparedDisarmed},
		{func(e *Evidence) { e.Crashed = true }, Cut},
		{func(e *Evidence) { e.TimedOut = true }, Cut},
	})
}

func TestTheRulesForAFullMember(t *testing.T) {
	checkOrder(t, Evidence{Member: true, PowerAsked: true}, memberRules, []row{
		{func(e *Evidence) { e.NoLevels = true }, SparedSilent},
		{func(e *Evidence) { e.Requested = true }, Cut},
		{func(e *Evidence) { e.NoQuorum = true }, SparedSilent},
		{func(e *Evidence) { e.UncleanOnline = false }, SparedBack},
		{func(e *Evidence) { e.StopFailed = true }, Cut},
		{func(e *Evidence) { e.InCorosync, e.UncleanOnline = true, true }, Undecided},
		{func(e *Evidence) { e.Power = cluster.ReportedOff }, Cut},
		{func(e *Evidence) { e.PowerWasSilent = true }, SparedNoDevice},
		{func(e *Evidence) { e.PowerUnconfirmed = true }, Undecided},
		{func(e *Evidence) { e.Crashed = true }, Cut},
		{func(e *Evidence) { e.TimedOut = true }, Cut},
	})
}

func TestAHostThatWasSparedAsDisarmedGetsTheUsualWaitOnceArmed(t *testing.T) {
	e := Evidence{Earlier: Verdict{Outcome: SparedDisarmed}, Silent: 1, PowerAsked: true, Heartbeat: Ended}
	during := Decide(e).Outcome
	e.TimedOut = true
	if after := Decide(e).Outcome; during != Undecided || after != Cut {
		t.Errorf("got %q during the wait, and %q after it", during, after)
	}
}

func TestNoCutRestsOnAnOldAnswer(t *testing.T) {
	for _, power := range []cluster.PowerStatus{cluster.ReportedOn, cluster.ReportedOff, cluster.PowerUnknown} {
		for _, isMember := range []bool{false, true} {
			e := Evidence{Member: isMember, Silent: 1, TimedOut: true, PowerAsked: true, Power: power}
			e.PowerAge = 25 * time.Second
			fresh := Decide(e).Outcome
			e.PowerAge++
			if old := Decide(e).Outcome; fresh != Cut || old != Undecided || e.fallback().Outcome == Cut {
				t.Errorf("%+v: got %q in time, then %q, and at last %q", e, fresh, old, e.fallback().Outcome)
			}
		}
	}
}

func TestHowManySilentHostsAreSpared(t *testing.T) {
	for _, c := range []struct {
		silent, hosts int
		want          Outcome
	}{{1, 1, Cut}, {1, 2, Cut}, {2, 2, SparedSilent}, {2, 3, SparedSilent}, {2, 4, Cut}, {3, 100, SparedSilent}} {
		e := Evidence{Others: make([]string, c.hosts-1), Silent: c.silent, PowerAsked: true, TimedOut: true}
		if got := Decide(e).Outcome; got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
