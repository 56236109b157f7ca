package novasim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// lifecycleDelay is how long nova-compute holds back the event that a domain has stopped (nova/virt/libvirt/host.py,
// _lifecycle_delay).
const lifecycleDelay = 15 * time.Second

// Crash kills the QEMU of an instance on its host. nova-compute stops the instance after lifecycleDelay, unless it has a
// task then. Its periodic power sync is the fallback.
func (c *Cloud) Crash(id string) error {
	return c.ask(id, "", "", func(i *instance) error {
		h := c.host(i.host)
		if h == nil || c.domain(i, h).State == instancemonitor.ShutOff {
			return Refuse(409, "Instance %s has no guest on its host", id)
		}
		delete(h.guests, id)
		i.down, h.crashed = c.now, with(h.crashed, id)
		var notice func()
		notice = func() {
			switch {
			case !c.isOff(i, h), i.vmState != "active" && i.vmState != "paused":
			case i.taskState != "":
				c.next(h, syncInterval, notice)
			default:
				c.stopByNova(i, h)
			}
		}
		c.next(h, lifecycleDelay, notice)
		return nil
	})
}

// SetIOError pauses the guest of an instance for an I/O error, or resumes it. Nova keeps the instance active.
func (c *Cloud) SetIOError(id string, paused bool) error {
	return c.ask(id, "", "", func(i *instance) error {
		h := c.host(i.host)
		if h == nil {
			return Refuse(409, "Instance %s has no host", id)
		}
		h.stuck = with(h.stuck, id)
		h.stuck[id] = paused
		return nil
	})
}

// StartBehindNova is an operator's virsh create of an instance's guest on any host that has power.
func (c *Cloud) StartBehindNova(id, host string) {
	defer c.lock()()
	if i, h := c.byID[id], c.host(host); i != nil && h != nil && h.power {
		c.run(i, h)
	}
}

// LeaveOldDomain gives a host a domain of an instance that is shut off, as a move does whose cleanup has failed. created
// is the time in its definition, or zero if that has none.
func (c *Cloud) LeaveOldDomain(id, host string, created time.Time) error {
	return c.ask(id, "", "", func(i *instance) error {
		h := c.host(host)
		if h == nil || h.disks[id] {
			return fmt.Errorf("there is no host %s, or it has a domain of %s", host, id)
		}
		h.disks[id], h.defined[id] = true, seconds(created).UTC()
		return nil
	})
}

func with(set map[string]bool, id string) map[string]bool {
	if set == nil {
		set = map[string]bool{}
	}
	set[id] = true
	return set
}

// Monitor returns what the instance monitor of a host answers.
func (c *Cloud) Monitor(host string) (instancemonitor.Report, error) {
	defer c.look()()
	h := c.host(host)
	switch {
	case h == nil || !h.monitorAnswers():
		return instancemonitor.Report{}, instancemonitor.ErrSilent
	case h.noLibvirt:
		return instancemonitor.Report{LibvirtError: errNoLibvirt.Error(), Marks: h.reportedMarks()}, nil
	}
	return instancemonitor.Report{Domains: c.domains(h), Marks: h.reportedMarks()}, nil
}

func (c *Cloud) domains(h *host) (all []instancemonitor.Domain) {
	defined := maps.Clone(h.disks)
	maps.Copy(defined, h.guests)
	for _, id := range slices.Sorted(maps.Keys(defined)) {
		if defined[id] {
			all = append(all, c.domain(c.byID[id], h))
		}
	}
	return all
}

func (c *Cloud) domain(i *instance, h *host) instancemonitor.Domain {
	d := instancemonitor.Domain{ID: i.id, State: instancemonitor.ShutOff}
	isOwn := i.host == h.name
	poweredOff := i.vmState == "stopped" || i.vmState == "suspended" ||
		i.vmState == "error" && (i.arrivedOff || i.stoppedOff)
	switch {
	case h.crashed[i.id]:
		d.Reason = instancemonitor.ShutOffByCrash
	case !h.guests[i.id], isOwn && poweredOff:
	case h.stuck[i.id]:
		d.State, d.Reason = instancemonitor.Paused, instancemonitor.PausedForIOError
	case isOwn && i.vmState == "paused":
		d.State = instancemonitor.Paused
	default:
		d.State = instancemonitor.Running
	}
	return d
}

// powerState is the instance's power state in Nova's database. It follows from the vm_state, which the same periodic
// task corrects, except in error: such an instance may or may not have a guest.
func (c *Cloud) powerState(i *instance) nova.PowerState {
	if i.moved != nil && i.moved.vmState == "stopped" {
		return nova.PowerShutDown
	}
	switch i.vmState {
	case "active", "rescued", "resized":
		return nova.PowerRunning
	case "paused":
		return nova.PowerPaused
	case "building":
		return nova.PowerUnknown
	case "error":
		h := c.host(i.host)
		if h != nil && c.domain(i, h).State == instancemonitor.Running {
			return nova.PowerRunning
		}
		return nova.PowerUnknown
	}
	return nova.PowerShutDown
}
