package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
)

func TestFailuresOfThreeHostsAreASeries(t *testing.T) {
	for last, want := range map[string]int{"c": 1, "removed": 0} {
		f := cloudOf("a", "b", "c")
		f.Supervisor.Flapping.Within = 24 * time.Hour
		for _, host := range []string{"a", "b", last} {
			f.Cloud.RecentEvacuations.Value = append(f.Cloud.RecentEvacuations.Value,
				nova.Migration{Instance: "poison", Source: host, Status: nova.StatusDone, Created: noon.Add(-time.Hour)})
		}
		got := slices.DeleteFunc(Findings(*f), func(one Finding) bool { return one.Topic != Unstable })
		if len(got) != want || want > 0 && (got[0].Severity != Warning || !strings.Contains(got[0].Found, "poison")) {
			t.Errorf("the third host is %s: got %+v, want %d warnings that name the instance", last, got, want)
		}
		f.Acknowledged = status.Acknowledged{last: noon}
		if slices.ContainsFunc(Findings(*f), func(one Finding) bool { return one.Topic == Unstable }) {
			t.Errorf("the series warns, although the failure of %s is acknowledged", last)
		}
	}
}
