package status

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/screen"
	"github.com/nova-evac/nova-evac/test/golden"
)

func leftoverListing(removal evacuate.Removal) evacuate.Listing {
	return evacuate.Listing{
		Instances: []evacuate.Verdict{
			{ID: "1", Name: "slow", State: evacuate.Rebuilding, Dest: "compute-2", Overdue: true},
			{ID: "2", Name: "lost", State: evacuate.Rebuilding, Overdue: true, NotBegun: true},
			{ID: "3", Name: "web", State: evacuate.Failed, Reason: evacuate.RebuildFailed},
		},
		Leftovers: map[string]string{"3": "compute-3"}, Removal: removal,
	}
}

func TestInstanceListSaysWhetherGuestsMayBeRemoved(t *testing.T) {
	view := Viewer{Terminal: screen.Terminal{Width: 100}, Instances: true}
	held := Host{Host: "compute-1", Phase: Held, Power: "off", Counts: record.Counts{Total: 3}}
	var b strings.Builder
	for _, removal := range []evacuate.Removal{
		evacuate.RemovalNeedsHold, evacuate.RemovalWaits, evacuate.RemovalUnconfirmed, evacuate.RemovalSafe,
	} {
		b.WriteString("-- " + string(removal) + " --\n" + instances(held.WithListing(leftoverListing(removal)), view))
	}
	isOn, notListed := held, held
	isOn.Power, notListed.InstancesError = "on", "list the compute services: timeout"
	b.WriteString("-- the host is on --\n" + instances(isOn.WithListing(leftoverListing(evacuate.RemovalSafe)), view))
	b.WriteString("-- Nova fails --\n" + instances(notListed, view))
	view.NoSupervisor = true
	b.WriteString("-- no supervisor --\n" + instances(held, view))
	golden.Compare(t, "testdata/instances.golden", b.String())
}

func TestNewestKeepsTheInstancesOfAnotherOwner(t *testing.T) {
	r := record.Record{Host: "compute-1", Gen: 1, Phase: record.Evacuating, Owner: "ctl2"}
	known := Host{Host: "compute-1", Gen: 1, Phase: Held}.WithListing(leftoverListing(evacuate.RemovalSafe))
	h := Newest([]cib.Stored{{Record: r}}, []Host{known})[0]
	if len(h.Instances) != 3 || h.Instances[2].Removable || h.GuestRemoval != "" {
		t.Errorf("got %+v, want the 3 instances, and no leave to remove a guest", h)
	}
}
