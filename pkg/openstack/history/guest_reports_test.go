package history

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestGuestReportsForbidAStartBesideAnotherGuest(t *testing.T) {
	for name, c := range map[string]struct {
		host                   string
		state                  instancemonitor.State
		isCurrent, isConfirmed bool
		forbids, alerts        bool
	}{
		"its first report":                {"other", instancemonitor.Running, true, false, true, false},
		"it is confirmed":                 {"other", instancemonitor.Running, true, true, true, true},
		"it is paused":                    {"other", instancemonitor.Paused, true, true, true, true},
		"its monitor has fallen silent":   {"other", instancemonitor.Running, false, true, true, true},
		"the last report precedes a move": {"other", instancemonitor.Running, false, false, false, false},
		"it is off":                       {"other", instancemonitor.ShutOff, true, false, false, false},
		"it is on the instance's host":    {"OWN", instancemonitor.Running, true, true, false, false},
	} {
		reports := GuestReports{Confirmed: map[string]bool{"a": c.isConfirmed}, Hosts: []HostReport{
			{Host: c.host, IsCurrent: c.isCurrent, Domains: map[string]instancemonitor.Domain{"a": {ID: "a", State: c.state}}},
			{Host: "third", IsCurrent: true, Domains: map[string]instancemonitor.Domain{"b": {ID: "b", State: c.state}}},
		}}
		others := reports.OtherGuests("a", "own")
		alerts := others.Exist() && others.Message(record.ReasonInstancesDown, "a", "starts it").NeedsOperator()
		if others.Exist() != c.forbids || alerts != c.alerts {
			t.Errorf("%s: forbids a start: %v, alerts: %v; want %v and %v", name, others.Exist(), alerts, c.forbids, c.alerts)
		}
	}
}
