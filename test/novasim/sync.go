package novasim

import (
	"cmp"
	"slices"
	"time"
)

// syncInterval is sync_power_state_interval.
const syncInterval = 10 * time.Minute

// startSyncing schedules the first power sync of a nova-compute that starts (nova/service.py, periodic_fuzzy_delay).
func (c *Cloud) startSyncing(h *host) {
	if slices.ContainsFunc(c.instances, func(i *instance) bool { return c.isOff(i, h) }) {
		c.syncAfter(h, cmp.Or(h.syncDelay, c.cfg.SyncDelay, time.Duration(c.rand.Int64N(int64(time.Minute)))))
	}
}

// syncAfter has a host stop each active or paused instance whose domain is defined and off, unless it has a task
// (nova/compute/manager.py, _sync_instance_power_state). It repeats that for as long as it has skipped one.
func (c *Cloud) syncAfter(h *host, delay time.Duration) {
	c.next(h, delay, func() {
		skipped := false
		for _, i := range c.instances {
			switch {
			case !c.isOff(i, h), i.vmState != "active" && i.vmState != "paused":
			case i.taskState != "":
				skipped = true
			default:
				i.crashStopped, i.causes.Stopped = i.vmState == "active", c.cause
				c.stopByNova(i, h)
			}
		}
		if skipped {
			c.syncAfter(h, syncInterval)
		}
	})
}

// stopByNova stops an instance whose guest is off, by an action without a user.
func (c *Cloud) stopByNova(i *instance, h *host) {
	a := c.act(i, "req-"+UUID(c.rand), "stop")
	a.ByNova = true
	c.finish(a, c.begin(a, "compute_stop_instance", h.name), "")
	i.vmState, i.updated = "stopped", c.now
}

// ShutDown has the guest of an instance shut itself down, which a running nova-compute notices at once.
func (c *Cloud) ShutDown(id string) error {
	return c.ask(id, "", "", func(i *instance) error {
		if err := wrongState(i, "shut down", []string{"active"}, true); err != nil {
			return err
		}
		h := c.host(i.host)
		delete(h.guests, i.id)
		if h.compute {
			c.stopByNova(i, h)
		}
		return nil
	})
}
