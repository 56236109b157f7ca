package setup

import (
	"context"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
)

type reportingMonitors struct {
	instancemonitor.Monitors
	machine instancemonitor.Machine
	err     error
}

func (m reportingMonitors) Report(context.Context, string) (instancemonitor.Report, error) {
	return instancemonitor.Report{Machine: m.machine}, m.err
}

func TestNewHostLacksAUUIDOnlyIfItsMonitorSaysSo(t *testing.T) {
	id := bmc.UUID{1, 2}
	for name, c := range map[string]struct {
		monitors  reportingMonitors
		want      bmc.UUID
		isRefused bool
	}{
		"it has one":  {reportingMonitors{machine: instancemonitor.Machine{UUID: id.String(), BootID: "b"}}, id, false},
		"it has none": {reportingMonitors{machine: instancemonitor.Machine{BootID: "b"}}, bmc.UUID{}, false},
		"of 0.9.0":    {reportingMonitors{}, bmc.UUID{}, true},
		"silent":      {reportingMonitors{err: instancemonitor.ErrSilent}, bmc.UUID{}, true},
	} {
		connect := func(instancemonitor.Locate) instancemonitor.Monitors { return c.monitors }
		got, err := UUIDFromMonitor(NewHost{Node: "n", Server: "n"}, connect)(t.Context())
		if got != c.want || (err != nil) != c.isRefused {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}
