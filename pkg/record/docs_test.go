package record_test

import (
	"testing"

	"github.com/nova-evac/nova-evac/test/support/golden"
)

func TestTheReferenceHasTheReasons(t *testing.T) {
	rows := [][]string{{"reason", "meaning"}}
	for _, reason := range golden.Constants(t, "reason.go", "The reasons, in the order of a host's outage.") {
		rows = append(rows, []string{"`" + reason.Value + "`", reason.About})
	}
	golden.Table(t, "../../docs/reference/reasons.md", "reasons", rows)
}
