package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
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

func TestAPlanPromisesNoRecoveryOfAGuestThatMayHaveMigrated(t *testing.T) {
	p := foreseen("vm-compute-1", "active", "", 1)
	p.To, p.MayRunOn = "compute-2", "compute-2"
	got := NewForecast(sound(t, nil), "compute-1", []evacuate.Prediction{p}, nil).Instances[0]
	if got.Outcome != forecast.Unknown || got.Obstacle == nil || got.Obstacle.ID != "guest-elsewhere" || got.To != "compute-2" {
		t.Errorf("%+v", got)
	}
}
