package cib

import "slices"

// Patience is the type of the fence device that probes unreachable hosts before their power is cut. If a host responds,
// the device succeeds, and the host keeps its power.
const Patience = "fence_nova_patience"

// Rejoin is the type of the fence device that precedes the power devices in each level of a full member. It waits for a
// lost member, and fails its level if the member is back.
const Rejoin = "fence_nova_rejoin"

// IsOurs reports whether a resource is one of nova-evac's fence devices: a hook, or a device that waits.
func (p Primitive) IsOurs() bool { return p.Type == Hook || p.Type == Patience || p.Type == Rejoin }

// SilenceTimeout is the parameter of Patience and Rejoin that says how long they wait for a single silent host. Only with
// it does Patience follow the rules of package sparing.
const SilenceTimeout = "silence_timeout"

// nonPowerAgents are fence agents that succeed while the machine may still be running. They wait for a kernel dump,
// isolate the machine from its network or storage, probe something, or only record the fencing. The metadata of most
// agents reveals this, but only if the agent is installed.
var nonPowerAgents = []string{
	Hook, "fence_compute", "fence_evacuate", Patience, Rejoin,
	"fence_kdump", "external/kdumpcheck", "fence_heuristics_ping",
	"fence_scsi", "fence_mpath", "fence_brocade", "fence_cisco_mds", "fence_ifmib", "fence_sanbox2",
}

// unreliableAgents maps fence agents that resemble power devices to their flaws. Charmed OpenStack uses both.
var unreliableAgents = map[string]string{
	"null":          "does nothing, and succeeds",
	"external/maas": "succeeds without waiting until the machine is off",
}

// Unreliable returns why the success of an apparent power device proves nothing, phrased as the predicate of a
// sentence. It returns "" for all other devices.
func (p Primitive) Unreliable() string {
	if !p.IsFenceDevice() {
		return ""
	}
	return unreliableAgents[p.Type]
}

// CutsPower reports whether a fence device cuts a machine's power. Only such an agent may offer the reboot action
// (fence-agents, doc/FenceAgentAPI.md).
func (c Config) CutsPower(device Primitive) bool {
	actions := c.FenceActions[device.Type]
	switch {
	case !device.IsFenceDevice() || slices.Contains(nonPowerAgents, device.Type) || device.Unreliable() != "":
		return false
	case slices.Contains(actions, "off"):
		return slices.Contains(actions, "reboot")
	}
	return true
}

// KnowsPower reports whether a fence device can tell if a machine's power is on. sbd only has a node reset itself.
func (c Config) KnowsPower(device Primitive) bool {
	return c.CutsPower(device) && !slices.Contains([]string{"fence_sbd", "external/sbd", "fence_watchdog"}, device.Type)
}

// MaySpare reports whether fencing a node may succeed while the node keeps running, because one of its levels has a
// Patience device.
func (c Config) MaySpare(node string) bool {
	return c.hasLevelDevice(node, func(device Primitive) bool { return device.Type == Patience })
}

// AwaitsDump reports whether one of a node's levels waits for a kernel dump.
func (c Config) AwaitsDump(node string) bool {
	return c.hasLevelDevice(node, func(device Primitive) bool {
		return device.Type == "fence_kdump" || device.Type == "external/kdumpcheck"
	})
}

// SparesSilent reports whether a node is fenced by the rules of package sparing.
func (c Config) SparesSilent(node string) bool {
	agent := Patience
	if c.IsMember(node) {
		agent = Rejoin
	}
	return c.hasLevelDevice(node, func(device Primitive) bool {
		return device.Type == agent && device.Parameters[SilenceTimeout] != ""
	})
}

// IsGracePeriod reports whether p is a Patience device that does not follow the rules of package sparing.
func (p Primitive) IsGracePeriod() bool {
	return p.Type == Patience && p.Parameters[SilenceTimeout] == ""
}

// SilenceDevices returns the fence devices that follow the rules of package sparing.
func (c Config) SilenceDevices() []Primitive {
	return append(slices.DeleteFunc(c.OfType(Patience), Primitive.IsGracePeriod), c.OfType(Rejoin)...)
}

