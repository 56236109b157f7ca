package setup

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

const (
	whyHookLast = "Pacemaker calls a level's devices in order, so the hook runs only after the power is off"
	whyNoHook   = "no device in this level cuts the power, " +
		"so the hook would have a running host evacuated (split brain)"
)

// desiredLevel is the devices that a fencing level should have, and why.
type desiredLevel struct {
	devices []string
	why     string
}

// planLevels returns the steps that put the hook after the power devices in the fencing levels of every compute host.
func (b *builder) planLevels() []Step {
	var patienceSteps, others []Step
	seen := map[string]bool{}          // levels shared by several hosts, by the ID of the first level
	powerless := map[string][]string{} // the nodes of levels that cut no power, by index and devices
	unknown := map[string][]string{}   // the nodes of levels with a device that does not exist, by device
	for _, c := range b.computes {
		hook := b.hookOf(c.node)
		if hook == "" {
			continue // already reported as a problem
		}
		levels, desired := b.levelsToChange(c, hook)
		if desired == nil || len(levels) > 0 && seen[levels[0].ID] {
			continue
		}
		for _, l := range levels {
			seen[l.ID] = true
			for _, id := range b.unknownDevices(l) {
				unknown[id] = append(unknown[id], SetLevel{Level: l}.Targets())
			}
			devices := b.withoutHooks(l)
			if len(devices) > 0 && len(b.powerDevicesIn(l)) == 0 && !b.isPatienceOnly(devices) {
				level := fmt.Sprintf("level %d (%s)", l.Index, strings.Join(devices, ", "))
				powerless[level] = append(powerless[level], SetLevel{Level: l}.Targets())
			}
		}
		desired = b.withWaitingDevices(c, desired)
		steps := b.levelSteps(c.node, levels, desired)
		if why := steps[0].Why; why == whyGracePeriod || why == whySpare { // the script gives their reason once
			patienceSteps, steps = append(patienceSteps, steps[0]), steps[1:]
		}
		others = append(others, steps...)
	}
	for _, level := range slices.Sorted(maps.Keys(powerless)) {
		b.problem("%s of %s does not cut the power. If it succeeds, Pacemaker considers the host fenced, but its "+
			"instances are not evacuated. Append each host's power fence device to that level, then run setup again "+
			"(see docs/reference/cluster.md, \"Kernel dumps\")", level, abridged(powerless[level]))
	}
	for _, id := range slices.Sorted(maps.Keys(unknown)) {
		b.problem("A fencing level of %s names %s, which does not exist, so that level always fails. Create the "+
			"device or correct the level, then run setup again", abridged(slices.Compact(unknown[id])), id)
	}
	return append(patienceSteps, others...)
}

// levelsToChange returns the current and the desired levels of a compute host. Both are nil if the operator must solve
// a problem first.
func (b *builder) levelsToChange(c compute, hook string) (levels []cib.Level, desired []desiredLevel) {
	levels, unambiguous := b.levelsOf(c.node)
	if !unambiguous {
		b.problem("%s matches several fencing levels by pattern or attribute, "+
			"and Pacemaker uses only one of them. Give the host its own levels", c.node)
		return nil, nil
	}
	hasPowerLevel := slices.ContainsFunc(levels, func(l cib.Level) bool { return len(b.powerDevicesIn(l)) > 0 })
	if !hasPowerLevel || b.wouldRelyOnWatchdog(c.node, hook) {
		device := b.solePowerDevice(c.node, levels)
		if device == "" {
			return nil, nil
		}
		desired = []desiredLevel{{[]string{device, hook}, whyHookLast}}
	} else if other := b.controllerSharing(levels[0]); other != "" {
		b.problem("The fencing level %s applies to both %s and %s, which is not a compute host. "+
			"Give the compute hosts their own levels", levels[0].ID, c.node, other)
		return nil, nil
	}
	b.protected = append(b.protected, c.node)
	for _, l := range levels {
		devices := b.withoutHooks(l)
		switch {
		case b.isPatienceOnly(devices): // no hook: if this level succeeds, the host is still running
			desired = append(desired, desiredLevel{devices: devices})
		case slices.Contains(devices, cib.Watchdog):
			desired = append(desired, desiredLevel{devices, whyWatchdog})
		case len(b.powerDevicesIn(l)) == 0:
			desired = append(desired, desiredLevel{devices, whyNoHook})
		default:
			desired = append(desired, desiredLevel{append(devices, hook), whyHookLast})
		}
	}
	return levels, desired
}

