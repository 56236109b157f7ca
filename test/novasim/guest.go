package novasim

import (
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Defect keeps an instance from working, or from showing that it works, although Nova has it as active.
type Defect string

// The defects that take effect when an evacuation has started the guest.
const (
	// DiskLocked: Ceph still has the disk locked for the dead host, so every write fails.
	DiskLocked Defect = "disk_locked"
	// PortUnbound: no mechanism driver has bound the port. PortDown: the host's network agent has not wired it up.
	PortUnbound Defect = "port_unbound"
	PortDown    Defect = "port_down"
	// VolumeDetached: Cinder has no attachment of the volumes. VolumeElsewhere: it also has one on the old host.
	VolumeDetached  Defect = "volume_detached"
	VolumeElsewhere Defect = "volume_elsewhere"
)

// The defects that an instance has on every host. Its user does not mind them.
const (
	NeverWrites Defect = "never_writes"
	// PortDisabled: the user has set admin_state_up to false.
	PortDisabled Defect = "port_disabled"
)

// Defects are all defects.
var Defects = []Defect{DiskLocked, PortUnbound, PortDown, VolumeDetached, VolumeElsewhere, NeverWrites, PortDisabled}

// Check returns an error unless d is a defect or empty.
func (d Defect) Check() error {
	if d != "" && !slices.Contains(Defects, d) {
		return fmt.Errorf("defect %s: there are %v", d, Defects)
	}
	return nil
}

// has reports whether a defect is in effect.
func (i *instance) has(d Defect) bool {
	return i.defect == d && (i.evacuatedFrom != "" || d == NeverWrites || d == PortDisabled)
}

// SetDefect gives an instance a defect. The empty one mends the instance.
func (c *Cloud) SetDefect(id string, d Defect) error {
	defer c.lock()()
	i, err := c.instance(id)
	if err != nil {
		return err
	}
	if err := d.Check(); err != nil {
		return err
	}
	c.count(i)
	i.defect = d
	return nil
}

// Counters are the counters of a guest since its start. Failed writes are not counted (seen with libvirt 9.0).
type Counters struct {
	Writes, SentPackets, ReceivedPackets, ReceivedBytes int64
}

const (
	// Every guest receives OVN's announcements of its own port, even without a network (seen with OVN 23.03).
	announcements = 5
	// arpSize is the size of an ARP frame that has not left its host, and packetSize that of other packets, in bytes.
	arpSize, packetSize = 42, 98
)

// count brings a guest's counters up to the present. It has to be called before a change that stops or starts one.
func (c *Cloud) count(i *instance) {
	h, booted := c.host(i.host), i.up.Add(c.cfg.GuestBootTime)
	if h == nil || !h.guests[i.id] || c.now.Before(booted) {
		return
	}
	n := 1 + int64(min(c.now.Sub(booted), c.now.Sub(i.counted))/time.Second)
	i.counted = c.now
	if !i.has(DiskLocked) && !i.has(NeverWrites) {
		i.counters.Writes += n
	}
	if c.port(i).Down {
		return
	}
	size := int64(packetSize)
	if h.noUplink || !h.agentStopped.IsZero() {
		size = arpSize
	}
	i.counters.SentPackets += n
	i.counters.ReceivedPackets += n
	i.counters.ReceivedBytes += n * size
}

// setUplink connects a host to the tenants' networks, or disconnects it.
func (c *Cloud) setUplink(h *host, connected bool) {
	c.countAllOn(h)
	h.noUplink = !connected
}

func (c *Cloud) countAllOn(h *host) {
	for _, i := range c.instances {
		if i.host == h.name {
			c.count(i)
		}
	}
}

// Guest is what a hypervisor says of a guest.
type Guest struct {
	// State is running or paused, and empty if the guest is off.
	State string
	Counters
}

// Diagnostics returns the state and the counters of an instance's guest. It fails as Runs does.
func (c *Cloud) Diagnostics(id string) (Guest, error) {
	defer c.look()()
	if runs, err := c.runs(id); !runs {
		return Guest{}, err
	}
	i := c.byID[id]
	c.count(i)
	g := Guest{"running", i.counters}
	g.ReceivedPackets += announcements
	g.ReceivedBytes += announcements * arpSize
	if i.vmState == "paused" {
		g.State = "paused"
	}
	return g, nil
}

func (c *Cloud) port(i *instance) nova.Port {
	p := nova.Port{ID: "port-" + i.id, Instance: i.id, Host: i.portOn, Unbound: i.has(PortUnbound), Disabled: i.has(PortDisabled)}
	h := c.host(i.portOn)
	p.Down = p.Unbound || p.Disabled || i.has(PortDown) || h == nil || !h.guests[i.id]
	return p
}

// Ports is Neutron's list of the ports of instances. Each instance has one.
func (c *Cloud) Ports(instances []string) (ports []nova.Port) {
	defer c.look()()
	for _, id := range instances {
		if i, err := c.instance(id); err == nil {
			ports = append(ports, c.port(i))
		}
	}
	return ports
}

// Volume returns the attachments that Cinder has of a volume.
func (c *Cloud) Volume(id string) ([]Attachment, error) {
	defer c.look()()
	var volumes []Attachment
	i, err := c.instance(InstanceOf(id))
	if err == nil {
		volumes = slices.DeleteFunc(i.volumes(), func(v Attachment) bool { return v.ID != id })
	}
	switch {
	case len(volumes) == 0:
		return nil, Refuse(404, "Volume %s could not be found.", id)
	case i.has(VolumeDetached):
		return nil, nil
	case i.has(VolumeElsewhere):
		volumes = append(volumes, Attachment{id, i.id, i.evacuatedFrom, volumes[0].Device})
	}
	return volumes, nil
}
