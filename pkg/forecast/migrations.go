package forecast

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// This file predicts live migrations. The scheduler is that of an evacuation, and the obstacles differ.

// migrationObstacles keep an instance from being live-migrated. The refusals are the decorators of live_migrate in
// nova/compute/api.py, and the failures are those of nova/conductor/tasks/live_migrate.py.
var migrationObstacles = []obstacleKind{
	{id: "share", outcome: Refused, cause: "it has a Manila share", applies: func(d Demand) bool { return d.hasShares }},
	{id: "accelerator", outcome: Refused, cause: "it has an accelerator", applies: func(d Demand) bool {
		return d.hasAcceleratorPort() || d.ExtraSpecs["accel:device_profile"] != ""
	}},
	{id: "vtpm", outcome: Refused, cause: "it has a vTPM", applies: Demand.hasVTPM},
	{id: "sev", outcome: Refused, cause: "its memory is encrypted",
		applies: func(d Demand) bool { return strings.EqualFold(d.hardware("mem_encryption"), "true") }},
	{id: "pci", outcome: Fails, cause: "it has a PCI device",
		applies: func(d Demand) bool { return d.ExtraSpecs["pci_passthrough:alias"] != "" }},
	{id: "vgpu", outcome: Fails, cause: "it has a vGPU, which only recent releases of Nova migrate",
		applies: func(d Demand) bool { return d.ExtraSpecs["resources:VGPU"] != "" }},
	// The conductor first hands the instance's allocation on the source to the migration, which placement checks anew.
	{id: overCapacity, outcome: NoHost, cause: "its host is over its capacity, so placement rejects the migration"},
	{id: allocationSize, outcome: NoHost, cause: "its host's inventory no longer allows an allocation of this size"},
	{id: "no-allocation", outcome: Fails, cause: "placement has no allocation for it",
		applies: func(d Demand) bool { return d.unallocated }},
	{id: volumeError, outcome: Fails, cause: "a volume is in an error state"},
	{id: volumeBusy, outcome: Fails, cause: "a volume is busy"},
	{id: volumeServiceDown, outcome: Fails, cause: "the cinder-volume service of a volume is down"},
}

// NoHostObstacle is the ID of the obstacle of an instance that fits on no other host.
const NoHostObstacle = "no-host"

// Drain predicts the live migration of instances away from hosts, none of which accepts an instance. The instances of an
// earlier batch get their room first. It returns the obstacles by the instances' IDs. knowsRoom is false if placement did
// not respond.
func Drain(c *Cloud, hosts []string, batches ...[]nova.Server) (found map[string]*Obstacle, knowsRoom bool) {
	inv, knowsRoom := newInventory(Facts{Cloud: c}) // without settings, because no reserved host is enabled for a drain
	for _, h := range inv.hosts {
		h.usable = h.usable && !slices.Contains(hosts, h.host)
	}
	found = map[string]*Obstacle{}
	demandOf := c.Demands()
	for _, batch := range batches {
		byHost := map[string][]instance{}
		for _, i := range batch {
			d := demandOf(i.Host, i)
			if o := d.firstOf(migrationObstacles); o != nil {
				found[i.ID] = o
			} else if homes := inv.byName[i.Host]; len(homes) > 0 {
				byHost[i.Host] = append(byHost[i.Host], inv.instanceOf(d, d.hypervisor.ID, homes[0]))
			}
		}
		for _, host := range hosts {
			if len(byHost[host]) > 0 {
				inv.migrate(inv.byName[host][0], byHost[host], found)
			}
		}
	}
	return found, knowsRoom
}

// migrate places the instances of a source for good, and adds the obstacles of those that fit nowhere to found.
func (inv inventory) migrate(source *hostCapacity, instances []instance, found map[string]*Obstacle) {
	clear(inv.inZone) // the pools share their hosts, whose room earlier moves have changed
	clear(inv.outsideZone)
	zone, _ := inv.survivors(source)
	_, unplaced := zone.fit(instances)
	_, unplaced = inv.fitOutside(source.zone, unplaced)
	for _, inst := range unplaced {
		found[inst.id] = &Obstacle{ID: NoHostObstacle, Outcome: NoHost,
			Cause: "it fits on no other host. Missing: " + JoinShortages(shortagesOf([]instance{inst}, zone.hosts))}
	}
}
