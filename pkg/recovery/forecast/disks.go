package forecast

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file tells a forecast which hosts have an instance's disk.

// QueryDisks asks the monitors about the disks of the named hosts, or of all. It follows QueryInventory, and without it
// only declarations count.
func (c *Cloud) QueryDisks(ctx context.Context, client *nova.Client, set rules.Set,
	monitors instancemonitor.Monitors, reports disks.Reports, hosts ...string) {
	var sources []disks.Source
	factsOf := c.HostFacts()
	for _, s := range hostname.Distinct(c.Services.Value) {
		source := disks.SourceOf(s, factsOf(s.Host), c.Instances[s.Host].Value)
		if len(source.Instances) > 0 && (len(hosts) == 0 || slices.Contains(hosts, s.Host)) {
			sources = append(sources, source)
		}
	}
	c.Marks = disks.NewView(reports)
	c.Disks = c.Marks.Ask(ctx, monitors, sources).Knowing(c.KnownSharing, sources)
	if c.RootOnVolume.Err != nil || len(c.Disks.Looks) == 0 {
		return
	}
	unknown := c.unknownRootDisks(set) // a disk that a host has found raises that question, too
	maps.DeleteFunc(unknown, func(id string, _ nova.Server) bool {
		_, isKnown := c.RootOnVolume.Value[id]
		return isKnown
	})
	roots := QueryInstances(ctx, unknown, client.RootOnVolume)
	maps.Copy(roots.Value, c.RootOnVolume.Value)
	c.RootOnVolume = roots
}

// DiskHosts are the hosts to which an instance may go with its disk.
type DiskHosts struct {
	// IsEmpty is true if the instance has a shared disk, and no host could be chosen for it.
	IsEmpty bool
	// set is nil if the instance has no shared disk. key is equal for the instances of one host with the same set.
	set map[string]bool
	key string
}

// DiskHostsOf returns a lookup of the DiskHosts of an instance on a host. The hosts in excluded accept no instance.
func (f Facts) DiskHostsOf(excluded ...string) func(host string, i nova.Server) DiskHosts {
	var usable []string
	for _, s := range hostname.Distinct(f.Cloud.Services.Value) {
		isReserve := s.Up && rules.InReserve(f.Supervisor.Reserve, s, f.Cloud.Aggregates.Value)
		if (history.Usable(s) || isReserve) && !slices.Contains(excluded, s.Host) {
			usable = append(usable, s.Host)
		}
	}
	factsOf, known := f.Cloud.HostFacts(), map[string]map[string]bool{}
	return func(host string, i nova.Server) DiskHosts {
		facts := factsOf(host)
		if isShared, _ := facts.SharesDiskOf(i); !isShared {
			return DiskHosts{}
		}
		// The hosts of a declaration share one set, unless monitors tell them apart. It then has the host itself.
		key, others := keyOf(facts.Aggregates), usable
		if len(facts.Looks.By) > 0 {
			key = host + " " + f.Cloud.Disks.PlaceOf(i.ID)
		}
		if known[key] == nil {
			if len(facts.Looks.By) > 0 {
				others = lists.Without(usable, func(other string) bool { return other == host })
			}
			known[key] = map[string]bool{}
			for _, destination := range disks.ReachOf(facts, i.ID, others).Destinations() {
				known[key][destination] = true
			}
		}
		set := known[key]
		return DiskHosts{IsEmpty: len(set) == 0 || len(set) == 1 && set[host], set: set, key: " of " + host + key}
	}
}

func keyOf(aggregates []nova.Aggregate) (key string) {
	for _, a := range aggregates {
		key += strconv.Quote(a.Name)
	}
	return key
}

// restrict keeps an instance off the hosts that lack its disk.
func (inst *instance) restrict(to DiskHosts) { inst.peers, inst.shape = to.set, inst.shape+to.key }
