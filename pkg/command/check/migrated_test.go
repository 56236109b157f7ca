package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestAGuestThatMayHaveMigratedIsNamed(t *testing.T) {
	for _, c := range []struct {
		status nova.Status
		age    time.Duration
		named  bool
	}{
		{nova.StatusCompleted, time.Minute, true},
		{nova.StatusError, 1000 * time.Hour, true},
		{nova.StatusRunning, time.Hour, true},
		{nova.StatusRunning, 5 * time.Second, false},
	} {
		t.Run(string(c.status)+" "+c.age.String(), func(t *testing.T) {
			f := sound(t, nil)
			f.Cloud.Migrated.Value = map[string]map[string]nova.Migration{
				"compute-1": {"vm-compute-1": {Dest: "compute-2", Status: c.status, Updated: f.Now.Add(-c.age)}},
			}
			got := slices.DeleteFunc(Findings(f), func(f Finding) bool {
				return brief(f) != "warning instances guest-elsewhere"
			})
			if len(got) > 0 != c.named {
				t.Fatalf("%+v", got)
			}
			for _, finding := range got {
				readable(t, finding)
				if !strings.HasSuffix(finding.Remedy, "on compute-2: virsh domstate vm-compute-1") {
					t.Errorf("%+v", finding)
				}
			}
		})
	}
}
