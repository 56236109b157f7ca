package status

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestFailedInstancesAreRetriedOnlyDuringTheEvacuation(t *testing.T) {
	for phase, want := range map[record.Phase]string{record.Evacuating: "2 failed and being retried", record.Returning: "2 not running"} {
		var h Host
		h.Phase, h.Failed = phase, 2
		if got := (Pace{}).progress(h, time.Time{}); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: %q", phase, got)
		}
	}
}
