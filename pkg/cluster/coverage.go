package cluster

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// Watchdog is the device that Pacemaker has by itself, for nodes with sbd. A resource of fence_watchdog has this id,
// too. Pacemaker only waits for stonith-watchdog-timeout. Then it ends the whole fencing as a success, and calls no
// later device of the level (remote_op_watchdog_done in daemons/fenced/fenced_remote.c; seen on 2.1.5).
const Watchdog = "watchdog"

// ByWatchdog reports whether one of a node's fencing levels has the Watchdog.
func ByWatchdog(c cibconfig.Config, node string) bool {
	return slices.ContainsFunc(c.LevelsOf(node), func(l cibconfig.Level) bool { return slices.Contains(l.Devices, Watchdog) })
}

// Coverage is what the cluster's configuration says about whether a node that dies is recorded.
type Coverage struct {
	// FencingOff is true while the cluster fences nobody. Option is this Pacemaker's name of stonith-enabled.
	FencingOff bool
	Option     string
	// OutlivesQuorum is true if resources, and so supervisors, go on in a partition without quorum.
	OutlivesQuorum bool
	// Nodes has the nodes that may be compute hosts, by name: all remote nodes, and the full members that a hook is for.
	Nodes map[string]Cover
}

// Cover is how one node is recorded.
type Cover struct {
	// Plug is the name under which the node is recorded.
	Plug string
	// Hooked is true if a hook names the node, or is in one of its levels. Otherwise only Nova can tell whether the node
	// is a compute host.
	Hooked bool
	// Member is true for a full member: the host is hyperconverged.
	Member bool
	// Gap is true if a fencing of the node can succeed without leading to a record. Level is the index of the first
	// level that does so; 0: the node has no level.
	Gap   bool
	Level int
	// Watchdog is true if only the watchdog ends a fencing as a success without a call of the hook.
	Watchdog bool
}

// CoverageOf reads a configuration.
func CoverageOf(c cibconfig.Config) Coverage {
	all := Coverage{
		FencingOff: !cibconfig.Truth(c.Property("stonith-enabled")), Option: c.Option("stonith-enabled"),
		OutlivesQuorum: slices.Contains([]string{"freeze", "ignore"}, c.Property("no-quorum-policy")),
		Nodes:          map[string]Cover{},
	}
	hooks, members := append(c.Hooks(), c.OfType("fence_evacuate")...), c.Members()
	for _, node := range c.NodeNames() {
		cover := coverOf(c, hooks, node)
		if cover.Member = slices.Contains(members, node); cover.Hooked || !cover.Member {
			all.Nodes[node] = cover
		}
	}
	return all
}

func coverOf(c cibconfig.Config, hooks []cibconfig.Primitive, node string) Cover {
	levels := c.LevelsOf(node)
	cover := Cover{Plug: node, Gap: len(levels) == 0}
	wanted := false // a hook would take the node, so its operator wants it evacuated
	for _, hook := range hooks {
		if hook.Names(node) || slices.ContainsFunc(levels, func(l cibconfig.Level) bool { return slices.Contains(l.Devices, hook.ID) }) {
			cover.Plug, cover.Hooked = hook.Plug(node), true
		}
		wanted = wanted || hook.Names(node) || hook.HostCheck() != cibconfig.CheckList
	}
	isHook := func(id string) bool { return slices.Contains(cibconfig.IDs(hooks), id) }
	spares := func(id string) bool { device, _ := c.Primitive(id); return device.Type == cibconfig.Patience }
	for _, l := range slices.Backward(levels) {
		watchdog := slices.Contains(l.Devices, Watchdog)
		switch {
		case watchdog && wanted && !c.MaySpare(node): // the history does not tell a watchdog's success from a sparing
			cover.Watchdog = true
		case watchdog, !slices.ContainsFunc(l.Devices, isHook) && !slices.ContainsFunc(l.Devices, spares):
			cover.Gap, cover.Level = true, l.Index
		}
	}
	cover.Watchdog = cover.Watchdog && !cover.Gap
	return cover
}
