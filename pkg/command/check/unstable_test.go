package check

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestAHostThatKeepsFailingIsAWarningWhateverFlappingSays(t *testing.T) {
	for _, limit := range []int{0, 2, 9} {
		f := cloudOf("a", "b", "c")
		f.Supervisor.Flapping = settings.Flapping{Fencings: limit, Within: 24 * time.Hour}
		for host, hoursAgo := range map[string][]time.Duration{"a": {23, 2, 1}, "b": {25, 2, 1}, "removed": {3, 2, 1}} {
			for _, hours := range slices.Concat(hoursAgo, hoursAgo) { // two instances each time
				at := noon.Add(-hours * time.Hour)
				f.Cloud.RecentEvacuations.Value = append(f.Cloud.RecentEvacuations.Value,
					nova.Migration{Source: host, Dest: "c", Status: nova.StatusCompleted, Created: at, Updated: at.Add(time.Minute)})
			}
		}
		got := slices.DeleteFunc(Findings(*f), func(one Finding) bool { return one.Topic != Unstable })
		if len(got) != 1 || got[0].Severity != Warning || got[0].About != "a" {
			t.Errorf("flapping=%d: got %+v, want a warning for a", limit, got)
		}
	}
}
