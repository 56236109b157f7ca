package broker

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/safefile"
)

// kindsOf returns the kinds of an error as letters, like those of the answers below.
func kindsOf(err error) (letters string) {
	for i, kind := range []error{ErrInUse, ErrNoQueue, ErrRefused, ErrUnavailable} {
		if errors.Is(err, kind) {
			letters += "NMRU"[i : i+1]
		}
	}
	if safefile.IsLocal(err) {
		letters += "F"
	}
	return letters
}

func TestWhatTheAnswersConfirm(t *testing.T) {
	answers := map[rune]answer{
		'Y': {found: true},
		'N': {found: true, err: ErrInUse},
		'M': {err: ErrNoQueue},
		'm': {found: true, err: ErrNoQueue}, // only compute-alt exists
		'R': {err: ErrRefused},
		'U': {err: ErrUnavailable},
		'D': {down: true, err: ErrUnavailable},
		'u': {found: true, err: ErrUnavailable},
	}
	for _, c := range []struct {
		// cells has a word for each cell, and a letter for each node. F is an unusable file.
		cells string
		want  Purge
		kinds string
	}{
		{"YYY", Purge{"0", ByAllNodes}, ""},
		{"YY", Purge{"0", ByAllNodes}, ""},
		{"Y", Purge{"0", ByRunningNodes}, ""},
		{"YDY", Purge{"0", ByRunningNodes}, ""},
		{"YYYDU", Purge{"0", ByMajority}, ""},
		{"YDD", Purge{Broker: "0"}, "U"},
		{"YUY", Purge{"0", ByMajority}, ""},
		{"RYY", Purge{"0", ByMajority}, ""},
		{"YYM", Purge{"0", ByMajority}, ""},
		{"YYYUU", Purge{"0", ByMajority}, ""},
		{"YYN", Purge{Broker: "0"}, "N"},
		{"UNM", Purge{Broker: "0"}, "N"},
		{"YU", Purge{Broker: "0"}, "U"},
		{"YUU", Purge{Broker: "0"}, "U"},
		{"YYUU", Purge{Broker: "0"}, "U"},
		{"uuu", Purge{Broker: "0"}, "U"},
		{"UUU", Purge{}, "U"},
		{"RRR", Purge{}, "R"},
		{"RRU", Purge{}, "RU"},
		{"M", Purge{}, "M"},
		{"MMU", Purge{}, "M"},
		{"mmm", Purge{Broker: "0"}, "M"},
		{"MUU", Purge{}, "U"},
		{"MMY", Purge{Broker: "0"}, "U"},
		{"MMu", Purge{Broker: "0"}, "U"},

		{"", Purge{}, "M"},
		{"MMM YYY", Purge{"1", ByAllNodes}, ""},
		{"mmm YYY", Purge{"1", ByAllNodes}, ""},
		{"YYY YYY", Purge{"0", ByAllNodes}, ""},
		{"MMU YYY", Purge{"1", ByMajority}, ""},
		{"M YYY", Purge{"1", ByRunningNodes}, ""},
		{"YYU YYY", Purge{"0", ByMajority}, ""},
		{"MMM MMM", Purge{}, "M"},
		{"MMM UUU", Purge{}, "U"},
		{"MMM NNN", Purge{Broker: "1"}, "N"},
		{"YYY NNN", Purge{Broker: "0"}, "N"},
		{"MUU YYY", Purge{Broker: "1"}, "U"},
		{"RRR YYY", Purge{Broker: "1"}, "R"},
		{"F YYY", Purge{Broker: "1"}, "F"},
	} {
		var verdicts []verdict
		for i, cell := range strings.Fields(c.cells) {
			if cell == "F" {
				verdicts = append(verdicts, verdict{err: CheckFile("/missing")})
				continue
			}
			var nodes []answer
			for _, letter := range cell {
				nodes = append(nodes, answers[letter])
			}
			verdicts = append(verdicts, judgeNodes(fmt.Sprint(i), nodes))
		}
		if got, err := judgeCells(verdicts); got != c.want || kindsOf(err) != c.kinds || (err == nil) != (c.kinds == "") {
			t.Errorf("%s: got %v, %v; want %v, %s", c.cells, got, err, c.want, c.kinds)
		}
	}
}
