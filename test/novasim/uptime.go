package novasim

import (
	"context"
	"time"
)

// firstUptime is how long the machine of a new host has been running.
const firstUptime = 93 * 24 * time.Hour

// Uptime returns for how many whole minutes a host has had power. Nova asks the host's nova-compute for it
// (nova/compute/api.py, get_host_uptime).
func (c *Cloud) Uptime(name string) (time.Duration, error) {
	defer c.look()()
	switch h := c.host(name); {
	case h == nil:
		return 0, Refuse(404, "Hypervisor with ID '%s' could not be found.", name)
	case !c.up(h):
		return 0, Refuse(400, "Compute service of %s is unavailable at this time.", name)
	case !h.compute:
		return 0, Refuse(500, "Unexpected API Error. <class 'oslo_messaging.exceptions.MessagingTimeout'>")
	default:
		return c.now.Sub(h.poweredOn).Truncate(time.Minute), nil
	}
}

// Uptime returns for how long a host's machine has been running.
func (d Direct) Uptime(_ context.Context, host string) (time.Duration, error) {
	uptime, err := d.Cloud.Uptime(host)
	return uptime, failure("read the uptime of "+host, err)
}
