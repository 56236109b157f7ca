package check

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// MasakariReportMaxAge is how long a report of Masakari's host monitor counts as evidence that the monitor is running.
const MasakariReportMaxAge = 7 * 24 * time.Hour

// checkMasakari checks whether Masakari evacuates the same hosts. It resets an instance that is being rebuilt, and
// evacuates it again (masakari/engine/drivers/taskflow/host_failure.py). nova-evac cannot prevent that.
func (ck *checker) checkMasakari(f Facts, h computeHosts) {
	c := f.Cloud
	if c == nil || !c.Reached {
		return
	}
	isOutside := func(s nova.Service) bool {
		return f.Cluster != nil && !slices.ContainsFunc(h.nodes, func(n node) bool { return n.match.Service.Host == s.Host })
	}
	ours := lists.Without(c.Services.Value, isOutside)
	active, maybeActive := nova.MasakariOverlap(ours, c.Masakari.Value)
	const remedy = "stop masakari-hostmonitor on every machine, or remove the hosts from their segments"
	switch {
	case len(active) > 0:
		ck.add(Warning, Masakari, "",
			"Masakari has recently reported or disabled "+abridged(active)+
				". If both Masakari and nova-evac evacuate, instances can run on two hosts (split brain)", remedy)
	case len(maybeActive) > 0:
		ck.add(Hint, Masakari, "",
			"Masakari has "+abridged(maybeActive)+
				" in a failover segment. If its host monitor runs, both Masakari and nova-evac evacuate, "+
				"and instances can run on two hosts (split brain)", remedy)
	case c.Masakari.Err != nil:
		ck.add(Hint, Masakari, "",
			"The catalogue lists Masakari, but its hosts cannot be read: "+oneLine(c.Masakari.Err), remedy)
	}
}
