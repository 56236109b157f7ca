package setup

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// hookType is the fence agent that records fenced hosts.
const hookType = cib.Hook

// chooseHook finds the existing hooks, or picks an ID for a new one.
func (b *builder) chooseHook() {
	b.hookIDs = cib.IDs(b.cfg.OfType(hookType))
	if b.hookIDs != nil {
		return
	}
	const id = "fence-nova"
	for _, candidate := range []string{id, hookType} {
		if !b.ids[candidate] {
			b.hookIDs = []string{candidate}
			return
		}
	}
	b.block("The resource IDs %s and %s are both in use. Rename one of those resources, "+
		"then run setup again", id, hookType)
}

// planHook plans the hook. Its host map includes only nodes that have a level with a power device. For a node without a
// level, Pacemaker uses a single device. If that were the hook, which cuts no power, a running host would count as
// fenced.
func (b *builder) planHook() {
	existing := b.cfg.OfType(hookType)
	for _, p := range existing {
		b.planHostMap(p, len(existing) == 1)
		if list := p.Parameters["pcmk_host_list"]; b.pruneHostList(list) != list {
			b.setParameter(p, "pcmk_host_list", b.pruneHostList(list), whyRemoved)
		}
		b.setParameter(p, cib.ActionLimit, cmp.Or(p.Parameters[cib.ActionLimit], cib.NoActionLimit),
			"record hosts that fail together concurrently; by default Pacemaker runs the hook for one host at a time")
		b.overrideDefaults(p, nil)
		b.planAssignments(p, hookType)
		b.optIn(p.ID+"-opt-in", p.ID)
		for _, node := range slices.DeleteFunc(b.hookTargets(p), b.removed.Has) {
			if levels, _ := b.levelsOf(node); len(levels) == 0 && !slices.Contains(b.protected, node) {
				b.problem("%s covers %s, which has no fencing level. Pacemaker may call only the hook, and %[2]s "+
					"would be evacuated while it is still running (split brain). Add a level that starts with its "+
					"fence device, or remove it from the host list of %[1]s", p.ID, node)
			}
		}
	}
	for _, c := range b.computes {
		if len(existing) > 1 && b.hookOf(c.node) == "" {
			b.problem("None of the hooks %s lists %s. Add it to the pcmk_host_map of one of them, then run setup again",
				strings.Join(b.hookIDs, ", "), c.node)
		}
	}
	if len(existing) == 0 && len(b.hookIDs) > 0 {
		b.newHook(b.hookIDs[0])
	}
}

func (b *builder) newHook(id string) {
	b.requireParameters()
	var plugs []string
	for _, c := range b.computes {
		if slices.Contains(b.protected, c.node) {
			plugs = append(plugs, b.cfg.HostMapEntry(c.node, c.host))
		}
	}
	if len(plugs) == 0 {
		b.block("No compute host has a known fence device. Fix the problems above, then run setup again")
		return
	}
	b.addStep(Step{
		Change: AddPrimitive{
			ID: id, Class: "stonith", Type: hookType,
			Parameters: slices.Concat(b.newParameters(hookType), []Pair{
				{"pcmk_host_check", "static-list"}, {"pcmk_host_map", strings.Join(plugs, ";")},
				{cib.ActionLimit, cib.NoActionLimit},
			}),
			Meta:       b.newDeviceMeta(),
			Operations: []Operation{{"monitor", "60s", "20s"}},
		},
		Why: "Pacemaker calls this hook once a compute host is powered off; " +
			"it records the host and marks it down in Nova",
	})
	b.optIn(id+"-opt-in", id)
}

// hookTargets returns the nodes for which Pacemaker may use a hook.
func (b *builder) hookTargets(p cib.Primitive) []string {
	nodes := p.Targets()
	switch p.HostCheck() {
	case cib.CheckNone: // covers every node
		nodes = b.cfg.NodeNames()
	case cib.CheckDynamic: // the agent lists Nova's hosts
		for _, c := range b.computes {
			nodes = append(nodes, c.node)
		}
	}
	return nodes
}

// planHostMap plans the host map of an existing hook. If it is the only hook, it must cover every compute host that has
// a level.
func (b *builder) planHostMap(hook cib.Primitive, isOnlyHook bool) {
	const parameter = "pcmk_host_map"
	value := hook.Parameters[parameter]
	plugs, nodes := hook.HostMap()
	changed := false
	isDynamic := hook.HostCheck() == cib.CheckDynamic || hook.HostCheck() == cib.CheckNone
	for _, c := range b.computes {
		misnamed := hook.HasTarget(c.node) && b.HostMap[c.node] != "" && !hostname.Matches(hook.Plug(c.node), c.host)
		missing := !hook.HasTarget(c.node) && isOnlyHook && slices.Contains(b.protected, c.node) &&
			(!isDynamic || c.node != c.host)
		if !misnamed && !missing {
			continue
		}
		i := slices.IndexFunc(nodes, func(n string) bool { return strings.EqualFold(n, c.node) })
		if i < 0 {
			i, nodes = len(nodes), append(nodes, c.node)
		}
		plugs[nodes[i]] = c.host
		changed = true
	}
	if kept := b.withoutRemoved(nodes); changed || len(kept) < len(nodes) {
		var entries []string
		for _, node := range kept {
			entries = append(entries, b.cfg.HostMapEntry(node, plugs[node]))
		}
		value = strings.Join(entries, ";")
	}
	if value != "" {
		b.setParameter(hook, parameter, value, "the hook needs the Nova host name of every compute host")
	}
}

// requireParameters blocks the proposal if a new agent could not reach the cloud.
func (b *builder) requireParameters() {
	if b.ParametersErr != nil {
		b.block("%v", b.ParametersErr)
	}
	for _, p := range b.Parameters {
		switch p.Name {
		case "password_file":
			b.note("Every controller needs nova-evac and the file %s, readable only by root", p.Value)
		case "cloud":
			b.note("Every controller needs nova-evac and /etc/openstack/clouds.yaml with the entry %s, "+
				"readable only by root", p.Value)
		}
	}
}

// hookOf returns the hook of a node, or "" if there are several hooks and none lists the node.
func (b *builder) hookOf(node string) string {
	if len(b.hookIDs) == 1 {
		return b.hookIDs[0]
	}
	for _, p := range b.cfg.OfType(hookType) {
		if p.HasTarget(node) {
			return p.ID
		}
	}
	return ""
}
