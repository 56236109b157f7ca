package check

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// The status of a host sends operators here when the evacuation of an instance keeps failing. The obstacles and the
// capacity explain most failures. This file reports the rest.

// checkFailedEvacuations reports the instances in error on hosts that are down, by their faults. It omits those that
// another finding explains: an obstacle that prevents the evacuation, or a lack of capacity.
func (ck *checker) checkFailedEvacuations(c *Cloud, losses []forecast.Loss) {
	unplaced := map[string]bool{}
	for _, loss := range losses {
		for id := range loss.ShortagesByID {
			unplaced[id] = true
		}
	}
	demandOf := c.Demands()
	for _, service := range c.Services.Value {
		var rejected []string
		byFault := map[string][]string{}
		for _, i := range c.Instances[service.Host].Value {
			if !forecast.FailedToEvacuate(i, service) {
				continue
			}
			switch d := demandOf(service.Host, i); {
			case d.Obstacle().Prevents():
			case !forecast.FoundNoHost(i):
				fault := record.Foreign(strings.ReplaceAll(i.FaultCause(), i.ID, "ID"))
				byFault[fault] = append(byFault[fault], cmp.Or(i.Name, i.ID))
			case !unplaced[i.ID]:
				rejected = append(rejected, cmp.Or(i.Name, i.ID))
			}
		}
		ck.addForInstances(Warning, Instances, service.Host, rejected,
			"found no valid host, and the APIs show no shortage. Capacity may have been freed since, or a scheduler "+
				"filter rejects the hosts (NUMA, PCI, scheduler hints)",
			"search nova-scheduler's log for 'Filtering removed all hosts', which names the filter")
		for _, fault := range slices.Sorted(maps.Keys(byFault)) {
			ck.addForInstances(Warning, Instances, service.Host, byFault[fault], "failed with this fault: "+fault,
				"'openstack server migration list --server ID' shows the destinations; see nova-compute's log there")
		}
	}
}
