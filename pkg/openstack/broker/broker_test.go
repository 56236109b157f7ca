package broker

import (
	"errors"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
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
		want  Confirmation
		kinds string
	}{
		{"YYY", ByAllNodes, ""},
		{"YY", ByAllNodes, ""},
		{"Y", ByRunningNodes, ""},
		{"YDY", ByRunningNodes, ""},
		{"YYYDU", ByMajority, ""},
		{"YDD", Unconfirmed, "U"},
		{"YUY", ByMajority, ""},
		{"RYY", ByMajority, ""},
		{"YYM", ByMajority, ""},
		{"YYYUU", ByMajority, ""},
		{"YYN", Unconfirmed, "N"},
		{"UNM", Unconfirmed, "N"},
		{"YU", Unconfirmed, "U"},
		{"YUU", Unconfirmed, "U"},
		{"YYUU", Unconfirmed, "U"},
		{"uuu", Unconfirmed, "U"},
		{"UUU", Unconfirmed, "U"},
		{"RRR", Unconfirmed, "R"},
		{"RRU", Unconfirmed, "RU"},
		{"M", Unconfirmed, "M"},
		{"MMU", Unconfirmed, "M"},
		{"mmm", Unconfirmed, "M"},
		{"MUU", Unconfirmed, "U"},
		{"MMY", Unconfirmed, "U"},
		{"MMu", Unconfirmed, "U"},

		{"", Unconfirmed, "M"},
		{"MMM YYY", ByAllNodes, ""},
		{"mmm YYY", ByAllNodes, ""},
		{"YYY YYY", ByAllNodes, ""},
		{"MMU YYY", ByMajority, ""},
		{"M YYY", ByRunningNodes, ""},
		{"YYU YYY", ByMajority, ""},
		{"MMM MMM", Unconfirmed, "M"},
		{"MMM UUU", Unconfirmed, "U"},
		{"MMM NNN", Unconfirmed, "N"},
		{"YYY NNN", Unconfirmed, "N"},
		{"MUU YYY", Unconfirmed, "U"},
		{"RRR YYY", Unconfirmed, "R"},
		{"F YYY", Unconfirmed, "F"},
	} {
		var verdicts []verdict
		for cell := range strings.FieldsSeq(c.cells) {
			if cell == "F" {
				verdicts = append(verdicts, verdict{err: CheckFile("/missing")})
				continue
			}
			var nodes []answer
			for _, letter := range cell {
				nodes = append(nodes, answers[letter])
			}
			verdicts = append(verdicts, judgeNodes(nodes))
		}
		if got, err := judgeCells(verdicts); got != c.want || kindsOf(err) != c.kinds || (err == nil) != (c.kinds == "") {
			t.Errorf("%s: got %v, %v; want %v, %s", c.cells, got, err, c.want, c.kinds)
		}
	}
}
