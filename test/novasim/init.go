package novasim

// initInstances is what a nova-compute does at its start with the instances that Nova has on its host, except for
// evacuated ones. It ends the tasks that the previous nova-compute had begun, and tasks whose messages still wait in
// its queue (nova/compute/manager.py, _init_instance).
func (c *Cloud) initInstances(h *host, evacuated map[string]*migration) {
	for _, i := range c.instances {
		if i.host == h.name && !i.deleted && i.vmState != "error" && evacuated[i.id] == nil {
			c.initInstance(i, h)
		}
	}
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
		i.vmState = "error"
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
	case "powering-on", "rebooting_hard":
		on()
		i.vmState, i.crashStopped = "active", false
	default:
		return
	}
	i.taskState, i.updated = "", c.now
}
