package novasim

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// SlowServices is the work that a rebuild causes in the services that all rebuilds share. A zero field takes no time.
type SlowServices struct {
	// Attach is how long Cinder takes for the volumes of an instance, however many other requests it has.
	Attach time.Duration
	// VolumeLock is for how long Cinder's driver holds its only lock for each volume. A rebuild gives up after
	// Config.RPCTimeout, and the driver still does its work (seen on Cinder 21).
	VolumeLock time.Duration
	// Wiring is how long Neutron takes for a port if it has no other. All ports share its time equally. A rebuild gives up
	// after vif_plugging_timeout.
	Wiring time.Duration
}

// cinderTimeout is the fault of a rebuild that has waited for Cinder in vain.
const cinderTimeout = "ClientException"

// backlog is the unfinished work of those services.
type backlog struct {
	cinderIdleAt time.Time
	ports        []*port // in the order in which they will be wired
	portsAt      time.Time
}

// port is one that Neutron is wiring.
type port struct {
	work  time.Duration // what remained of it at backlog.portsAt
	wired func()
}

// awaitCinder calls attached once Cinder has moved the volumes of a rebuild, or fails the rebuild.
func (c *Cloud) awaitCinder(a *attempt, attached func()) {
	slow, volumes := c.cfg.Slow, len(a.instance.volumes())
	if volumes == 0 || slow.Attach+slow.VolumeLock == 0 {
		attached()
		return
	}
	c.backlog.cinderIdleAt = timing.Later(c.backlog.cinderIdleAt, c.now).Add(time.Duration(volumes) * slow.VolumeLock)
	took := c.backlog.cinderIdleAt.Sub(c.now) + slow.Attach
	if took > c.cfg.RPCTimeout {
		c.later(a, c.cfg.RPCTimeout, func() { c.timeOut(a, cinderTimeout) })
		return
	}
	c.later(a, took, attached)
}

// awaitNeutron calls wired once Neutron has wired the port of a rebuild, or fails the rebuild.
func (c *Cloud) awaitNeutron(a *attempt, wired func()) {
	if c.cfg.Slow.Wiring == 0 {
		wired()
		return
	}
	p := &port{work: c.cfg.Slow.Wiring, wired: func() { c.later(a, 0, wired) }}
	c.changePorts(func(ports []*port) []*port { return append(ports, p) })
	c.after(timing.VIFPluggingTimeout, func() {
		if n := slices.Index(c.backlog.ports, p); n >= 0 {
			c.changePorts(func(ports []*port) []*port { return slices.Delete(ports, n, n+1) })
			c.written(a, func() { c.timeOut(a, vifTimeout) })
		}
	})
}

// changePorts credits Neutron's ports with their shares of the time that has passed, applies change to them, and
// schedules the end of the first.
func (c *Cloud) changePorts(change func([]*port) []*port) {
	b := &c.backlog
	for _, p := range b.ports {
		p.work -= c.now.Sub(b.portsAt) / time.Duration(len(b.ports))
	}
	b.ports, b.portsAt = change(b.ports), c.now
	if len(b.ports) == 0 {
		return
	}
	first, count, since := b.ports[0], len(b.ports), c.now
	c.after(max(first.work, 0)*time.Duration(count), func() {
		isUnchanged := b.portsAt.Equal(since) && len(b.ports) == count && b.ports[0] == first
		if isUnchanged {
			c.changePorts(func(ports []*port) []*port { return ports[1:] })
			first.wired()
		}
	})
}

// timeOut fails a rebuild that has waited for a service in vain.
func (c *Cloud) timeOut(a *attempt, fault string) {
	c.fail(a, fault)
	a.instance.err(c, "", fault)
}
