package setup

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// offAction is the parameter that has Pacemaker call another action than off of a power device.
const offAction = "pcmk_off_action"

// keepOff sees to it that a fenced compute host stays off, and that a fenced controller comes back.
func (b *builder) keepOff() {
	if b.gated() {
		return
	}
	for _, c := range b.computes {
		for _, p := range b.devicesOf(c.node) {
			switch now := p.Parameters[offAction]; {
			case now == "" || now == "off":
			case b.fencesOneOf(p, b.controllers()):
				b.problem("%s fences both controllers and the compute host %s, which would not stay off (%s=%s). Give "+
					"the controllers their own fence device", p.ID, c.node, offAction, now)
			default:
				b.parameter(p, offAction, "", "a fenced compute host must stay off until its instances have moved")
			}
		}
	}
	for _, node := range b.controllers() {
		devices := b.devicesOf(node)
		if len(devices) > 1 {
			b.keepSeveralOff(node, devices)
			continue
		}
		for _, p := range devices {
			now := p.Parameters[offAction]
			if !b.fencesOneOf(p, b.computeNodes()) {
				b.parameter(p, offAction, "reboot", "reboot a fenced controller, "+
					"because only compute hosts must stay off")
			} else if now == "" || now == "off" {
				b.note("%s fences both controllers and compute hosts. A fenced controller therefore stays off "+
					"(stonith-action=off) until you power it on. To have it rebooted, "+
					"give it its own device with %s=reboot", p.ID, offAction)
			}
		}
	}
}

// keepSeveralOff sees to a controller with several power devices. If each of them rebooted the controller, one after
// another, the machine would never be without power.
func (b *builder) keepSeveralOff(node string, devices []cibconfig.Primitive) {
	levels, _ := b.levelsOf(node)
	for _, p := range devices {
		now := p.Parameters[offAction]
		withOthers := slices.ContainsFunc(levels, func(l cibconfig.Level) bool {
			return len(b.power(l)) > 1 && slices.Contains(l.Devices, p.ID)
		})
		if now != "" && now != "off" && withOthers {
			b.problem("%s has %s=%s and fences %s together with other devices in the same level. They are never off "+
				"at the same time, so the host may keep running. Remove that parameter", p.ID, offAction, now, node)
		}
	}
	b.note("%s has several fence devices. Once fenced, it stays off (stonith-action=off) until you power it on", node)
}

// fenceControllers sees to it that each controller can be fenced. If a controller dies that cannot, Pacemaker waits
// for its fencing. Until then it starts none of the controller's resources elsewhere.
func (b *builder) fenceControllers() {
	if b.c.HasWatchdogFencing() {
		return
	}
	var without []string
	for _, node := range b.controllers() {
		if power, asked := b.c.PowerDevices(node); len(power)+len(asked) == 0 {
			without = append(without, node)
		}
	}
	const then = "Create one for each (such as fence_ipmilan, with pcmk_host_list), then run setup again"
	switch {
	case len(without) == 0:
	case cibconfig.IsTrue(b.c.Property("stonith-enabled")):
		b.problem("These controllers have no fence device: %s. If one fails, the cluster waits for it to be fenced, "+
			"and no other controller takes over. %s", abridged(without), then)
	default:
		b.block("These controllers have no fence device: %s. nova-evac needs fencing, which is disabled. With fencing "+
			"enabled, the failure of one of them would block the whole cluster. %s", abridged(without), then)
	}
}

// controllers are the full members that are no compute hosts.
func (b *builder) controllers() []string {
	computes := b.computeNodes()
	return slices.DeleteFunc(b.c.Members(), func(name string) bool { return slices.Contains(computes, name) })
}

func (b *builder) computeNodes() (nodes []string) {
	for _, c := range b.computes {
		nodes = append(nodes, c.node)
	}
	return nodes
}

// devicesOf are the power devices that fence a node.
func (b *builder) devicesOf(node string) []cibconfig.Primitive {
	devices, _ := b.c.PowerDevices(node)
	return devices
}

func (b *builder) fencesOneOf(device cibconfig.Primitive, nodes []string) bool {
	return slices.ContainsFunc(nodes, func(node string) bool {
		return slices.ContainsFunc(b.devicesOf(node), func(p cibconfig.Primitive) bool { return p.ID == device.ID })
	})
}

// abridged lists names, but no more than people read.
func abridged(names []string) string {
	const most = 12
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:most], ", ") + ", …"
}
