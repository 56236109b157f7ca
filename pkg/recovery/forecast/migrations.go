package forecast

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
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
	{id: "pci", outcome: Fails, cause: "it has a PCI device, of which only recent releases of Nova migrate some",
		applies: func(d Demand) bool { return d.ExtraSpecs["pci_passthrough:alias"] != "" }},
	{id: "vgpu", outcome: Fails, cause: "it has a vGPU, which only recent releases of Nova migrate",
		applies: func(d Demand) bool { return d.ExtraSpecs["resources:VGPU"] != "" }},
	// The conductor first hands the instance's allocation on the source to the migration, which placement checks anew.
	{id: overCapacity, outcome: NoHost, cause: "its host is over its capacity, so placement rejects the migration"},
	{id: allocationSize, outcome: NoHost, cause: "its host's inventory no longer allows an allocation of this size"},
	{id: volumeError, outcome: Fails, cause: "a volume is in an error state"},
	{id: volumeBusy, outcome: Fails, cause: "a volume is busy"},
	{id: volumeServiceDown, outcome: Fails, cause: "the cinder-volume service of a volume is down"},
	{id: volumeEncrypted, outcome: Unknown, cause: "a volume is encrypted, and by default nova-evac may not read its key"},
}

// NoHostObstacle is the ID of the obstacle of an instance that fits on no other host.
const NoHostObstacle = "no-host"

// Drained is the forecast of a drain. Its maps are keyed by the instances' IDs.
type Drained struct {
	Obstacles map[string]*Obstacle
	// Sizes orders the migrations: the forecast holds only if the largest instance gets its room first.
	Sizes map[string]float64
	// Room is the view of the hosts before the migrations. It is nil if placement did not respond.
	Room evacuate.Forecast
	// Losses are those of the remaining hosts whose instances would not all fit elsewhere after the drain.
	Losses []Loss
}

// Drain predicts the live migration of instances away from hosts, none of which accepts an instance. The instances of an
// earlier batch get their room first.
func Drain(f Facts, hosts []string, batches ...[]nova.Server) Drained {
	result := Drained{Obstacles: map[string]*Obstacle{}, Sizes: map[string]float64{}}
	inv, knowsRoom := newInventory(f)
	before := &Scheduler{hosts: map[string]*hostCapacity{}, instances: map[string]instance{},
		origin: map[string]*hostCapacity{}}
	for _, h := range inv.hosts {
		h.usable = h.usable && !slices.Contains(hosts, h.host)
		before.hosts[h.host] = h.clone()
	}
	restore := inv.withoutReserve()
	demandOf, diskHostsOf := f.Cloud.Demands(), f.DiskHostsOf(hosts...)
	for _, batch := range batches {
		byHost := map[string][]instance{}
		for _, i := range batch {
			d, homes := demandOf(i.Host, i), inv.byName[i.Host]
			obstacle := d.firstOf(migrationObstacles)
			if obstacle != nil {
				result.Obstacles[i.ID] = obstacle
			}
			if obstacle.Prevents() || len(homes) == 0 {
				continue
			}
			inst := inv.instanceOf(d, d.hypervisor.ID, homes[0])
			inst.minVersion = d.hypervisor.Version
			inst.restrict(diskHostsOf(i.Host, i))
			byHost[i.Host], before.instances[i.ID] = append(byHost[i.Host], inst), inst
			before.origin[i.ID] = homes[0]
		}
		for _, host := range hosts {
			if len(byHost[host]) > 0 {
				inv.migrate(inv.byName[host][0], byHost[host], result)
			}
		}
	}
	restore()
	if knowsRoom {
		result.Room = before.Forecast()
		result.Losses = slices.DeleteFunc(inv.losses(), func(l Loss) bool {
			return l.Unplaced == 0 || slices.Contains(hosts, l.Host)
		})
	}
	return result
}

// withoutReserve makes the reserved hosts unusable, because none is enabled for a drain.
func (inv inventory) withoutReserve() (restore func()) {
	var reserved []*hostCapacity
	for _, h := range inv.hosts {
		if h.usable && h.isReserve {
			h.usable, reserved = false, append(reserved, h)
		}
	}
	return func() {
		for _, h := range reserved {
			h.usable = true
		}
	}
}

// migrate places the instances of a source for good, and adds their sizes and obstacles to result.
func (inv inventory) migrate(source *hostCapacity, instances []instance, result Drained) {
	defer clear(inv.inZone) // the pools share their hosts, whose room these moves change
	defer clear(inv.outsideZone)
	zone, _ := inv.survivors(source)
	for _, inst := range instances {
		result.Sizes[inst.id] = inst.dominantShare(zone.total)
	}
	moves, unplaced := zone.fit(instances)
	outside, unplaced := inv.fitOutside(source.zone, unplaced)
	protected := inv.instances[source.host]
	for _, m := range slices.Concat(moves, outside) {
		if n := slices.IndexFunc(protected, func(p instance) bool { return p.id == m.instance.id }); n >= 0 {
			inv.instances[m.to.host] = append(inv.instances[m.to.host], protected[n])
		}
	}
	for _, inst := range unplaced {
		shortages, remedy := shortagesOf([]instance{inst}, zone.hosts), "Enable or add a host that suits it."
		if slices.ContainsFunc(shortages, inst.consumes) {
			remedy = "Make room, or enable another host."
		}
		result.Obstacles[inst.id] = &Obstacle{ID: NoHostObstacle, Outcome: NoHost, Remedy: remedy,
			Cause: "it fits on no other host. Missing: " + JoinShortages(shortages)}
	}
}

// consumes reports whether a shortage is one of room: of a resource class that the instance needs.
func (inst instance) consumes(s Shortage) bool {
	return slices.ContainsFunc(inst.needs, func(n need) bool { return n.class == s.Resource })
}
