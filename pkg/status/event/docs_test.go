package event

import (
	"testing"

	"github.com/nova-evac/nova-evac/test/support/golden"
)

func TestTheReferenceHasTheEvents(t *testing.T) {
	rows := [][]string{{"event", "MESSAGE_ID", ""}}
	for _, event := range golden.Constants(t, "event.go", "The events that operators are notified of.") {
		id := messageIDs[Name(event.Value)]
		if id != "" {
			id = "`" + id + "`"
		} else if Name(event.Value) != Test {
			t.Errorf("%s has no MESSAGE_ID", event.Value)
		}
		rows = append(rows, []string{"`" + event.Value + "`", id, event.About})
	}
	golden.Table(t, "../../../docs/reference/metrics.md", "events", rows)
}
