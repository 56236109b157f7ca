package bmcproof

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

var ours, neighbours, strangers, older = bmc.UUID{1, 2}, bmc.UUID{3, 4}, bmc.UUID{5, 6}, bmc.UUID{7, 8}

var proven, saidOn = Standing{HasSaidOn: true, IsProven: true}, Standing{HasSaidOn: true}

func on(machines ...bmc.UUID) bmc.Level {
	return bmc.Level{Power: cluster.ReportedOn, Machines: machines}
}

func off(machines ...bmc.UUID) bmc.Level {
	return bmc.Level{Power: cluster.ReportedOff, Machines: machines}
}

var silent = bmc.Level{Power: cluster.PowerSilent}

func TestEvidenceIsJudgedByTheUUIDsAndThePower(t *testing.T) {
	type levels = []bmc.Level
	type change = func(*evidence)
	failed := func(f Fault) verdict { return verdict{Finding: Finding{Fault: f}} }
	matched := func(id bmc.UUID) change { return func(e *evidence) { e.matched = id } }
	after := func(v verdict) change { return func(e *evidence) { e.earlier = v } }
	hasTwin := func(e *evidence) { e.others["twin"] = []bmc.UUID{ours} }
	isProven, hasSaidOn := verdict{Standing: proven}, verdict{Standing: saidOn}
	lacksUUID := func(e *evidence) { e.own = bmc.UUID{} }
	tellsNoBoot := func(e *evidence) { e.hasBootID, e.earlier = false, hasSaidOn }
	ofNeighbour := verdict{Finding: Finding{OtherHost, "n2"}}
	const open, settled = true, false
	for name, c := range map[string]struct {
		levels levels
		change change
		want   verdict
		isOpen bool
	}{
		"its own BMC":                       {levels{on(ours)}, nil, isProven, settled},
		"in another byte order":             {levels{on(bmc.UUID{14: 2, 15: 1})}, nil, isProven, settled},
		"a PDU":                             {levels{on()}, nil, hasSaidOn, settled},
		"a PDU in a second level":           {levels{on(ours), on()}, nil, hasSaidOn, settled},
		"a second level that cannot report": {levels{on(ours), {}}, nil, hasSaidOn, settled},
		"no level can report":               {levels{{}}, nil, verdict{}, settled},
		"the host has no UUID":              {levels{on(strangers)}, lacksUUID, hasSaidOn, settled},
		"hosts share the UUID":              {levels{on(ours)}, hasTwin, hasSaidOn, settled},
		"and its BMC has its own":           {levels{on(strangers)}, hasTwin, hasSaidOn, settled},

		"a neighbour's BMC":         {levels{on(neighbours)}, nil, ofNeighbour, open},
		"that is off":               {levels{off(neighbours)}, nil, ofNeighbour, open},
		"a stranger's":              {levels{on(strangers)}, nil, failed(Mismatch), settled},
		"beside its own":            {levels{on(ours, strangers)}, nil, failed(Mismatch), settled},
		"beside a silent level":     {levels{on(strangers), silent}, nil, failed(Mismatch), settled},
		"after a match":             {levels{on(strangers)}, matched(ours), failed(NoLongerMatches), open},
		"a new machine, an old BMC": {levels{on(older)}, matched(older), failed(NoLongerMatches), open},
		"a new mainboard":           {levels{on(ours)}, matched(older), isProven, settled},
		"whose BMC has its own":     {levels{on(strangers)}, matched(older), failed(Mismatch), settled},

		"off":                      {levels{off(ours)}, after(isProven), failed(SaysOff), open},
		"off in a second level":    {levels{on(ours), off()}, nil, failed(SaysOff), open},
		"off, and no boot is told": {levels{off()}, tellsNoBoot, verdict{}, open},
		"on again":                 {levels{on()}, after(failed(SaysOff)), hasSaidOn, settled},

		"silence gives no standing":                 {levels{silent}, nil, verdict{}, open},
		"nor beside a level that is on":             {levels{on(ours), silent}, nil, verdict{}, open},
		"silence keeps a standing":                  {levels{silent}, after(isProven), isProven, open},
		"silence keeps a fault":                     {levels{silent}, after(failed(SaysOff)), failed(SaysOff), open},
		"a lost UUID keeps a fault":                 {levels{on()}, after(ofNeighbour), ofNeighbour, open},
		"a lost UUID is asked for again":            {levels{on()}, matched(ours), hasSaidOn, open},
		"a UUID that only another supervisor knows": {levels{on(strangers)}, after(ofNeighbour), ofNeighbour, settled},
	} {
		e := evidence{Levels: c.levels, own: ours, others: map[string][]bmc.UUID{"n2": {neighbours}}, hasBootID: true}
		if c.change != nil {
			c.change(&e)
		}
		if got, isOpen := e.judge(); got != c.want || isOpen != c.isOpen {
			t.Errorf("%s: got %+v, open: %t; want %+v, %t", name, got, isOpen, c.want, c.isOpen)
		}
	}
}

func TestNoteKeepsItsStoredForm(t *testing.T) {
	const id = "01020000-0000-0000-0000-000000000000"
	const stored = "a," + id + " b,,says_off,0a1b2c3d c," + id + ",other_host,0a1b2c3d,a d," + id + ",no_longer_matches,ff"
	want := note{
		"a": {matched: ours}, "b": {Fault: SaysOff, fingerprint: "0a1b2c3d"},
		"c": {ours, Finding{OtherHost, "a"}, "0a1b2c3d"}, "d": {ours, Finding{Fault: NoLongerMatches}, "ff"},
	}
	if got := want.encode(); got != stored {
		t.Errorf("got %q, want %q", got, stored)
	}
	want["e"], want["f"] = entry{matched: ours}, entry{}
	got := parseNote(stored + " e," + id + ",of_a_later_release,ff,,more f")
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(entry{})); diff != "" {
		t.Error(diff)
	}
}
