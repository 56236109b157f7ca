package check

import (
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// checkFailureSeries reports that several of Nova's hosts were evacuated within flapping_time.
func (ck *checker) checkFailureSeries(f Facts, failures status.Failures) {
	past := status.Past{Evacuations: f.Cloud.RecentEvacuations.Value, Failures: maps.Clone(failures)}
	for host := range failures {
		if !slices.ContainsFunc(f.Cloud.Services.Value, func(s nova.Service) bool { return s.Host == host }) {
			delete(past.Failures, host)
		}
	}
	series := past.Warnings(f.Now.Add(f.Cloud.Skew.Min), f.Supervisor.Flapping.Within).Series
	if len(series.Hosts) > 0 {
		ck.add(Warning, Unstable, "", series.Problem(), "check the hosts' event logs. "+status.KeepFailedHostsOff)
	}
}
