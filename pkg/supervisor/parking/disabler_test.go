package parking

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

func directory(services []nova.Service) hostname.Directory {
	return hostname.NewDirectory(services, "", history.Clock{})
}

func noRecords() []record.Stored { return nil }

// Until the host is forced down, a change of its service would pass for a heartbeat after its fencing.
func TestDisablerLeavesAHostAloneThatAwaitsItsEvacuation(t *testing.T) {
	fenced := func() []record.Stored { return []record.Stored{{Host: host, Phase: record.Fenced}} }
	for _, isUp := range []bool{false, true} {
		d := NewDisabler(DisablerOptions{Directory: directory, Now: time.Now, LastRecords: fenced})
		disable, _ := d.plan(Roster{inMaintenance: []string{host}}, []nova.Service{{Host: host, Enabled: true, Up: isUp}})
		if got := len(disable) > 0; got != isUp {
			t.Errorf("up is %v: disabled: got %v", isUp, got)
		}
	}
}

// Enabling a fenced host would erase its marker, and offer it to the scheduler before its return to service.
func TestEndOfMaintenanceEnablesNoFencedHost(t *testing.T) {
	const marker = " [nova-evac gen=1 id=76xfy9ex5m28 since=2026-03-01T03:00:00Z]"
	for name, c := range map[string]struct {
		marker              string
		forcedDown, enabled bool
	}{
		"it was not fenced":             {enabled: true},
		"it was fenced":                 {marker: marker, forcedDown: true},
		"its marker is on its way":      {forcedDown: true},
		"forced_down was cleared early": {marker: marker},
	} {
		service := nova.Service{Host: host, DisabledReason: nova.MaintenanceReason + c.marker, ForcedDown: c.forcedDown}
		services, nodes := []nova.Service{service}, []string{host}
		d := NewDisabler(DisablerOptions{Directory: directory, Now: time.Now, LastRecords: noRecords})
		d.plan(Roster{nodes: nodes, inMaintenance: nodes}, services)
		_, enable := d.plan(Roster{nodes: nodes}, services)
		if got := len(enable) > 0; got != c.enabled {
			t.Errorf("%s: enabled is %v, want %v", name, got, c.enabled)
		}
	}
}

func TestDisablerLeavesTheServiceOfAnOldNameAlone(t *testing.T) {
	d := NewDisabler(DisablerOptions{Directory: directory, Now: time.Now, LastRecords: noRecords})
	disable, _ := d.plan(Roster{inMaintenance: []string{host}}, []nova.Service{
		{Host: host, Enabled: true, Updated: time.Now().AddDate(0, -1, 0)},
		{Host: host + ".example.org", Enabled: true, Up: true, Updated: time.Now()},
	})
	if len(disable) > 0 {
		t.Errorf("it disables %s", disable[0].Host)
	}
}