// TargetsWithoutLevels returns the nodes that a device is configured for, and that have no fencing level. Pacemaker may
// fence those with that device alone.
func (c Config) TargetsWithoutLevels(device Primitive) []string {
	return slices.DeleteFunc(c.NodeNames(), func(node string) bool {
		isTarget := device.HasTarget(node) || device.HostCheck() == CheckNone
		return !isTarget || len(c.LevelsOf(node)) > 0
	})
}

// MaySpareSingleton reports whether the cluster has both a Patience device and a resource that may run only once. The
// supervisors are none, whatever their clone-max.
func (c Config) MaySpareSingleton() bool {
	isSingleton := func(p Primitive) bool { return c.IsSingleton(p) && p.Type != "nova-evacuate" }
	return len(c.OfType(Patience)) > 0 && slices.ContainsFunc(c.Primitives, isSingleton)
}

func (c Config) hasLevelDevice(node string, matches func(Primitive) bool) bool {
	return slices.ContainsFunc(c.LevelsOf(node), func(l Level) bool {
		return slices.ContainsFunc(l.Devices, func(id string) bool {
			device, _ := c.Primitive(id)
			return matches(device)
		})
	})
}

// IsSingleton reports whether Pacemaker restarts p on another node when its node is lost. That does not happen to a
// clone that is the same on every node. Fence devices and connections to remote nodes do not count, since they run only
// on full members.
func (c Config) IsSingleton(p Primitive) bool {
	if p.IsFenceDevice() || p.IsConnection() {
		return false
	}
	clone, cloned := c.Clone(p.Clone)
	return !cloned || clone.Meta["clone-max"] != "" ||
		IsTrue(clone.Meta["promotable"]) || IsTrue(clone.Meta["globally-unique"])
}

// PowerDevices returns the devices that cut a node's power: those in its fencing levels or, if it has none, those whose
// host lists include it. candidates are devices that may also cover the node, which Pacemaker determines by querying
// their agents. A remote node's watchdog is none of these.
func (c Config) PowerDevices(node string) (devices, candidates []Primitive) {
	cutsPower := func(p Primitive) bool { return c.CutsPower(p) && (p.ID != Watchdog || c.IsMember(node)) }
	levels := c.LevelsOf(node)
	for _, l := range levels {
		for _, id := range l.Devices {
			p, ok := c.Primitive(id)
			if ok && cutsPower(p) && !slices.ContainsFunc(devices, func(d Primitive) bool { return d.ID == id }) {
				devices = append(devices, p)
			}
		}
	}
	if len(levels) > 0 {
		return devices, nil
	}
	for _, p := range c.Primitives {
		switch {
		case !cutsPower(p):
		case p.HostCheck() == CheckNone || p.HasTarget(node):
			devices = append(devices, p)
		case p.HostCheck() != CheckStatic:
			candidates = append(candidates, p)
		}
	}
	return devices, candidates
}

// MayFenceEachOther reports whether the cluster has two members that would fence each other simultaneously if their
// link failed, because none of their power devices has a delay. A quorum device also prevents that, but is not visible
// in the CIB.
func (c Config) MayFenceEachOther() bool {
	members := c.Members()
	if len(members) != 2 {
		return false
	}
	first, _ := c.PowerDevices(members[0])
	second, _ := c.PowerDevices(members[1])
	return len(first) > 0 && len(second) > 0 && !slices.ContainsFunc(append(first, second...), hasDelay)
}

// hasDelay reports whether Pacemaker or the agent waits before the device fences.
func hasDelay(device Primitive) bool {
	return slices.ContainsFunc([]string{"pcmk_delay_base", "pcmk_delay_max", "delay"}, func(name string) bool {
		delay, known := Duration(device.Parameters[name]) // pcmk_delay_base may also be a map of hosts
		return delay > 0 || !known && device.Parameters[name] != ""
	})
}

// FenceDelay is the delay that decides a fencing race between two members. It exceeds the time that a BMC needs to cut
// the power.
const FenceDelay = "15s"

// OutletAdvice follows each recommendation of a PDU. Nothing can check that an outlet feeds its host.
const OutletAdvice = "List the outlet of each power supply, and drill each host, or a running host may be evacuated: " +
	"crm-examples/second-level.crm"
