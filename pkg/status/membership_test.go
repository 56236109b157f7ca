package status_test

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

func TestAnOnlineMemberNeedsNoPowerOn(t *testing.T) {
	const advice = "the record's advice"
	member := cluster.Node{Online: true}
	for _, c := range []struct {
		node            cluster.Node
		reason          record.Reason
		cause           status.Cause
		recorded, shown string
		keepsAdvice     bool
	}{
		{member, record.ReasonPowerOn, "", "off", "on", false},
		{member, record.ReasonPowerOn, "", "on", "on", false},
		{member, record.ReasonPowerOn, "", "running", "running", false},
		{member, record.ReasonPowerOn, status.Rebooted, "running", "running", true},
		{member, record.ReasonPurgePending, "", "off", "on", true},
		{cluster.Node{}, record.ReasonPowerOn, "", "on", "on", true},
		{cluster.Node{Online: true, Unclean: true}, record.ReasonPowerOn, "", "off", "off", true},
		{cluster.Node{Online: true, Remote: true}, record.ReasonPowerOn, "", "off", "off", true},
	} {
		h := status.Host{Host: "ctl1", Power: c.recorded, Reason: c.reason, Cause: c.cause, WaitingFor: advice}.
			WithMembership(cluster.View{Nodes: map[string]cluster.Node{"ctl1": c.node}})
		if h.Power != c.shown || (h.WaitingFor == advice) != c.keepsAdvice {
			t.Errorf("%+v: power is %s, and it waits for: %s", c, h.Power, h.WaitingFor)
		}
	}
}
