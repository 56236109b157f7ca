package novasim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// instance is an instance as Nova's database has it.
type instance struct {
	id, name, group                   string
	host                              string // "" if Nova has none
	vmState, taskState                string
	fault                             string
	fromImage                         bool
	image                             string // its id
	volumeStatus                      string // of its root disk, if that is a volume; "" is in-use
	specs, metadata                   map[string]string
	tags                              []string
	bootVolume, dataVolume, ephemeral bool // as in Batch
	rebuildFault, rebootFault         string
	deleted                           bool
	created, updated, launched        time.Time

	zone    string // as in Batch
	size    int    // as in Batch
	project string // its name

	attempts []*attempt // its accepted evacuations
	actions  []*action
	asked    *action // the action of the request that ask carries out; nil if actions do not list it
	arrivals int
	ranOn    []string
	// down is when its guest last lost its power, and up when a guest of it was last started.
	down, up time.Time
	causes   Causes
	// portOn and volumesOn are the hosts to which Neutron and Cinder point.
	portOn, volumesOn string
	// evacuatedFrom is the source of the last evacuation that has started its guest.
	evacuatedFrom string
	defect        Defect
	// counters are those of its guest at the time counted.
	counters Counters
	counted  time.Time
	// data is the disk with its user's data, or nil if it has only volumes.
	data *disk
	// crashStopped is true while it is stopped only because its guest had lost its power.
	crashStopped bool
	// arrivedOff is true if an evacuation has powered its latest guest off. The host still lists that guest, because a
	// second one would use the same disk.
	arrivedOff bool
	// stoppedOff is the same for a stop.
	stoppedOff     bool
	migrationFault MigrationFault
	// faultAt is when err last recorded a fault.
	faultAt time.Time
	// copyBegan is when its latest live migration began to run.
	copyBegan time.Time
	// moved is the cold migration, or the resize, that waits until the user confirms or reverts it.
	moved *move
	// writeFaults are those of FailWrites that no rebuild has had yet.
	writeFaults []WriteFault
	// wakes is when the last rebuild that such a fault has delayed goes on.
	wakes        time.Time
	shutdownTime time.Duration
}

// vmStates are the states that Nova's database can hold (nova/compute/vm_states.py).
var vmStates = []string{"active", "building", "paused", "suspended", "stopped", "rescued", "resized", "soft-delete",
	"error", "shelved", "shelved_offloaded"}

// AddInstances makes instances, and returns their ids. The ids depend only on the seed and
// on the instances made before.
func (c *Cloud) AddInstances(batch Batch) ([]string, error) {
	defer c.lock()()
	if c.host(batch.Host) == nil {
		return nil, fmt.Errorf("no host %s", batch.Host)
	}
	if batch.VMState != "" && !slices.Contains(vmStates, batch.VMState) {
		return nil, fmt.Errorf("vm_state %s: Nova has %v", batch.VMState, vmStates)
	}
	if err := cmp.Or(batch.Defect.Check(), batch.MigrationFault.check()); err != nil {
		return nil, err
	}
	return c.addInstances(batch), nil
}

func (c *Cloud) addInstances(batch Batch) []string {
	h := c.host(batch.Host)
	var ids []string
	for range max(batch.Count, 1) {
		id, name := UUID(c.ids), fmt.Sprintf("%s-%d", cmp.Or(batch.Name, "vm"), len(c.instances)+1)
		i := &instance{
			id: id, name: name, host: h.name, group: batch.Group, vmState: cmp.Or(batch.VMState, "active"),
			fromImage: batch.FromImage || batch.BootVolume, image: cmp.Or(batch.Image, DefaultImage),
			specs: batch.ExtraSpecs, metadata: batch.Metadata, tags: batch.Tags,
			bootVolume: batch.BootVolume, dataVolume: batch.DataVolume, ephemeral: batch.Ephemeral,
			rebuildFault: batch.RebuildFault, rebootFault: batch.RebootFault, portOn: h.name, volumesOn: h.name,
			created: c.now, updated: c.now, launched: c.now, defect: batch.Defect, counted: c.now,
			migrationFault: batch.MigrationFault, zone: batch.Zone, size: batch.Size,
			project: cmp.Or(batch.Project, DefaultProject),
		}
		if i.vmState == "shelved_offloaded" {
			i.host = ""
		} else {
			h.guests[i.id], h.allocated[i.id] = true, true
			h.define(i)
			i.ranOn = []string{h.name}
			h.createDisk(i)
		}
		if batch.New {
			a := c.act(i, "req-create-"+i.id, "create")
			c.finish(a, c.begin(a, "compute__do_build_and_run_instance", h.name), "")
		}
		for name, turn := range turns {
			if turn.to == i.vmState && i.vmState != "active" {
				a := c.act(i, "req-"+i.id, name)
				c.finish(a, c.begin(a, "compute_"+name+"_instance", h.name), "")
			}
		}
		c.instances = append(c.instances, i)
		c.byID[i.id] = i
		ids = append(ids, i.id)
	}
	return ids
}

// SetVolume is os-reset_status of Cinder, for the volume that an instance was booted from.
func (c *Cloud) SetVolume(id, status string) error {
	defer c.lock()()
	i, err := c.instance(id)
	if err == nil && len(i.volumes()) == 0 {
		err = fmt.Errorf("instance %s has no volume", id)
	}
	if err == nil {
		i.volumeStatus = status
	}
	return err
}

// DestroyGuest is an operator's virsh destroy and undefine of an instance's guest on a host. It does nothing if Nova
// has the instance on that host, has a task for it, or is finishing a rebuild there.
func (c *Cloud) DestroyGuest(name, host string) {
	defer c.lock()()
	h := c.host(host)
	for _, i := range c.instances {
		arriving := slices.ContainsFunc(i.attempts, func(a *attempt) bool { return a.dest == h && a.canProceed() })
		if h != nil && i.name == name && i.host != host && i.taskState == "" && !arriving {
			delete(h.guests, i.id)
			delete(h.disks, i.id)
		}
	}
}

// Undefine is DestroyGuest without its checks: it removes the guest and the disk, whatever harm that does.
func (c *Cloud) Undefine(id, host string) {
	defer c.lock()()
	defer c.because(Cause{Action: VirshDestroy, Accepted: c.now})()
	if i, h := c.byID[id], c.host(host); i != nil && h != nil && h.power {
		c.deleteCopy(i, h)
	}
}

// RebootGuests is an operator's hard reboot of the guests that are off on a host that is on. Nova refuses to reboot an
// instance that is being cold-migrated or resized.
func (c *Cloud) RebootGuests(host string) {
	defer c.lock()()
	h := c.host(host)
	for _, i := range c.instances {
		if h != nil && h.compute && c.isOff(i, h) && !strings.HasPrefix(i.taskState, "resize_") {
			if c.run(i, h); i.crashStopped {
				i.vmState, i.crashStopped = "active", false
			}
		}
	}
}

// MendInstance removes the causes for which the rebuilds and reboots of an instance fail.
func (c *Cloud) MendInstance(id string) error {
	return c.ask(id, "", "", func(i *instance) error { i.rebuildFault, i.rebootFault = "", ""; return nil })
}
