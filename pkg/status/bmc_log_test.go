package status

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

func TestStatusShowsTheEntriesOfABMCOnceWithTheirFailure(t *testing.T) {
	fenced := time.Date(2026, 3, 1, 3, 0, 11, 0, time.UTC)
	warnings := Warnings{
		Failed: []Failure{{Host: "c1.example.org", At: fenced}},
		BMCEntries: []HostBMCEntries{{Host: "c1.example.org", Node: "node-1", Since: fenced, Entries: []BMCEntry{
			{Time: fenced.Add(-time.Minute), Text: "memory"}, {Text: "vendor"}, {Text: "vendor"},
			{Time: fenced.Add(-time.Second), Text: "panic", IsFatal: true},
		}}},
	}
	const entries = "has logged panic at 03:00:10 UTC, memory at 02:59:11 UTC, vendor at an unknown time and 1 more."
	recordOf := func(host, node string, at time.Time) []record.Stored {
		return []record.Stored{{Record: record.NewlyFenced(host, node, record.Stamp{At: at})}}
	}
	for name, c := range map[string]struct {
		records []record.Stored
		want    string
	}{
		"its record":            {recordOf("c1", "node-1", fenced), "Its BMC " + entries},
		"no record":             {nil, "The BMC of c1.example.org " + entries},
		"another host's record": {recordOf("c2", "", fenced), "The BMC of c1.example.org " + entries},
		"a later record":        {recordOf("c1", "node-1", fenced.Add(time.Hour)), ""},
	} {
		s := Build(Sources{Records: c.records, Warnings: warnings})
		for _, width := range []int{0, 200} {
			view := s.Viewer(fenced.Add(time.Hour))
			view.Terminal = screen.Terminal{Width: width}
			got := Table(s.Hosts, view) + Notes(s.Hosts, view)
			if !strings.Contains(got, c.want) || strings.Count(got, "BMC") != strings.Count(c.want, "BMC") {
				t.Errorf("%s, width %d: want only %q in:\n%s", name, width, c.want, got)
			}
		}
	}
}
