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
				b.note("%s is a full member of the cluster and a compute host. After a fencing it stays off until its "+
					"instances have moved. If it never has any, as with Ironic, add --host-map %[1]s=", c.node)
			}
		case m.State == hostname.Ambiguous:
			b.mentioned = append(b.mentioned, m.Names()...)
			b.problem("%s may be any of these hosts of Nova's: %s. Add --host-map %[1]s=HOST with the right one",
				c.node, strings.Join(m.Names(), ", "))
		case said:
			b.block("--host-map %s=%s: %v", c.node, told, m.Err())
		case plugged:
			b.problem("The hook's pcmk_host_map calls %s by the name %s, which Nova does not know. "+
				"Correct it, or add --host-map %[1]s=HOST", c.node, name)
		case c.resource != "":
			strangers = append(strangers, c.node)
		}
	}
	b.rejectTwins()
	b.explainStrangers(strangers)
	if len(b.computes) == 0 {
		b.block("No node of the cluster is a compute host of Nova's. " +
			"Make the compute hosts remote nodes (ocf:pacemaker:remote), or add --host-map NODE=HOST for each")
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
			b.problem("%s would all be the host %s in Nova. "+
				"Add --host-map NODE=HOST for each, and --host-map NODE= for one that is no compute host",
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
		b.problem("Nova has no host with the name of these remote nodes: %s. These hosts of Nova's are no nodes: %s. "+
			"Add --host-map NODE=HOST for each, and --host-map NODE= for one that is no compute host",
			strings.Join(strangers, ", "), abridged(homeless))
	case len(strangers) > 0:
		b.note("%s: no compute host of Nova's, so nothing changes for it", strings.Join(strangers, ", "))
	case len(homeless) > 0:
		b.note("%s: no node of the cluster, so it is neither fenced nor evacuated by itself. To change that, make it a "+
			"remote node (ocf:pacemaker:remote server=ADDRESS) with a power device, then run this again. "+
			"By hand: nova-evac host NAME", abridged(homeless))
	}
}
