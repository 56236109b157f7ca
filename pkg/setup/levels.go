package setup

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/cluster"
)

const (
	whyLast  = "Pacemaker calls a level's devices in order, so the hook runs only after the power is off"
	whyNever = "no device in this level cuts the power, so the hook would have a running host evacuated (split brain)"
)

// wanted is what a fencing level is to have.
type wanted struct {
	devices []string
	why     string
}

// levels sees to it that the hook is in every fencing level of every compute host, behind its power
// devices.
func (b *builder) levels() []Step {
	var asking, others []Step
	seen := map[string]bool{}          // levels for several hosts, by the id of the first one
	powerless := map[string][]string{} // the nodes of levels that cut no power, by number and devices
	unknown := map[string][]string{}   // the nodes of levels with a device that does not exist, by device
	for _, c := range b.computes {
		hook := b.hookOf(c.node)
		if hook == "" {
			continue // there is a problem with it already
		}
		levels, all := b.levelsToChange(c, hook)
		if all == nil || len(levels) > 0 && seen[levels[0].ID] {
			continue
		}
		for _, l := range levels {
			seen[l.ID] = true
			for _, id := range b.unknownDevices(l) {
				unknown[id] = append(unknown[id], SetLevel{Level: l}.For())
			}
			if devices := b.withoutHooks(l); len(devices) > 0 && len(b.power(l)) == 0 && !b.onlyAsks(devices) {
				level := fmt.Sprintf("level %d (%s)", l.Index, strings.Join(devices, ", "))
				powerless[level] = append(powerless[level], SetLevel{Level: l}.For())
			}
		}
		if b.patienceID != "" && c.resource != "" {
			all = b.askFirst(all)
		}
		steps := b.arrange(c.node, levels, all)
		if all[0].why == whyAsked { // these steps stand together, so that the script gives their reason once
			asking, steps = append(asking, steps[0]), steps[1:]
		}
		others = append(others, steps...)
	}
	for _, level := range slices.Sorted(maps.Keys(powerless)) {
		b.problem("%s of %s does not cut the power. If it succeeds, Pacemaker considers the host fenced, but its "+
			"instances are not evacuated. Append each host's power fence device to that level, then run setup again "+
			"(see docs/configuring.md, \"Kernel dumps\")", level, abridged(powerless[level]))
	}
	for _, id := range slices.Sorted(maps.Keys(unknown)) {
		b.problem("A fencing level of %s names %s, which does not exist, so that level always fails. Create the "+
			"device or correct the level, then run setup again", abridged(slices.Compact(unknown[id])), id)
	}
	return append(asking, others...)
}

// levelsToChange gives the levels of a compute host, and what each of them is to have; nothing if an
// operator has to solve a problem first.
func (b *builder) levelsToChange(c compute, hook string) (levels []cibconfig.Level, all []wanted) {
	levels, clear := b.levelsOf(c.node)
	if !clear {
		b.problem("%s matches several fencing levels by pattern or attribute, "+
			"and Pacemaker uses only one of them. Give the host its own levels", c.node)
		return nil, nil
	}
	if !slices.ContainsFunc(levels, func(l cibconfig.Level) bool { return len(b.power(l)) > 0 }) {
		device := b.onlyPower(c.node, levels)
		if device == "" {
			return nil, nil
		}
		all = []wanted{{[]string{device, hook}, whyLast}}
	} else if other := b.alsoFor(levels[0]); other != "" {
		b.problem("The fencing level %s applies to both %s and %s, which is not a compute host. "+
			"Give the compute hosts their own levels", levels[0].ID, c.node, other)
		return nil, nil
	}
	b.evacuated = append(b.evacuated, c.node)
	for _, l := range levels {
		devices := b.withoutHooks(l)
		switch {
		case b.onlyAsks(devices): // no hook: if this level succeeds, the host answers, and runs on
			all = append(all, wanted{devices: devices})
		case slices.Contains(devices, cluster.Watchdog):
			all = append(all, wanted{devices, whyWatchdog})
		case len(b.power(l)) == 0:
			all = append(all, wanted{devices, whyNever})
		default:
			all = append(all, wanted{append(devices, hook), whyLast})
		}
	}
	return levels, all
}

