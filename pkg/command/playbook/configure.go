package playbook

import (
	"context"
	"encoding/xml"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file is the step configure. It relies on the step try.

func (s *step) configure(ctx context.Context) error {
	text, err := cluster.ReadCIB(ctx)
	if err != nil {
		return err
	}
	t, err := s.readSite(ctx, network{}, text)
	if err != nil {
		return err
	}
	// One write has all changes, so that two swapped devices never both switch the same machine.
	change, err := t.change(ctx)
	if err == nil && len(change.Children) > 0 {
		err = s.write(ctx, "--modify", change)
	}
	// A merge cannot delete a parameter, and the agent would warn of an empty one at each call.
	for _, d := range lists.Filter(t.Devices, t.isWorking) {
		own, _ := t.ownResource(d)
		for _, pair := range t.own[own.ID].Find("instance_attributes", "nvpair") {
			if err == nil && slices.Contains(d.omitted, presentName(pair.Attr("name"))) {
				err = s.write(ctx, "--delete", cib.NewElement("nvpair", "id", pair.Attr("id")))
			}
		}
	}
	return err
}

// write passes a change on standard input, because an option may be a key.
func (s *step) write(ctx context.Context, operation string, change *cib.Element) error {
	s.Changed = true
	if s.DryRun {
		return nil
	}
	if err := tools.Feed(ctx, change.String(), "cibadmin", operation, "--scope", "configuration", "--xml-pipe"); err != nil {
		return fmt.Errorf("write the fence devices: %w", err)
	}
	return nil
}

// change returns what cibadmin has to merge into the configuration.
func (s *site) change(ctx context.Context) (*cib.Element, error) {
	resources, topology := cib.NewElement("resources"), cib.NewElement("fencing-topology")
	levels := map[string][][]string{} // the IDs in each level that a node needs
	var last Device
	for _, d := range s.Devices {
		own, isOwn := s.ownResource(d)
		switch {
		case !isOwn && d.isBMC() && len(s.foreign(d.Node)) > 0: // the operator fences this node in another way
			continue
		case !isOwn:
			own.ID = d.newID()
			resources.Add(s.newResource(d))
		case !s.isWorking(d):
		case s.hasRecord(d.Node) && !s.hasSameTarget(ctx, own, d):
			return nil, fmt.Errorf("%s is being recovered, so its fence device is not corrected", d.Node)
		default:
			resources.Add(s.correction(own, d)...)
		}
		if d.Node != last.Node && !d.isBMC() && len(s.levelsOf(d.Node)) == 0 && len(s.foreign(d.Node)) > 0 {
			return nil, fmt.Errorf("%s has a fence device of yours, but no level. Give it a first level, and run again",
				d.Node)
		}
		if d.Node != last.Node || d.Level != last.Level {
			levels[d.Node] = append(levels[d.Node], nil)
		}
		ids := &levels[d.Node][len(levels[d.Node])-1]
		*ids, last = append(*ids, own.ID), d
	}
	for _, node := range slices.Sorted(maps.Keys(levels)) {
		// setup creates the level of a sole BMC.
		if slices.ContainsFunc(s.Devices, func(d Device) bool { return d.Node == node && !d.isBMC() }) {
			topology.Add(s.newLevels(node, levels[node])...)
		}
	}
	parts := lists.Filter([]*cib.Element{resources, topology}, func(e *cib.Element) bool { return len(e.Children) > 0 })
	return cib.NewElement("configuration").Add(parts...), nil
}

// storedParameters returns a device's parameters in the CIB.
func (s *site) storedParameters(d Device) map[string]string {
	stored := map[string]string{"pcmk_host_list": d.Node}
	if plug := d.Options["plug"]; plug != "" {
		stored = map[string]string{"pcmk_host_map": s.config.HostMapEntry(d.Node, plug)}
	}
	maps.Copy(stored, d.Options)
	maps.Copy(stored, d.Scripts)
	delete(stored, "plug")
	return stored
}

// pairs returns an nvpair for each value, even an empty one. Those that old has keep their IDs.
func pairs(resource string, values map[string]string, old []*cib.Element) (all []*cib.Element) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pair := cib.NewElement("nvpair", "id", resource+"-"+name, "name", name)
		if same, exists := first(old, func(e *cib.Element) bool { return presentName(e.Attr("name")) == name }); exists {
			pair.Set("id", same.Attr("id"))
		}
		pair.Attrs = append(pair.Attrs, xml.Attr{Name: xml.Name{Local: "value"}, Value: values[name]})
		all = append(all, pair)
	}
	return all
}

