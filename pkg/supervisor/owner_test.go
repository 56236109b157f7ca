package supervisor

import (
	"errors"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
)

// marker is Nova's marker of a generation under a claim. Generations are a minute apart.
func marker(n int, claim string) record.NovaMarker {
	return record.NovaMarker{Gen: n, ID: "a", Since: t0.Add(time.Duration(n) * time.Minute), Claim: claim}
}

// otherRecordMarker is Nova's marker of a generation of another record of the host.
func otherRecordMarker(n int, claim string) record.NovaMarker {
	w := marker(n, claim)
	w.ID = "b"
	return w
}

// inStore is a record of a generation as it stands in the store. It is evacuating, unless is names another phase.
func inStore(w record.NovaMarker, owner string, is ...any) record.Stored {
	r := record.Record{Host: "compute-1", Phase: evacuating, Gen: w.Gen, ID: w.ID, Since: w.Since}
	r.Claim, r.Owner = w.Claim, owner
	for _, what := range is {
		switch what := what.(type) {
		case record.Phase:
			r.Phase = what
		case record.Hold:
			r.Hold = what
		}
	}
	return record.Stored{Record: r}
}

const (
	fenced, evacuating, evacuated = record.Fenced, record.Evacuating, record.Evacuated
	byGuard, byHuman, bySource    = record.HeldByGuard, record.HeldByOperator, record.HeldBySource
)

var malformed = record.Stored{Err: record.ErrMalformed}

// ctl1 has the claim ctl1/b of generation 2.
func TestAClaimAndTheRecordInTheStore(t *testing.T) {
	ours := claimSnapshot{owner: "ctl1", claimed: marker(2, "ctl1/b")}
	deleting, releasing := ours, ours
	deleting.deleting, releasing.releasing = true, true
	for _, c := range []struct {
		name   string
		mine   claimSnapshot
		stored record.Stored // without a host: there is none
		lost   bool
		ended  error
	}{
		{"it stands as it was claimed", ours, inStore(marker(2, "ctl1/b"), "ctl1"), false, nil},
		{"it is no record", ours, malformed, false, nil},
		{"it is gone", ours, record.Stored{}, true, nil},
		{"it is gone, and was to be", deleting, record.Stored{}, false, nil},
		{"it went back a generation", ours, inStore(marker(1, "ctl1/a"), "ctl1"), true, nil},
		{"it went back a generation, of another owner", ours, inStore(marker(1, "ctl2/a"), "ctl2"), true, nil},
		{"it went back a generation, which was evacuated", ours, inStore(marker(1, "ctl2/a"), "", evacuated), true, nil},
		{"it has lost its owner", ours, inStore(marker(2, "ctl3/a"), ""), true, nil},
		{"it has lost its owner, and is fenced", ours, inStore(marker(2, ""), "", fenced), true, nil},
		{"its owner has just given it back", releasing, inStore(marker(2, "ctl1/b"), "", fenced, byGuard), false, errLost},
		{"its owner is about to give it back", releasing, inStore(marker(2, "ctl1/b"), "ctl1"), false, nil},
		{"it went back to an earlier claim of the same owner", ours, inStore(marker(2, "ctl1/a"), "ctl1"), true, nil},
		{"it has another owner", ours, inStore(marker(2, "ctl2/c"), "ctl2"), false, errLost},
		{"it has another owner, and is held", ours, inStore(marker(2, "ctl2/c"), "ctl2", byHuman), false, errLost},
		{"somebody else has finished it", ours, inStore(marker(2, "ctl2/c"), "", evacuated), false, errLost},
		{"the host was fenced again", ours, inStore(marker(3, "ctl1/b"), "ctl1", fenced), false, errRefenced},
		{"it was fenced again, and is held", ours, inStore(marker(3, "ctl1/b"), "ctl1", fenced, byHuman), false, errRefenced},
		{"the host was fenced again, and claimed by another", ours, inStore(marker(3, "ctl2/c"), "ctl2"), false, errLost},
		{"the host was fenced again, and has no owner", ours, inStore(marker(3, ""), "", fenced), false, errLost},
		{"it was let in and fenced, and has no owner", ours, inStore(otherRecordMarker(1, ""), "", fenced), false, errLost},
		{"it was let in and fenced, and is ours", ours, inStore(otherRecordMarker(1, "ctl1/c"), "ctl1"), false, errRefenced},
		{"an operator holds it", ours, inStore(marker(2, "ctl1/b"), "ctl1", byHuman), false, errHeld},
		{"it went back to an earlier claim, and is held", ours, inStore(marker(2, "ctl1/a"), "ctl1", byHuman), false, errLost},
		{"the guard holds it", ours, inStore(marker(2, "ctl1/b"), "ctl1", byGuard), false, errHeld},
		{"its source holds it, and it is followed", ours, inStore(marker(2, "ctl1/b"), "ctl1", bySource), false, nil},
		{"an operator has resumed it", ours, inStore(marker(2, "ctl1/b"), "ctl1", record.Resumed), false, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			lost, ended := c.mine.compare(c.stored, c.stored.Host != "" || c.stored.Err != nil)
			if lost != c.lost || !errors.Is(ended, c.ended) {
				t.Errorf("lost: %v, ended: %v", lost, ended)
			}
		})
	}
}

