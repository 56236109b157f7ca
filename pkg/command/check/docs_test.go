package check

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/test/support/golden"
)

func TestTheReferenceHasTheChecks(t *testing.T) {
	explained := golden.Constants(t, "check.go", "The topics.")
	slices.SortFunc(explained, func(a, b golden.Constant) int {
		return slices.Index(topics, Topic(a.Value)) - slices.Index(topics, Topic(b.Value))
	})
	if len(explained) != len(topics) {
		t.Errorf("%d topics are explained, and there are %d", len(explained), len(topics))
	}
	rows := [][]string{{"check", "finds"}}
	for _, topic := range explained {
		rows = append(rows, []string{"`" + topic.Value + "`", topic.About})
	}
	golden.Table(t, "../../../docs/reference/checks.md", "checks", rows)
}