// arrange gives the steps that turn the levels of a node into the wanted ones.
func (b *builder) arrange(node string, levels []cibconfig.Level, all []wanted) (steps []Step) {
	for n := range max(len(all), len(levels)) {
		l := SetLevel{Level: cibconfig.Level{Target: node, Index: n + 1}}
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
		w := wanted{why: whyLast} // a surplus level gets no devices, and is deleted
		if n < len(all) {
			w = all[n]
		}
		l.Devices = w.devices
		steps = append(steps, Step{
			Change: l,
			Was:    strings.Join(l.Old, ","),
			There:  slices.Equal(l.Old, l.Devices),
			Why:    w.why,
		})
	}
	return steps
}

// onlyPower returns the power device of a compute host that has no fencing level. If it is not clear which device
// that is, or if the host has levels without a power device, it adds a problem.
func (b *builder) onlyPower(node string, levels []cibconfig.Level) string {
	ids := func(devices []cibconfig.Primitive) string { return strings.Join(cibconfig.IDs(devices), ", ") }
	devices, asked := b.c.PowerDevices(node)
	first := SetLevel{Level: cibconfig.Level{
		ID: freeID("fl-"+node+"-1", b.ids), Target: node, Index: 1, Devices: []string{"DEVICE"},
	}}
	how := "Then run setup again. To add a level: cibadmin " + first.createArguments()
	switch {
	case len(levels) > 0:
		b.problem("%s: none of its fencing levels cuts the power, so it would be evacuated while it is still running "+
			"(split brain). Put its power fence device first in each level, then run setup again", node)
	case len(devices) > 1:
		b.problem("%s has the fence devices %s but no fencing level. Put them in one level if all must succeed, or in "+
			"separate levels if one is enough. %s", node, ids(devices), how)
	case len(devices) == 1:
		return devices[0].ID
	case len(asked) > 0:
		b.problem("%s has no fencing level, and no device lists it in pcmk_host_list or pcmk_host_map (%s may fence "+
			"it). Add a level with its fence device. %s", node, ids(asked), how)
	default:
		b.problem("%s has no fence device that cuts its power, so it is never evacuated automatically. Create one "+
			"(such as fence_ipmilan, with pcmk_host_list=%[1]s), then run setup again", node)
	}
	return ""
}

// alsoFor returns a controller that a level is for as well, by its pattern or attribute. It is empty for none.
func (b *builder) alsoFor(l cibconfig.Level) string {
	if l.Target != "" {
		return ""
	}
	for _, other := range b.controllers() {
		levels, _ := b.levelsOf(other)
		if slices.ContainsFunc(levels, func(o cibconfig.Level) bool { return o.ID == l.ID }) {
			return other
		}
	}
	return ""
}

// levelsOf returns the levels of a node. clear is false if levels of several patterns or attributes fit
// the node: Pacemaker uses those of one.
func (b *builder) levelsOf(node string) (levels []cibconfig.Level, clear bool) {
	levels = b.c.LevelsOf(node)
	return levels, !slices.ContainsFunc(levels, func(l cibconfig.Level) bool {
		return l.Pattern != levels[0].Pattern || l.Attribute != levels[0].Attribute || l.Value != levels[0].Value
	})
}

// power returns the devices of a level that cut the power. A device that is no resource is Pacemaker's own watchdog.
func (b *builder) power(l cibconfig.Level) []string {
	return slices.DeleteFunc(slices.Clone(l.Devices), func(id string) bool {
		p, ok := b.c.Primitive(id)
		return ok && !b.c.CutsPower(p)
	})
}

// unknownDevices returns the devices of a level that neither exist nor are created by this proposal.
func (b *builder) unknownDevices(l cibconfig.Level) []string {
	return slices.DeleteFunc(b.withoutHooks(l), func(id string) bool {
		_, exists := b.c.Primitive(id)
		return exists || id == cluster.Watchdog || id == b.patienceID
	})
}

// withoutHooks returns the devices of a level that are no hooks. It also omits fence_evacuate, which the hook replaces.
func (b *builder) withoutHooks(l cibconfig.Level) []string {
	return slices.DeleteFunc(slices.Clone(l.Devices), func(id string) bool {
		device, _ := b.c.Primitive(id)
		return slices.Contains(b.hookIDs, id) || device.Alias == agents.FenceEvacuate.Name
	})
}
