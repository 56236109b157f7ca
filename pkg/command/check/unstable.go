package check

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// checkUnstableHosts reports the hosts that keep failing, unless they have been removed from Nova.
func (ck *checker) checkUnstableHosts(f Facts) {
	c := f.Cloud
	if c == nil {
		return
	}
	if err := c.RecentEvacuations.Err; err != nil && c.MigrationsErr == nil {
		ck.addQueryError(err, Hint, "Repeated failures were not checked", "os_compute_api:os-migrations:index")
	}
	failures := status.Failures(lifecycle.FailureTimes(c.RecentEvacuations.Value)).Except(f.Acknowledged)
	for _, h := range failures.UnstableHosts(f.Now.Add(c.Skew.Min), f.Supervisor.Flapping.Within) {
		if slices.ContainsFunc(c.Services.Value, func(s nova.Service) bool { return s.Host == h.Host }) {
			ck.add(Warning, Unstable, h.Host, h.WaitingFor, "to see its failures: nova-evac report")
		}
	}
	ck.checkFailureSeries(f, failures)
}
