package novasim

import "slices"

// initInstances is what a nova-compute does at its start with the instances that Nova has on its host, except for
// evacuated ones (nova/compute/manager.py, _init_instance). It ends some tasks, whether or not their messages still
// wait in its queue. The others remain for ever if their messages are lost, such as shelving, suspending, reverting a
// resize, and a reboot that no nova-compute has begun.
func (c *Cloud) initInstances(h *host, evacuated map[string]*migration) {
	for _, i := range c.instances {
		skipped := i.vmState == "soft-delete" ||
			i.vmState == "error" && i.taskState != "deleting" && i.taskState != "resize_migrating"
		if i.host == h.name && !i.deleted && !skipped && evacuated[i.id] == nil {
			c.initInstance(i, h)
		}
	}
}

// rebootBegun reports whether a nova-compute has begun the instance's last reboot. The real Nova shows that in the task
// state, as reboot_started_hard.
func (i *instance) rebootBegun() bool {
	for _, a := range slices.Backward(i.actions) {
		if a.Name == "reboot" {
			return len(a.events) > 0
		}
	}
	return false
}

func (c *Cloud) initInstance(i *instance, h *host) {
	on := func() {
		if !h.guests[i.id] {
			c.run(i, h)
		}
	}
	switch i.taskState {
	case "rebuilding", "rebuild_block_device_mapping", "rebuild_spawning":
		if i.vmState != "active" && i.vmState != "stopped" {
			return
		}
		i.vmState, i.causes.Failed = "error", c.cause
	case "migrating": // nova-compute resets the task of a live migration, wherever the guest is
		for _, m := range c.migrations {
			if m.of == i && m.Kind == LiveMigration && m.Status == "running" {
				c.set(m, "error")
			}
		}
	case "resize_migrating": // nova-compute takes a cold migration back
		if i.vmState != "stopped" {
			on()
		}
	case "resize_prep":
	case "deleting":
		delete(h.guests, i.id)
		delete(h.disks, i.id)
		c.drop(i)
		return
	case "powering-off":
		i.vmState = "stopped"
	case "pausing":
		if !h.guests[i.id] {
			return
		}
	case "rebooting_hard":
		if !i.rebootBegun() {
			return
		}
		fallthrough
	case "powering-on":
		on()
		i.vmState, i.crashStopped = "active", false
	default:
		return
	}
	i.taskState, i.updated = "", c.now
}