func (s *site) newResource(d Device) *cib.Element {
	id := d.newID()
	monitor := cib.NewElement("op", "id", id+"-monitor", "name", "monitor", "interval", "60s", "timeout", "20s")
	return cib.NewElement("primitive", "id", id, "class", "stonith", "type", d.Agent, "description", ownDescription).Add(
		cib.NewElement("instance_attributes", "id", id+"-params").Add(pairs(id, s.storedParameters(d), nil)...),
		cib.NewElement("operations").Add(monitor))
}

// correction returns what has to be merged into a resource, if anything. Its other parameters stay, unless they choose
// the machine.
func (s *site) correction(own cib.Primitive, d Device) []*cib.Element {
	wanted, current := map[string]string{"pcmk_host_map": ""}, withPresentNames(own.Parameters)
	for _, name := range selectors {
		wanted[name] = ""
	}
	maps.Copy(wanted, s.storedParameters(d))
	maps.DeleteFunc(wanted, func(name, value string) bool { return current[name] == value })
	if len(wanted) == 0 && own.Type == d.Agent {
		return nil
	}
	patch := cib.NewElement("primitive", "id", own.ID, "type", d.Agent)
	if set := s.own[own.ID].Child("instance_attributes"); set != nil {
		patch.Add(cib.NewElement("instance_attributes", "id", set.Attr("id")).Add(pairs(own.ID, wanted, set.Children)...))
	}
	return []*cib.Element{patch}
}

// newLevels returns the levels that a node lacks, or has without some devices. wanted has the IDs in each level. setup
// adds the hook to the levels of a new host.
func (s *site) newLevels(node string, wanted [][]string) (changed []*cib.Element) {
	hasType := func(agent string) func(id string) bool {
		return func(id string) bool { p, _ := s.config.Primitive(id); return p.Type == agent }
	}
	existing, index := s.levelsOf(node), 0
	var hooks []string
	for _, l := range existing {
		hooks, index = append(hooks, lists.Filter(l.Devices, hasType(cib.Hook))...), l.Index
	}
	for _, ids := range wanted {
		isWanted := func(id string) bool { return slices.Contains(ids, id) }
		l, exists := first(existing, func(l cib.Level) bool { return slices.ContainsFunc(l.Devices, isWanted) })
		if !exists {
			index++
			l = cib.Level{ID: s.freeLevelID(ids[0]), Index: index, Devices: hooks[:min(len(hooks), 1)]}
		}
		lacking := lists.Without(ids, func(id string) bool { return slices.Contains(l.Devices, id) })
		if len(lacking) == 0 {
			continue
		}
		// An outlet before fence_nova_rejoin would be switched off although the member is spared.
		isRejoin := hasType(cib.Rejoin)
		devices := slices.Concat(lists.Filter(l.Devices, isRejoin), lacking, lists.Without(l.Devices, isRejoin))
		changed = append(changed, cib.NewElement("fencing-level", "id", l.ID, "target", node,
			"index", strconv.Itoa(l.Index), "devices", strings.Join(devices, ",")))
	}
	return changed
}

// freeLevelID names a level after a device. setup moves devices to the next level, so that name may be taken.
func (s *site) freeLevelID(device string) string {
	id := "fl-" + device
	for n := 2; s.config.IDs[id]; n++ {
		id = fmt.Sprintf("fl-%s.%d", device, n)
	}
	return id
}
