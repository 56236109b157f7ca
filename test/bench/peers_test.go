package main

import (
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

func TestScoresCompareMediansAndNoPeerWinsByGivingUp(t *testing.T) {
	s := scores{}
	for c, seconds := range map[*contender][]time.Duration{novaEvac: {40, 24, 20}, novaEvacuate: {30, 19, 32}} {
		for _, n := range seconds {
			s.add(match{contender: c, day: plainDay}, recovery{took: n * time.Second})
		}
	}
	s.add(match{contender: novaEvacuate, day: failingDay}, recovery{took: time.Minute, down: 2})
	s.add(match{contender: tunedMasakari, day: plainDay}, recovery{took: time.Second, down: 1})
	if got, want := s.row(novaEvacuate), "plain: 30 s; two failures: 2 stay down"; got != want {
		t.Errorf("row: got %q, want %q", got, want)
	}
	if got, want := s.ratio(), "0.80 ×"; got != want {
		t.Errorf("ratio: got %q, want %q", got, want)
	}
}

func TestAnInstanceIsBackOnlyIfItIsActiveElsewhere(t *testing.T) {
	got := tallyOf([]lab.Instance{
		{Host: novaHost, VMState: "active"},
		{Host: "compute-2", VMState: "active", WasRequested: true, HasTask: true},
		{Host: "compute-2", VMState: "error", WasRequested: true, HasFailed: true},
		{Host: "compute-2", VMState: "stopped", WasRequested: true},
		{Host: "compute-2", VMState: "active", WasRequested: true, HasFailed: true},
	})
	if want := (tally{requested: 4, busy: 1, failed: 2, back: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// The README copies its comparison, so that it cannot claim more than the benchmarks have measured.
func TestTheReadmeHasThePeersFigures(t *testing.T) {
	text, err := os.ReadFile("../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	rows := [][]string{{"", "nothing else fails", "two rebuilds fail once", "the evacuating process is killed"}}
	for _, c := range contenders {
		row, begin := []string{c.name}, regexp.QuoteMeta("| `peers` | "+c.name+" |")
		for _, d := range days {
			cell := regexp.MustCompile(begin + `[^|]* ` + string(d) + `: ([^;|]*\w)`)
			figure := "not run"
			if found := cell.FindSubmatch(text); found != nil {
				figure = string(found[1])
			}
			row = append(row, figure)
		}
		rows = append(rows, row)
	}
	golden.Table(t, "../../README.md", "peers", rows)
}