// levelSteps returns the steps that turn a node's levels into the desired ones.
func (b *builder) levelSteps(node string, levels []cib.Level, desired []desiredLevel) (steps []Step) {
	for n := range max(len(desired), len(levels)) {
		l := SetLevel{Target: node, Index: n + 1}
		if n < len(levels) {
			l = SetLevel{Level: levels[n], Old: levels[n].Devices}
		} else {
			if len(levels) > 0 {
				last := levels[len(levels)-1]
				l.Level = last
				l.Index += n - len(levels) + 1
			}
			l.ID = freeID(fmt.Sprintf("fl-%s-%d", node, l.Index), b.ids)
			b.ids[l.ID] = true
		}
		want := desiredLevel{why: whyHookLast} // a surplus level gets no devices, and is deleted
		if n < len(desired) {
			want = desired[n]
		}
		l.Devices = want.devices
		steps = append(steps, Step{
			Change:  l,
			Current: strings.Join(l.Old, ","),
			Done:    slices.Equal(l.Old, l.Devices),
			Why:     want.why,
		})
	}
	return steps
}

// solePowerDevice returns the power device of a compute host that has no fencing level. If there is not exactly one, or
// if the host has levels without a power device, it adds a problem and returns "".
func (b *builder) solePowerDevice(node string, levels []cib.Level) string {
	ids := func(devices []cib.Primitive) string { return strings.Join(cib.IDs(devices), ", ") }
	devices, candidates := b.cfg.PowerDevices(node)
	first := SetLevel{
		ID: freeID("fl-"+node+"-1", b.ids), Target: node, Index: 1, Devices: []string{"DEVICE"}}
	remedy := "Then run setup again. To add a level: cibadmin " + first.createArguments()
	switch {
	case len(levels) > 0:
		b.problem("%s: none of its fencing levels cuts the power, so it would be evacuated while it is still running "+
			"(split brain). Put its power fence device first in each level, then run setup again", node)
	case len(devices) > 1:
		b.problem("%s has the fence devices %s but no fencing level. Put them in one level if all must succeed, or in "+
			"separate levels if one is enough. %s", node, ids(devices), remedy)
	case len(devices) == 1:
		return devices[0].ID
	case len(candidates) > 0:
		b.problem("%s has no fencing level, and no device lists it in pcmk_host_list or pcmk_host_map (%s may fence "+
			"it). Add a level with its fence device. %s", node, ids(candidates), remedy)
	default:
		b.problem("%s has no fence device that cuts its power, so it is never evacuated automatically. Create one "+
			"(such as fence_ipmilan, with pcmk_host_list=%[1]s), then run setup again", node)
	}
	return ""
}

// controllerSharing returns a controller that l also matches by pattern or attribute, or "" if there is none.
func (b *builder) controllerSharing(l cib.Level) string {
	if l.Target != "" {
		return ""
	}
	for _, other := range b.controllers() {
		levels, _ := b.levelsOf(other)
		if slices.ContainsFunc(levels, func(o cib.Level) bool { return o.ID == l.ID }) {
			return other
		}
	}
	return ""
}

// levelsOf returns the levels of a node. unambiguous is false if the node matches levels with different patterns or
// attributes, of which Pacemaker uses only one.
func (b *builder) levelsOf(node string) (levels []cib.Level, unambiguous bool) {
	levels = b.cfg.LevelsOf(node)
	return levels, !slices.ContainsFunc(levels, func(l cib.Level) bool {
		return l.Pattern != levels[0].Pattern || l.Attribute != levels[0].Attribute || l.Value != levels[0].Value
	})
}

// powerDevicesIn returns the devices of a level that cut the power. A device that is not a resource is Pacemaker's
// built-in watchdog.
func (b *builder) powerDevicesIn(l cib.Level) []string {
	return lists.Without(l.Devices, func(id string) bool {
		p, ok := b.cfg.Primitive(id)
		return ok && !b.cfg.CutsPower(p)
	})
}

// unknownDevices returns the devices of a level that neither exist nor are created by this proposal.
func (b *builder) unknownDevices(l cib.Level) []string {
	return slices.DeleteFunc(b.withoutHooks(l), func(id string) bool {
		_, exists := b.cfg.Primitive(id)
		return exists || id == cib.Watchdog || id == b.patienceID
	})
}

// withoutHooks returns the devices of a level, except for those that setup places itself: hooks, fence_evacuate, which
// the hook replaces, and rejoin devices.
func (b *builder) withoutHooks(l cib.Level) []string {
	return lists.Without(l.Devices, func(id string) bool {
		device, _ := b.cfg.Primitive(id)
		return slices.Contains(b.hookIDs, id) || device.Alias == ocf.FenceEvacuate.Name ||
			device.Type == cib.Rejoin
	})
}
