package cibconfig

import (
	"slices"
	"strings"
)

// Patience is the type of the fence device that asks silent hosts before their power
// is cut. If a host answers, the device succeeds, and the host keeps its power.
const Patience = "fence_nova_patience"

// powerless are fence agents that succeed while the machine may still run: they wait for a
// kernel dump, cut the machine off from its network or storage, ask something else, or
// only take note. The metadata of most agents says so, but only if the agent is installed.
var powerless = []string{
	"fence_nova_evac", "fence_compute", "fence_evacuate", Patience,
	"fence_kdump", "external/kdumpcheck", "fence_heuristics_ping",
	"fence_scsi", "fence_mpath", "fence_brocade", "fence_cisco_mds", "fence_ifmib", "fence_sanbox2",
}

// unreliable are fence agents that look like power devices, and what is wrong with each. Charmed OpenStack uses both.
var unreliable = map[string]string{
	"null":          "does nothing, and succeeds",
	"external/maas": "succeeds without waiting until the machine is off",
}

// Unreliable says why the success of a device that looks like a power device proves nothing, as the predicate of a
// sentence. It is empty for all other devices.
func (p Primitive) Unreliable() string {
	if !p.Fences() {
		return ""
	}
	return unreliable[p.Type]
}

// CutsPower reports whether a fencing device cuts the power of a machine. An agent
// that does not must not offer the action reboot (fence-agents, doc/FenceAgentAPI.md).
func (c Config) CutsPower(device Primitive) bool {
	actions := c.FenceActions[device.Type]
	switch {
	case !device.Fences() || slices.Contains(powerless, device.Type) || device.Unreliable() != "":
		return false
	case slices.Contains(actions, "off"):
		return slices.Contains(actions, "reboot")
	}
	return true
}

// MaySpare reports whether a fencing of a node may succeed although
// the node keeps running: one of its levels has a Patience device.
func (c Config) MaySpare(node string) bool {
	return slices.ContainsFunc(c.LevelsOf(node), func(l Level) bool {
		return slices.ContainsFunc(l.Devices, func(id string) bool {
			device, _ := c.Primitive(id)
			return device.Type == Patience
		})
	})
}

// Single reports whether Pacemaker starts a resource on another node when the resource's
// node is lost. It does not start a clone that is the same on each node. Fence devices
// and connections to remote nodes do not count: they run on full members only.
func (c Config) Single(p Primitive) bool {
	if p.Fences() || p.Connects() {
		return false
	}
	clone, cloned := c.Clone(p.Clone)
	return !cloned || clone.Meta["clone-max"] != "" ||
		Truth(clone.Meta["promotable"]) || Truth(clone.Meta["globally-unique"])
}

// PowerOf gives the devices that cut the power of a node: those in its fencing levels or, if it has no level, those
// that name it in their host lists. asked are devices that may also be for the node: Pacemaker asks their agents.
func (c Config) PowerOf(node string) (devices, asked []Primitive) {
	levels := c.LevelsOf(node)
	for _, l := range levels {
		for _, id := range l.Devices {
			p, ok := c.Primitive(id)
			if ok && c.CutsPower(p) && !slices.ContainsFunc(devices, func(d Primitive) bool { return d.ID == id }) {
				devices = append(devices, p)
			}
		}
	}
	if len(levels) > 0 {
		return devices, nil
	}
	for _, p := range c.Primitives {
		switch {
		case !c.CutsPower(p):
		case p.HostCheck() == CheckNone || p.Names(node):
			devices = append(devices, p)
		case p.HostCheck() != CheckList:
			asked = append(asked, p)
		}
	}
	return devices, asked
}

// FencesItself reports whether the cluster relies on each controller's watchdog to reset the
// controller. Then a controller needs no fence device (Pacemaker Explained, stonith-watchdog-timeout).
func (c Config) FencesItself() bool {
	limit := c.Property("stonith-watchdog-timeout")
	d, known := Duration(limit)
	return Truth(c.Property("have-watchdog")) && (strings.HasPrefix(limit, "-") || known && d > 0)
}

// MayFenceEachOther reports whether the cluster has two members that would fence each other at the same moment when the
// link between them breaks: no power device of theirs has a delay. A quorum device prevents that, too, but the CIB does
// not show one.
func (c Config) MayFenceEachOther() bool {
	members := c.Members()
	if len(members) != 2 {
		return false
	}
	first, _ := c.PowerOf(members[0])
	second, _ := c.PowerOf(members[1])
	return len(first) > 0 && len(second) > 0 && !slices.ContainsFunc(append(first, second...), delayed)
}

// delayed reports whether Pacemaker or the agent waits before a device fences.
func delayed(device Primitive) bool {
	return slices.ContainsFunc([]string{"pcmk_delay_base", "pcmk_delay_max", "delay"}, func(name string) bool {
		delay, known := Duration(device.Parameters[name]) // pcmk_delay_base may also be a map of hosts
		return delay > 0 || !known && device.Parameters[name] != ""
	})
}

// FenceDelay is the delay that decides the race of two members. It is longer than a BMC takes to cut the power.
const FenceDelay = "15s"
