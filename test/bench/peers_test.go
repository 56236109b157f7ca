package main

import (
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

func TestScoresCompareMediansAndNoPeerWinsByGivingUp(t *testing.T) {
	s := scores{}
	for c, seconds := range map[*contender][]time.Duration{novaEvac: {40, 24, 20}, tunedNovaEvacuate: {30, 19, 32}} {
		for _, n := range seconds {
			s.add(match{contender: c, day: powerDay}, recovery{took: n * time.Second})
		}
	}
	s.add(match{contender: tunedNovaEvacuate, day: failingDay}, recovery{took: time.Minute, down: 2})
	s.add(match{contender: tunedMasakari, day: powerDay}, recovery{took: time.Second, down: 1})
	row := s.row(tunedNovaEvacuate, []day{powerDay, failingDay})
	if want := "power cut: 30 s; two failures: 2 stay down"; row != want {
		t.Errorf("row: got %q, want %q", row, want)
	}
	if got, want := s.ratio(powerDay, tunedPeers), "0.80 ×"; got != want {
		t.Errorf("ratio: got %q, want %q", got, want)
	}
}

// A run takes too long to find out only at its end that a ratio lacks a match.
func TestUsualMatchesSufficeForEachRatio(t *testing.T) {
	seconds := map[day]time.Duration{powerDay: 10, panicDay: 15, hangDay: 40}
	s := scores{}
	for _, m := range usualMatches() {
		s.add(m, recovery{took: seconds[m.day] * time.Second})
	}
	var got []string
	for _, r := range s.ratios() {
		got = append(got, r.measured)
	}
	// A panic is compared with the peers' hang.
	if want := []string{"1.00 ×", "1.00 ×", "0.38 ×", "0.38 ×", "1.00 ×", "1.00 ×"}; !slices.Equal(got, want) {
		t.Errorf("ratios: got %q, want %q", got, want)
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
	table := func(part string, players []*contender, days []day, headings ...string) {
		rows := [][]string{append([]string{""}, headings...)}
		for _, c := range players {
			row, begin := []string{c.name}, regexp.QuoteMeta("| `"+part+"` | "+c.name+" |")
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
		golden.Table(t, "../../README.md", part, rows)
	}
	table("peers", contenders, usualDays, "a power cut", "a panic that the BMC logs", "a hang that nothing logs")
	table("peers-faults", faultContenders, faultyDays, "two rebuilds fail once", "the evacuating process is killed")
}
