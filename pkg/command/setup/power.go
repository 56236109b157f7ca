package setup

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// offAction is the parameter that makes Pacemaker call a different action of a power device instead of off.
const offAction = "pcmk_off_action"

// planOffActions ensures that a fenced compute host stays off, and that a fenced controller reboots.
func (b *builder) planOffActions() {
	if b.allowsEarlyBoot() {
		return
	}
	for _, c := range b.computes {
		for _, p := range b.powerDevicesOf(c.node) {
			switch current := p.Parameters[offAction]; {
			case current == "" || current == "off":
			case b.fencesAnyOf(p, b.controllers()):
				b.problem("%s fences both controllers and the compute host %s, which would not stay off (%s=%s). Give "+
					"the controllers their own fence device", p.ID, c.node, offAction, current)
			default:
				b.setParameter(p, offAction, "", "a fenced compute host must stay off until its instances have moved")
			}
		}
	}
	for _, node := range b.controllers() {
		devices := b.powerDevicesOf(node)
		if len(devices) > 1 {
			b.checkSeveralDevices(node, devices)
			continue
		}
		for _, p := range devices {
			current := p.Parameters[offAction]
			if !b.fencesAnyOf(p, b.computeNodes()) {
				b.setParameter(p, offAction, "reboot", "reboot a fenced controller, "+
					"because only compute hosts must stay off")
			} else if current == "" || current == "off" {
				b.note("%s fences both controllers and compute hosts. A fenced controller therefore stays off "+
					"(stonith-action=off) until you power it on. To have it rebooted, "+
					"give it its own device with %s=reboot", p.ID, offAction)
			}
		}
	}
}

// checkSeveralDevices checks a controller that has several power devices. If they rebooted it one after another, the
// machine would never lose power.
func (b *builder) checkSeveralDevices(node string, devices []cib.Primitive) {
	levels, _ := b.levelsOf(node)
	for _, p := range devices {
		current := p.Parameters[offAction]
		sharesLevel := slices.ContainsFunc(levels, func(l cib.Level) bool {
			return len(b.powerDevicesIn(l)) > 1 && slices.Contains(l.Devices, p.ID)
		})
		if current != "" && current != "off" && sharesLevel {
			b.problem("%s has %s=%s and fences %s together with other devices in the same level. They are never off "+
				"at the same time, so the host may keep running. Remove that parameter", p.ID, offAction, current, node)
		}
	}
	b.note("%s has several fence devices. Once fenced, it stays off (stonith-action=off) until you power it on", node)
}

// rejectSharedPower blocks the proposal if the fencing of two nodes would switch the same machine.
func (b *builder) rejectSharedPower() {
	for _, shared := range b.cfg.SharedPowerPairs() {
		b.block("%s, so fencing one node may power off the other. Correct the address or plug that is wrong, "+
			"then run setup again", shared)
	}
}

// checkControllerFencing checks that every controller can be fenced. If one that cannot be fenced fails, Pacemaker
// waits for its fencing, and meanwhile recovers none of its resources.
func (b *builder) checkControllerFencing() {
	var unfenceable []string
	for _, node := range b.controllers() {
		if power, candidates := b.cfg.PowerDevices(node); len(power)+len(candidates) == 0 && !b.cfg.SelfFences(node) {
			unfenceable = append(unfenceable, node)
		}
	}
	const remedy = "Create one for each (such as fence_ipmilan, with pcmk_host_list), then run setup again"
	switch {
	case len(unfenceable) == 0:
	case cib.IsTrue(b.cfg.Property("stonith-enabled")):
		b.problem("These controllers have no fence device: %s. If one fails, the cluster waits for it to be fenced, "+
			"and no other controller takes over. %s", abridged(unfenceable), remedy)
	default:
		b.block("These controllers have no fence device: %s. nova-evac needs fencing, which is disabled. With fencing "+
			"enabled, the failure of one of them would block the whole cluster. %s", abridged(unfenceable), remedy)
	}
}

// controllers returns the full members that are not compute hosts.
func (b *builder) controllers() []string {
	computes := b.computeNodes()
	return slices.DeleteFunc(b.cfg.Members(), func(name string) bool { return slices.Contains(computes, name) })
}

func (b *builder) computeNodes() (nodes []string) {
	for _, c := range b.computes {
		nodes = append(nodes, c.node)
	}
	return nodes
}

// powerDevicesOf returns the power devices that fence a node.
func (b *builder) powerDevicesOf(node string) []cib.Primitive {
	devices, _ := b.cfg.PowerDevices(node)
	return devices
}

func (b *builder) fencesAnyOf(device cib.Primitive, nodes []string) bool {
	return slices.ContainsFunc(nodes, func(node string) bool {
		return slices.ContainsFunc(b.powerDevicesOf(node),
			func(p cib.Primitive) bool { return p.ID == device.ID })
	})
}

// abridged joins names, and truncates a list that is too long to read.
func abridged(names []string) string {
	const maxNames = 12
	if len(names) <= maxNames {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:maxNames], ", ") + ", …"
}
