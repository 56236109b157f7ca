package check

import (
	"errors"
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

func TestCheckListsTheHostsThatNeedARestartOfNovaCompute(t *testing.T) {
	f := sound(t, nil)
	f.Supervisor.InstanceMonitor, f.Monitors = true, &InstanceMonitors{}
	f.Monitors.Marks = diskSite(f).Reports
	for host, text := range map[string]string{
		"compute-1": instancemonitor.NewerSettings("/etc/nova/nova.conf").Error(),
		"compute-2": "nova-compute does not run",
		// The monitor of 0.9.0.
		"compute-3": "/etc/nova/nova.conf has changed since nova-compute started, " +
			"so its storage is unknown until it restarts",
	} {
		report := f.Monitors.Marks[host]
		report.Answers, report.Err = true, errors.New(text)
		f.Monitors.Marks[host] = report
	}
	var got []string
	for _, finding := range Findings(f) {
		if finding.About == "restart-needed" {
			got = append(got, finding.Hosts...)
			readable(t, finding)
		}
	}
	if want := []string{"compute-1", "compute-3"}; !slices.Equal(got, want) {
		t.Errorf("hosts: got %q, want %q", got, want)
	}
}
