package evacuate

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestListingGivesEachInstancesCause(t *testing.T) {
	l := Listing{Leftovers: map[string]string{"web": "compute-3"}}
	for want, i := range map[record.InstanceCause]Verdict{
		record.CauseLeftoverGuest: {ID: "web", State: record.InstanceFailed, Reason: RebuildFailed},
		record.CauseOverdue:       {State: record.InstanceRebuilding, Overdue: true},
		record.CauseNotBegun:      {State: record.InstanceRebuilding, Overdue: true, NotBegun: true},
		"rebuild_failed":          {State: record.InstanceFailed, Reason: RebuildFailed},
		"":                        {State: record.InstanceRebuilding, NotBegun: true},
	} {
		if got := l.CauseOf(i); got != want {
			t.Errorf("%+v has the cause %q, want %q", i, got, want)
		}
	}
}
