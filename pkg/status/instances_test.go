package status

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

var troubled = []Instance{
	{ID: "1", Name: "slow", State: record.InstanceRebuilding, Dest: "compute-2", Cause: record.CauseOverdue},
	{ID: "2", Name: "lost", State: record.InstanceRebuilding, Cause: record.CauseNotBegun},
	{ID: "3", Name: "web", State: record.InstanceFailed, Cause: record.CauseLeftoverGuest, GuestOn: "compute-3"},
}

func TestInstanceListSaysWhetherGuestsMayBeRemoved(t *testing.T) {
	view := Viewer{Width: 100, Instances: true}
	held := Host{Host: "compute-1", Phase: Held, Power: "off", Total: 3}
	var b strings.Builder
	for _, removal := range []record.Removal{
		record.RemovalNeedsHold, record.RemovalWaits, record.RemovalUnconfirmed, record.RemovalSafe,
	} {
		b.WriteString("-- " + string(removal) + " --\n" + instances(held.WithInstances(troubled, removal), view))
	}
	isOn, notListed := held, held
	isOn.Power, notListed.InstancesError = "on", "list the compute services: timeout"
	b.WriteString("-- the host is on --\n" + instances(isOn.WithInstances(troubled, record.RemovalSafe), view))
	b.WriteString("-- Nova fails --\n" + instances(notListed, view))
	view.NoSupervisor = true
	b.WriteString("-- no supervisor --\n" + instances(held, view))
	golden.Compare(t, "testdata/instances.golden", b.String())
}

func TestNewestKeepsTheInstancesOfAnotherOwner(t *testing.T) {
	r := record.Record{Host: "compute-1", Gen: 1, Phase: record.Evacuating, Owner: "ctl2"}
	known := Host{Host: "compute-1", Gen: 1, Phase: Held}.WithInstances(troubled, record.RemovalSafe)
	h := Newest([]record.Stored{{Record: r}}, []Host{known})[0]
	if len(h.Instances) != 3 || h.Instances[2].Removable || h.GuestRemoval != "" {
		t.Errorf("got %+v, want the 3 instances, and no leave to remove a guest", h)
	}
}
