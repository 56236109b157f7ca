package evacuate

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// byFlavor returns the tier that an instance's flavor names.
var byFlavor = rules.Tiers{{By: rules.ByTier, Selector: rules.Rule{What: "flavor", Name: "tier"}}}

// tieredServers are instances with tiers, as "a:1 b:2".
func tieredServers(text string) []nova.Server {
	var servers []nova.Server
	for one := range strings.FieldsSeq(text) {
		id, tier, _ := strings.Cut(one, ":")
		s := server(id)
		s.ExtraSpecs = map[string]string{"tier": tier}
		servers = append(servers, s)
	}
	return servers
}

func TestTiersTakeTurns(t *testing.T) {
	const waits = "2 instances of later tiers wait for tier 1 to be running: vm-b."
	failed := func(n int) []nova.Migration {
		var all []nova.Migration
		for id := range n {
			all = append(all, evacuation(id+1, "b", nova.StatusError, ""))
		}
		return all
	}
	under := func(began time.Duration) func(*scene) {
		return func(s *scene) {
			m := evacuation(1, "b", nova.StatusPreMigrating, "d1")
			m.Created = s.Now.Add(-began)
			s.Since = t0.Add(-time.Hour)
			s.Snapshot.Servers[1].TaskState, s.Snapshot.Evacuations = "rebuild_spawning", []nova.Migration{m}
		}
	}
	// b was on its way to d1 before this fencing, and d1 is down now.
	guestLeft := func(ago time.Duration) func(*scene) {
		return func(s *scene) {
			m := evacuation(1, "b", nova.StatusPreMigrating, "d1")
			m.Created, m.Updated = s.Now.Add(-ago), s.Now.Add(-ago)
			s.Snapshot.Evacuations, s.Snapshot.Services[1].Up = []nova.Migration{m}, false
		}
	}
	arrived := func(ago time.Duration) func(*scene) {
		return func(s *scene) {
			m := evacuation(1, "gone", nova.StatusDone, "d1")
			m.Updated = s.Now.Add(-ago)
			s.Snapshot.Servers, s.Snapshot.Evacuations = tieredServers("a:2 c:2"), []nova.Migration{m}
		}
	}
	for _, c := range []struct {
		name   string
		change func(*scene)
		delay  time.Duration
		send   string
		wait   string // a part of it
	}{
		{"the first goes first, whatever the ids", nil, 0, "b", waits},
		{"the next one waits while it is rebuilt", under(time.Minute), 0, "", waits},
		{"it does not wait for a rebuild that seems to have no end", under(30 * time.Minute), 0, "a c", ""},
		{"nor for an instance that is left", func(s *scene) { s.Snapshot.Servers[1].VMState = "paused" }, 0, "a c", "vm-b stays on src"},
		{"it waits for one that waits for the host of its guest", guestLeft(5 * time.Minute), 0, "", waits},
		{"but not for ever", guestLeft(30 * time.Minute), 0, "a c", ""},
		{"it waits for one that has failed once", func(s *scene) { s.Snapshot.Evacuations = failed(1) }, 0, "b", waits},
		{"it does not wait for one that has failed twice, which is tried again all the same",
			func(s *scene) { s.Snapshot.Evacuations = failed(2) }, 0, "b a", ""},
		{"nor for one that Nova refuses", func(s *scene) {
			s.Attempts["b"] = Attempt{Refused: true, Finished: true, Failures: 2, NotBefore: s.Now.Add(time.Minute)}
		}, 0, "a c", "the request to evacuate vm-b"},
		{"it waits while Nova does not tell what has become of one",
			func(s *scene) { s.QueryErrors = map[string]error{"b": fmt.Errorf("500")} }, 0, "", waits},
		{"not for long", func(s *scene) {
			s.QueryErrors, s.QueryTimedOut = map[string]error{"b": fmt.Errorf("500")}, map[string]bool{"b": true}
		}, 0, "a c", "the state of the evacuation of vm-b"},
		{"before the first tier there is no delay", nil, time.Minute, "b", waits},
		{"the delay begins when the last instance has arrived", arrived(20 * time.Second), time.Minute, "",
			"Tier 2 starts at 03:01:40Z (tier_delay); 2 instances wait for it."},
		{"the delay is over", arrived(61 * time.Second), time.Minute, "a c", "2 starting"},
		{"a tier that has begun goes on", func(s *scene) { arrived(time.Second)(s); s.TiersBegun = map[int]bool{2: true} },
			time.Minute, "a c", "2 starting"},
		{"so it does for a new owner that sees one of it sent", func(s *scene) {
			arrived(time.Second)(s)
			s.Snapshot.Servers[0].TaskState = "rebuild_spawning"
			s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, evacuation(2, "a", nova.StatusPreMigrating, "d1"))
		}, time.Minute, "c", "2 starting"},
		{"be it one that has failed for good", func(s *scene) {
			arrived(time.Second)(s)
			s.Snapshot.Evacuations = append(s.Snapshot.Evacuations, evacuation(2, "a", nova.StatusError, ""), evacuation(3, "a", nova.StatusError, ""))
		}, time.Minute, "a c", "2 starting"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := policy
			p.Rules.Tiers, p.TierDelay = byFlavor, c.delay
			s := newScene(func(s *scene) {
				s.ForcedDownConfirmed, s.Snapshot.Tier = true, p.Rules.Tiers.Of
				s.Snapshot.Servers = tieredServers("a:2 b:1 c:2")
				if c.change != nil {
					c.change(s)
				}
			})
			situation := s.situation()
			plan := Decide(situation, p)
			var send []string
			for _, one := range plan.Send {
				send = append(send, one.ID)
			}
			if got := strings.Join(send, " "); got != c.send {
				t.Errorf("%q is sent, expected %q", got, c.send)
			}
			words := Messages(plan, situation)
			checkMessages(t, words)
			if says := record.Join(words...).String(); !strings.Contains(says, c.wait) {
				t.Errorf("it says %q, expected in it %q", says, c.wait)
			}
			if !plan.TierBegins.IsZero() && !plan.ChangesAt.Equal(plan.TierBegins) {
				t.Errorf("the next look is at %v, and the tier begins at %v", plan.ChangesAt, plan.TierBegins)
			}
		})
	}
}

// Between two polls, no instance is sent whose tier has not had its turn.
func TestTheGlancesKeepToTheTier(t *testing.T) {
	p := policy
	p.Rules.Tiers = byFlavor
	situation := newScene(func(s *scene) {
		s.ForcedDownConfirmed, s.Snapshot.Tier, s.Snapshot.Servers = true, byFlavor.Of, tieredServers("a:2 b:1 c:1 d:1 e:1 f:2")
	}).situation()
	l := NewLedger(p)
	l.observePlan(Decide(situation, p), situation)
	if !slices.Equal(queued(l), []string{"d", "e"}) {
		t.Errorf("the glances may send %v", l.queue)
	}
}

func TestTiersStopWaitingForAMissingRuleInput(t *testing.T) {
	inst := history.Instance{Server: nova.Server{ID: "a", Image: "gold"}}
	for missing, key := range map[rules.Fact]string{rules.Aggregates: "", rules.Image: imageKey("gold"), rules.RootDisk: rootDiskKey("a")} {
		i := Verdict{State: record.InstanceFailed, Reason: RuleInputMissing, Decision: rules.Decision{Missing: missing}}
		if !blocksLaterTiers(i, inst, Situation{}) || blocksLaterTiers(i, inst, Situation{QueryTimedOut: map[string]bool{key: true}}) {
			t.Errorf("query %q", key)
		}
	}
}
