package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func shutOffIn(report instancemonitor.Report) (ids []string) {
	for _, d := range report.Domains {
		if !d.IsActive() {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// checkOldDomains names the domains that are shut off on another host than their instance's. Nova refuses to rebuild
// the instance there. A host that is out of service is omitted: its nova-compute removes them when it starts.
func (ck *checker) checkOldDomains(f Facts) {
	if f.Cloud == nil {
		return
	}
	settled := settledInstances(f.Cloud)
	for _, service := range f.Cloud.Services.Value {
		host, old := service.Host, map[string]string{}
		for _, id := range f.Monitors.ShutOff[host] {
			if i, isSettled := settled[id]; isSettled && i.Host != host {
				old[id] = cmp.Or(i.Name, id)
			}
		}
		if len(old) == 0 || service.OutOfService() {
			continue
		}
		ids, names := slices.Sorted(maps.Keys(old)), slices.Sorted(maps.Values(old))
		remedy := fmt.Sprintf("if %s works on %s, run on %s: %s",
			record.QuoteName(old[ids[0]]), settled[ids[0]].Host, host, nova.UndefineCommand(ids[0]))
		if len(ids) > 1 {
			remedy += ". The next check has the next domain"
		}
		ck.addListing(Warning, Monitors, host, names,
			fmt.Sprintf("It has %s, shut off, of instances on other hosts: %s. No evacuation can bring them here",
				count(len(ids), "old domain"), abridgedInstances(names)), remedy)
	}
}

// settledInstances returns, by ID, the instances that need no domain on a second host. One that is moved or resized
// does. One that is in error, or on a failed host, may have its newest data in such a domain.
func settledInstances(c *Cloud) map[string]nova.Server {
	settled := map[string]nova.Server{}
	for _, service := range c.Services.Value {
		for _, i := range c.Instances[service.Host].Value {
			_, mayHaveMigrated := c.Migrated.Value[service.Host][i.ID]
			isMoving := i.TaskState != "" || i.VMState == "resized" || mayHaveMigrated
			if !isMoving && !i.Partial && i.VMState != "error" && !service.ForcedDown {
				i.Host = service.Host
				settled[i.ID] = i
			}
		}
	}
	return settled
}
