package setup

import (
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
)

// compute is a node of the cluster that is a compute host.
type compute struct {
	// node is the cluster's name for it, host is Nova's.
	node, host string
	// resource is the connection of a remote node, empty for a full member.
	resource string
}

// findComputes finds out which nodes are compute hosts: by what an operator says, else by the hook's host
// map, else by their names.
func (b *builder) findComputes() {
	cloud := hostname.NewDirectory(b.Services, b.Domain, history.Clock{})
	var nodes []compute
	for _, name := range b.c.Members() {
		nodes = append(nodes, compute{node: name})
	}
	for _, r := range b.c.Remotes() {
		if !r.Guest && r.Resource != "" {
			nodes = append(nodes, compute{node: r.Name, resource: r.Resource})
		}
	}
	for _, node := range slices.Sorted(maps.Keys(b.HostMap)) {
		if !slices.ContainsFunc(nodes, func(c compute) bool { return c.node == node }) {
			b.block("--host-map %s=%s: the cluster has no node %[1]s", node, b.HostMap[node])
		}
	}
	var strangers []string
	for _, c := range nodes {
		name, plugged := b.plug(c.node)
		told, said := b.HostMap[c.node]
		if said {
			name = told
		}
		if said && told == "" {
			b.mentioned = append(b.mentioned, cloud.Named(c.node).Names()...)
			continue
		}
		m := cloud.Named(name)
		switch {
		case m.State == hostname.Unique:
			c.host = m.Service.Host
			b.computes = append(b.computes, c)
			if c.resource == "" && !said {
				b.note("%s is both a full cluster member and a compute host. Once fenced, it stays off until its "+
					"instances have been evacuated. If it never runs instances, as with Ironic, "+
					"add --host-map %[1]s=", c.node)
			}
		case m.State == hostname.Ambiguous:
			b.mentioned = append(b.mentioned, m.Names()...)
			b.problem("%s matches several Nova hosts: %s. Choose one with --host-map %[1]s=HOST",
				c.node, strings.Join(m.Names(), ", "))
		case said:
			b.block("--host-map %s=%s: %v", c.node, told, m.Err())
		case plugged:
			b.problem("The hook's pcmk_host_map maps %s to %s, which Nova does not know. Correct the map, "+
				"or add --host-map %[1]s=HOST", c.node, name)
		case c.resource != "":
			strangers = append(strangers, c.node)
		}
	}
	b.rejectTwins()
	b.explainStrangers(strangers)
	if len(b.computes) == 0 {
		b.block("No cluster node matches a Nova compute host. Add the compute hosts as remote nodes " +
			"(ocf:pacemaker:remote), or add --host-map NODE=HOST for each")
	}
}

// plug is the name by which the hook knows a node. mapped is true if the hook's host map says so.
func (b *builder) plug(node string) (name string, mapped bool) {
	for _, hook := range b.c.OfType(hookType) {
		_, nodes := cibconfig.HostMap(hook.Parameters["pcmk_host_map"])
		if slices.ContainsFunc(nodes, func(n string) bool { return strings.EqualFold(n, node) }) {
			return hook.Plug(node), true
		}
	}
	return node, false
}

// rejectTwins leaves out nodes that would be the same host in Nova.
func (b *builder) rejectTwins() {
	nodes := map[string][]string{}
	for _, c := range b.computes {
		nodes[c.host] = append(nodes[c.host], c.node)
	}
	for _, host := range slices.Sorted(maps.Keys(nodes)) {
		if twins := nodes[host]; len(twins) > 1 {
			b.mentioned = append(b.mentioned, host)
			b.problem("%s all match the Nova host %s. Add --host-map NODE=HOST for each, or --host-map NODE= for a "+
				"node that is not a compute host",
				strings.Join(twins, ", "), host)
		}
	}
	b.computes = slices.DeleteFunc(b.computes, func(c compute) bool { return len(nodes[c.host]) > 1 })
}

// explainStrangers names the remote nodes that Nova does not know, and Nova's hosts that are no nodes.
func (b *builder) explainStrangers(strangers []string) {
	known := slices.Clone(b.mentioned)
	for _, c := range b.computes {
		known = append(known, c.host)
	}
	var homeless []string
	for _, s := range hostname.Distinct(b.Services) {
		if !slices.Contains(known, s.Host) {
			homeless = append(homeless, s.Host)
		}
	}
	slices.Sort(homeless)
	switch {
	case len(strangers) > 0 && len(homeless) > 0:
		b.problem("These remote nodes match no Nova host: %s. These Nova hosts match no cluster node: %s. Add "+
			"--host-map NODE=HOST for each, or --host-map NODE= for a node that is not a compute host",
			strings.Join(strangers, ", "), abridged(homeless))
	case len(strangers) > 0:
		b.note("%s: skipped, not a Nova compute host", strings.Join(strangers, ", "))
	case len(homeless) > 0:
		b.note("%s: not in the cluster, so neither fenced nor evacuated automatically. To protect a host, add it as a "+
			"remote node (ocf:pacemaker:remote server=ADDRESS) with a fence device, then run setup again. To evacuate "+
			"it manually, run 'nova-evac host NAME'", abridged(homeless))
	}
}
