package setup

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/hostname"
)

// hookType is the fence agent that records fenced hosts.
const hookType = "fence_nova_evac"

// chooseHook finds the hooks, or an id for a new one.
func (b *builder) chooseHook() {
	if b.hookIDs = cibconfig.IDs(b.c.OfType(hookType)); b.hookIDs != nil {
		return
	}
	const id = "fence-nova"
	for _, free := range []string{id, hookType} {
		if !b.ids[free] {
			b.hookIDs = []string{free}
			return
		}
	}
	b.block("The resource IDs %s and %s are both in use. Rename one of those resources, "+
		"then run setup again", id, hookType)
}

// hook sees to the hook. Its host map has only the nodes that have a level with a power device. For a
// node without a level Pacemaker uses a single device. If that was the hook, which cuts no power, a host
// that runs would count as fenced.
func (b *builder) hook() {
	existing := b.c.OfType(hookType)
	for _, p := range existing {
		b.hostMap(p, len(existing) == 1)
		if list := p.Parameters["pcmk_host_list"]; b.pruneHostList(list) != list {
			b.parameter(p, "pcmk_host_list", b.pruneHostList(list), whyRemoved)
		}
		b.parameter(p, cibconfig.ActionLimit, cmp.Or(p.Parameters[cibconfig.ActionLimit], cibconfig.NoActionLimit),
			"record hosts that fail together concurrently; by default Pacemaker runs the hook for one host at a time")
		b.keepsRunning(p, nil)
		b.optIn(p.ID+"-opt-in", p.ID)
		for _, node := range slices.DeleteFunc(b.hookTargets(p), b.removed.Has) {
			if levels, _ := b.levelsOf(node); len(levels) == 0 && !slices.Contains(b.evacuated, node) {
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
	b.needParameters()
	var plugs []string
	for _, c := range b.computes {
		if slices.Contains(b.evacuated, c.node) {
			plugs = append(plugs, c.node+":"+c.host)
		}
	}
	if len(plugs) == 0 {
		b.block("No compute host has a known fence device. Fix the problems above, then run setup again")
		return
	}
	b.step(Step{
		Change: AddPrimitive{
			ID: id, Class: "stonith", Type: hookType,
			Parameters: slices.Concat(b.Parameters, []Pair{
				{"pcmk_host_check", "static-list"}, {"pcmk_host_map", strings.Join(plugs, ";")},
				{cibconfig.ActionLimit, cibconfig.NoActionLimit},
			}),
			Meta:       b.againstDefaults(),
			Operations: []Operation{{"monitor", "60s", "20s"}},
		},
		Why: "Pacemaker calls this hook once a compute host is powered off; " +
			"it records the host and marks it down in Nova",
	})
	b.optIn(id+"-opt-in", id)
}

// hookTargets are the nodes for which Pacemaker may use a hook.
func (b *builder) hookTargets(p cibconfig.Primitive) []string {
	nodes := p.Targets()
	switch p.HostCheck() {
	case cibconfig.CheckNone: // for every node
		nodes = b.c.NodeNames()
	case cibconfig.CheckDynamic: // the agent lists Nova's hosts
		for _, c := range b.computes {
			nodes = append(nodes, c.node)
		}
	}
	return nodes
}

// hostMap sees to the host map of an existing hook. If there is only one hook, it has to be for
// every compute host that has a level.
func (b *builder) hostMap(hook cibconfig.Primitive, only bool) {
	const parameter = "pcmk_host_map"
	value := hook.Parameters[parameter]
	plugs, nodes := cibconfig.HostMap(value)
	changed := false
	asks := hook.HostCheck() == cibconfig.CheckDynamic || hook.HostCheck() == cibconfig.CheckNone
	for _, c := range b.computes {
		wrong := hook.HasTarget(c.node) && b.HostMap[c.node] != "" && !hostname.Matches(hook.Plug(c.node), c.host)
		lacks := !hook.HasTarget(c.node) && only && slices.Contains(b.evacuated, c.node) && (!asks || c.node != c.host)
		if !wrong && !lacks {
			continue
		}
		at := slices.IndexFunc(nodes, func(n string) bool { return strings.EqualFold(n, c.node) })
		if at < 0 {
			at, nodes = len(nodes), append(nodes, c.node)
		}
		plugs[nodes[at]] = c.host
		changed = true
	}
	if kept := b.withoutRemoved(nodes); changed || len(kept) < len(nodes) {
		var entries []string
		for _, node := range kept {
			entries = append(entries, node+":"+plugs[node])
		}
		value = strings.Join(entries, ";")
	}
	if value != "" {
		b.parameter(hook, parameter, value, "the hook needs the Nova host name of every compute host")
	}
}

// needParameters blocks if a new agent would not reach the cloud.
func (b *builder) needParameters() {
	if b.Lacking != nil {
		b.block("%v", b.Lacking)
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

// hookOf returns the hook of a node. It is empty if there are several hooks, and none names the node.
func (b *builder) hookOf(node string) string {
	if len(b.hookIDs) == 1 {
		return b.hookIDs[0]
	}
	for _, p := range b.c.OfType(hookType) {
		if p.HasTarget(node) {
			return p.ID
		}
	}
	return ""
}
