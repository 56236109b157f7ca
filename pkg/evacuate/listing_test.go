package evacuate

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestListingGivesEachInstancesCause(t *testing.T) {
	l := Listing{Leftovers: map[string]string{"web": "compute-3"}}
	for want, i := range map[record.InstanceCause]Verdict{
		record.CauseLeftoverGuest: {ID: "web", State: Failed, Reason: RebuildFailed},
		record.CauseOverdue:       {State: Rebuilding, Overdue: true},
		record.CauseNotBegun:      {State: Rebuilding, Overdue: true, NotBegun: true},
		"rebuild_failed":          {State: Failed, Reason: RebuildFailed},
		"":                        {State: Rebuilding, NotBegun: true},
	} {
		if got := l.CauseOf(i); got != want {
			t.Errorf("%+v has the cause %q, want %q", i, got, want)
		}
	}
}
