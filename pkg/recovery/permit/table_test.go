package permit

import (
	"strings"
	"testing"
)

var columns = []Vetoes{
	Held, Disarmed, ShutDown, ConfirmedOff, KeepOff, ClusterMaintenance, NodeMaintenance, ConnectionStopped, Standby,
	Disabled, FoundOff,
}

func TestEachActionAgainstEachVeto(t *testing.T) {
	want := map[Action]string{ // x: the veto of that column prevents the action
		PowerOn:             "x x x - x x x x x - -",
		PowerOnUncut:        "x x x x x x x x x x x",
		ColdStart:           "x x x x x x x x x x -",
		FailConnection:      "x x - - - x x x x - -",
		FenceGone:           "x x - - - x x x x x -",
		FenceUnhealthy:      "x x - - - x x x x x -",
		FenceNoBoot:         "x x - - - x x x x - -",
		FenceAfterColdStart: "x x - - - x x x x x -",
		Refence:             "x - - - - - - - - - -",
		RefenceEarly:        "x x - - - x x x x - -",
		RestartCompute:      "x x - - - x x x x - -",
		StartGuests:         "- x - - - x x - - - -",
		RestartGuest:        "- x - - - x x - - - -",
		RemoveGuest:         "x x - - - x x x x - -",
		Reconnect:           "- - - - - x x x - - -",
		Park:                "- - - - - - - x - - -",
	}
	if len(want) != len(table) || len(columns) != len(clauses) {
		t.Fatalf("the table has %d actions and %d vetoes", len(table), len(clauses))
	}
	for action, marks := range want {
		if !None.Allow(action) {
			t.Errorf("%s is never allowed", action)
		}
		for n, mark := range strings.Fields(marks) {
			veto := columns[n]
			if got := veto.Against(action); got != veto.If(mark == "x") || veto.Allow(action) != (mark == "-") {
				t.Errorf("%s, if %s: got %q, want %s", action, veto, got, mark)
			}
		}
	}
}

func TestARowThatBreaksTheRuleSaysWhy(t *testing.T) {
	for action, row := range table {
		if followsRule := row.vetoes&handsOff == handsOff; followsRule != (row.exception == "") {
			t.Errorf("%s: it follows the rule: %v; its exception: %q", action, followsRule, row.exception)
		}
	}
}

// The veto that status names decides whether it pages.
func TestAChosenWaitIsNamedFirst(t *testing.T) {
	for _, chosen := range []Vetoes{Held, Disarmed} {
		for _, other := range columns {
			if got := (chosen | other).Against(ColdStart); !got.Has(ChosenWait) {
				t.Errorf("%s, and %s: got %q", chosen, other, got)
			}
		}
	}
}
