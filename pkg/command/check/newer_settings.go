package check

import (
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// checkNewerSettings lists the hosts whose monitors wait for a restart of nova-compute. An installation finds many at
// once where a deployment tool writes nova.conf again without a change.
func (ck *checker) checkNewerSettings(monitors InstanceMonitors) {
	hosts := slices.DeleteFunc(slices.Sorted(maps.Keys(monitors.Marks)), func(host string) bool {
		return !instancemonitor.IsNewerSettings(monitors.Marks[host].Err)
	})
	if len(hosts) == 0 {
		return
	}
	ck.findings = append(ck.findings, Finding{Severity: Warning, Topic: Monitors, About: "restart-needed", Hosts: hosts,
		Found: "The configuration is newer than nova-compute on " + abridged(hosts) +
			". The instance monitor looks for no disk there, because Nova may still use another storage",
		Remedy: "restart nova-compute there; the guests keep running"})
}
