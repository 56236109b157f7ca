package novasim

// late is what a nova-compute with libvirt's driver does with a user's message that has waited for it while the
// instance was evacuated. (The lab's driver, virt/fake.py, does not know such a guest, and refuses.)
func (c *Cloud) late(i *instance, h *host, task string) {
	switch task {
	case "powering-off":
		// If the host has no guest, stop_instance (nova/compute/manager.py) goes on with its own task and without any,
		// and power_off (virt/libvirt/driver.py) does not fail. Then the new host runs a guest that Nova has as
		// stopped, and shuts it down (_sync_instance_power_state, every ten minutes).
		if i.taskState != "" && i.taskState != task {
			return
		}
		if i.vmState == "active" && len(c.guestsOf(i)) > 0 {
			c.breach(Stopped, i, "", "runs on %s, and is stopped by a message that has waited for %s", i.host, h.name)
		}
		i.vmState, i.taskState, i.updated = "stopped", "", c.now
	case "powering-on":
		// start_instance checks nothing before the guest runs: power_on is a hard reboot, which makes the guest anew.
		// Only then does it compare the task.
		if c.run(i, h); i.taskState == task {
			i.vmState, i.taskState, i.updated = "active", "", c.now
		}
	case "rebooting_hard":
		// _reboot_instance compares the task first.
		if i.taskState == task {
			c.run(i, h)
			i.vmState, i.taskState, i.updated = "active", "", c.now
		}
	case "rebuilding":
		// _do_rebuild_instance compares the task first, too. If it is another one, the instance stays in error, with
		// the task rebuilding (see save).
		if i.taskState != task {
			i.err(c, task, "Conflict updating instance "+i.id+". Expected: {'task_state': ['rebuilding']}.")
		}
	}
}