func TestTheLastWordIsTheOwners(t *testing.T) {
	ours := claimSnapshot{owner: "ctl1", claimed: marker(2, "ctl1/b")}
	for _, c := range []struct {
		name   string
		stored record.Stored
		which  generation
		may    bool
	}{
		{"as it was claimed", inStore(marker(2, "ctl1/b"), "ctl1"), sameGeneration, true},
		{"it went back to an earlier claim of this controller", inStore(marker(1, "ctl1/a"), "ctl1"), sameGeneration, false},
		{"it went back to another record of this controller", inStore(otherRecordMarker(1, "ctl1/a"), "ctl1"), anyGeneration, false},
		{"it is held", inStore(marker(2, "ctl1/b"), "ctl1", byHuman), sameGeneration, true},
		{"fenced again", inStore(marker(3, "ctl1/b"), "ctl1", fenced), sameGeneration, false},
		{"fenced again, and that is known", inStore(marker(3, "ctl1/b"), "ctl1", fenced), anyGeneration, true},
		{"another owner", inStore(marker(2, "ctl2/c"), "ctl2"), anyGeneration, false},
		{"no owner", inStore(marker(2, "ctl1/b"), ""), anyGeneration, false},
		{"gone", record.Stored{}, anyGeneration, false},
		{"no record", malformed, anyGeneration, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if may := ours.mayWrite(c.stored, c.stored.Host != "" || c.stored.Err != nil, c.which); may != c.may {
				t.Error(may)
			}
		})
	}
}

// views are what the cluster can say of ctl2.
var views = map[cluster.OwnerState]cluster.View{
	cluster.OwnerNodeUnknown:  {Nodes: map[string]cluster.Node{}},
	cluster.OwnerNodeUnfenced: {Nodes: map[string]cluster.Node{"ctl2": {Unclean: true}}},
	cluster.OwnerNodeUnsure:   {Nodes: map[string]cluster.Node{"ctl2": {Online: true, Pending: true}}},
	cluster.OwnerRuns: {Nodes: map[string]cluster.Node{"ctl1": {Online: true}, "ctl2": {Online: true}},
		Supervisors: map[string]bool{"ctl2": true}},
	cluster.OwnerNodeGone: {Nodes: map[string]cluster.Node{"ctl2": {}}},
	cluster.OwnerStopped:  {Nodes: map[string]cluster.Node{"ctl2": {Online: true}}},
}

func TestWhoMayClaimARecord(t *testing.T) {
	const runs, gone, stopped = cluster.OwnerRuns, cluster.OwnerNodeGone, cluster.OwnerStopped
	supervisor := func(shellGone bool) claimant {
		return claimant{"ctl1", func() bool { return shellGone }}
	}
	for _, c := range []struct {
		name      string
		shellGone bool
		owner     string
		phase     record.Phase
		hold      record.Hold
		ctl2      cluster.OwnerState
		want      lifecycle.ClaimState
		doubt     bool
	}{
		{"no controller evacuates it", false, "", fenced, "", runs, lifecycle.Claimable, false},
		{"its source holds it", false, "", evacuating, bySource, runs, lifecycle.Claimable, false},
		{"an operator holds it", false, "", evacuating, byHuman, runs, lifecycle.OnHold, false},
		{"the guard holds it, and its owner is dead", false, "ctl2", fenced, byGuard, gone, lifecycle.Orphaned, true},
		{"it is held, and its owner is letting go", false, "ctl2", evacuating, byHuman, runs, lifecycle.OnHold, false},
		{"it was held, and is evacuated", false, "", evacuated, byHuman, runs, lifecycle.Claimable, false},
		{"it is our own from before", false, "ctl1", evacuating, "", runs, lifecycle.Claimable, true},
		{"it is that of a dead shell here", true, "shell@ctl1", evacuating, "", runs, lifecycle.Claimable, true},
		{"it is that of a shell here that may live", false, "shell@ctl1", evacuating, "", runs, lifecycle.Busy, false},
		{"it is that of a shell elsewhere", true, "shell@ctl2", evacuating, "", runs, lifecycle.Busy, false},
		{"its owner's node is fenced", false, "ctl2", evacuating, "", gone, lifecycle.Claimable, true},
		{"its owner's node has no supervisor", false, "ctl2", evacuating, "", stopped, lifecycle.Claimable, true},
		{"its owner's node is not fenced", false, "ctl2", evacuating, "", cluster.OwnerNodeUnfenced, lifecycle.Busy, false},
		{"its owner's node is joining", false, "ctl2", evacuating, "", cluster.OwnerNodeUnsure, lifecycle.Busy, false},
		{"its owner's node is unknown", false, "ctl2", evacuating, "", cluster.OwnerNodeUnknown, lifecycle.Busy, false},
		{"its owner runs", false, "ctl2", evacuating, "", runs, lifecycle.Busy, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := inStore(marker(1, ""), c.owner, c.phase, c.hold).Record
			if o := supervisor(c.shellGone).ownership(r, views[c.ctl2]); o.State != c.want || o.Unconfirmed != c.doubt {
				t.Errorf("%+v", o)
			}
		})
	}
}

// Two owners at once do harm, so this holds in every phase and under every hold.
func TestNothingIsTakenOverFromAnOwnerThatMayAct(t *testing.T) {
	s := claimant{name: "ctl1"}
	for state, view := range views {
		for _, phase := range []record.Phase{fenced, evacuating, evacuated, record.Returning} {
			for _, hold := range []record.Hold{"", byGuard, byHuman, bySource, record.Resumed} {
				o := s.ownership(inStore(marker(1, "ctl2/a"), "ctl2", phase, hold).Record, view)
				if o.State == lifecycle.Claimable && (!state.Gone() || !o.Unconfirmed) {
					t.Errorf("%s hold=%s, the owner's state is %d: %+v", phase, hold, state, o)
				}
			}
		}
	}
}
