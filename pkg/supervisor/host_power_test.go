package supervisor

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

func TestWhatIsKnownOfTheSourcesPower(t *testing.T) {
	on := record.Record{Phase: record.Evacuating, Power: record.PowerOn}
	runs := record.Record{Phase: record.Evacuating, Power: record.ComputeRunning}
	asked := sourcePower{probes: cluster.MinProbes, gateQueried: true}
	for _, c := range []struct {
		name   string
		record record.Record
		seen   sourcePower
		sign   history.Liveness
		alone  bool // nobody can ask the machine
		want   evacuate.SourceState
	}{
		{"it is silent", record.Record{}, asked, history.Silent, false, evacuate.SourceOff},
		{"it was not asked often enough", record.Record{}, sourcePower{probes: cluster.MinProbes - 1}, history.Silent, false, evacuate.SourceUnknown},
		{"nobody can ask it", record.Record{}, sourcePower{}, history.Silent, true, evacuate.SourceOff},
		{"its service has changed once", record.Record{}, asked, history.StampChanged, false, evacuate.SourceUnknown},
		{"it was heard after its fencing, and nobody can ask it", record.Record{}, sourcePower{probes: cluster.MinProbes, unprobeable: true},
			history.RecentlyUp, false, evacuate.SourceUnknown},
		{"its machine has answered", record.Record{}, sourcePower{probes: cluster.MinProbes, gateQueried: true, power: record.PowerOn},
			history.Silent, false, evacuate.SourceOn},
		{"the record says that it is on", on, asked, history.Silent, false, evacuate.SourceOn},
		{"and its service has changed once", on, asked, history.StampChanged, false, evacuate.SourceOn},
		{"and its service has changed behind its gate", on, sourcePower{gateQueried: true, gate: cluster.GateHolds},
			history.StampChanged, false, evacuate.SourceUnknown},
		{"and its gate was not asked yet", on, sourcePower{probes: cluster.MinProbes}, history.Silent, false, evacuate.SourceUnknown},
		{"and its gate holds", on, sourcePower{gateQueried: true, gate: cluster.GateHolds}, history.Silent, false, evacuate.SourceGated},
		{"and its gate was heard before", on, sourcePower{gateQueried: true, gate: cluster.GateHeard}, history.Silent, false, evacuate.SourceUnknown},
		{"its nova-compute runs, whatever the gate says", runs, sourcePower{gateQueried: true, gate: cluster.GateHolds},
			history.Silent, false, evacuate.SourceRuns},
		{"an operator has resumed it", on.Resuming(time.Time{}), asked, history.Silent, false, evacuate.SourceOn},
	} {
		c.seen.liveness = c.sign
		if got := c.seen.source(c.record, !c.alone); got != c.want {
			t.Errorf("%s: %v, expected %v", c.name, got, c.want)
		}
	}
}

func TestWhichHostIsFencedAgain(t *testing.T) {
	type state struct {
		seen   sourcePower
		record record.Record
		now    evacuate.Progress
		boots  bool
		quick  bool
	}
	for _, c := range []struct {
		name   string
		change func(*state) // of a host that was fenced a moment ago, and boots
		want   bool
	}{
		{"it has just been fenced", func(*state) {}, true},
		{"it was off for longer, and nothing was sent", func(s *state) { s.quick = false }, false},
		{"it was off for longer, and others were sent", func(s *state) { s.quick, s.now.Begun = false, true }, true},
		{"it has only been cut off", func(s *state) { s.seen.hasOutlivedFencing = true }, false},
		{"the same, and others were sent", func(s *state) { s.seen.hasOutlivedFencing, s.now.Begun = true, true }, true},
		{"nobody has seen it off just now", func(s *state) { s.boots, s.now.Begun = false, true }, false},
		{"no instance is left to run there", func(s *state) { s.now.Held = 0 }, false},
		{"a request has no answer", func(s *state) { s.now.Held, s.now.Unanswered = 0, 1 }, true},
		{"an owner has died, and the machine is still starting", func(s *state) { s.boots, s.now.Unconfirmed, s.seen.starting = false, 1, true }, true},
		{"an owner has died, and the machine has booted", func(s *state) { s.boots, s.now.Unconfirmed = false, 1 }, false},
		{"only its pacemaker_remote may have ended", func(s *state) { s.boots, s.seen.starting = false, true }, false},
		{"it was done in an earlier generation", func(s *state) { s.record.Refenced = 1 }, false},
		{"an owner that died had decided it", func(s *state) { s.record.Refenced, s.boots, s.quick, s.seen.seenDown = 2, false, false, true }, true},
		{"that owner died long ago, and the host has booted", func(s *state) { s.record.Refenced, s.boots = 2, false }, false},
		{"its gate holds", func(s *state) { s.seen.gate = cluster.GateHolds }, false},
		{"its gate was not asked", func(s *state) { s.seen.gateQueried = false }, false},
		{"its nova-compute may have started", func(s *state) { s.seen.liveness = history.StampChanged }, false},
		{"its nova-compute runs", func(s *state) { s.now.Source = evacuate.SourceRuns }, false},
	} {
		s := state{seen: sourcePower{gateQueried: true}, record: record.Record{Gen: 2, Power: record.PowerOn}, boots: true, quick: true,
			now: evacuate.Progress{Held: 1, Source: evacuate.SourceOn}}
		c.change(&s)
		if got := s.seen.shouldRefence(s.record, s.now, s.boots, s.quick); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

func TestAGateThatHoldsProvesThatTheHostHasBooted(t *testing.T) {
	e := &evacuator{claim: &claim{s: &Supervisor{facts: &facts.Facts{}, backend: inCluster{}}}}
	if !e.neverOff() {
		t.Error("nobody has seen it off")
	}
	if e.power.gate = cluster.GateHolds; e.neverOff() {
		t.Error("the gate says that it has booted")
	}
}
