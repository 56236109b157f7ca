package setup

import (
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// compute is a cluster node that is a compute host.
type compute struct {
	// node is its name in the cluster, and host its name in Nova.
	node, host string
	// resource is the connection of a remote node, or empty for a full member.
	resource string
}

// findComputes determines which nodes are compute hosts. It goes by the operator's host map, then the hook's host map,
// then the node's name.
func (b *builder) findComputes() {
	hosts := hostname.NewDirectory(b.Services, b.Domain, history.Clock{})
	var nodes []compute
	for _, name := range b.cfg.Members() {
		nodes = append(nodes, compute{node: name})
	}
	for _, r := range b.cfg.Remotes() {
		if !r.Guest && r.Resource != "" {
			nodes = append(nodes, compute{node: r.Name, resource: r.Resource})
		}
	}
	for _, node := range slices.Sorted(maps.Keys(b.HostMap)) {
		if !slices.ContainsFunc(nodes, func(c compute) bool { return c.node == node }) {
			b.block("--host-map %s=%s: the cluster has no node %[1]s", node, b.HostMap[node])
		}
	}
	var unmatchedNodes []string
	for _, c := range nodes {
		name, mapped := b.plug(c.node)
		override, overridden := b.HostMap[c.node]
		if overridden {
			name = override
		}
		if overridden && override == "" {
			b.explained = append(b.explained, hosts.Named(c.node).Names()...)
			continue
		}
		match := hosts.Named(name)
		switch {
		case match.State == hostname.Unique:
			c.host = match.Service.Host
			b.computes = append(b.computes, c)
			if c.resource == "" && !overridden {
				b.note("%s is both a full cluster member and a compute host. Once fenced, it stays off until its "+
					"instances have been evacuated. If it never runs instances, as with Ironic, "+
					"add --host-map %[1]s=", c.node)
			}
		case match.State == hostname.Ambiguous:
			b.explained = append(b.explained, match.Names()...)
			b.problem("%s matches several Nova hosts: %s. Choose one with --host-map %[1]s=HOST",
				c.node, strings.Join(match.Names(), ", "))
		case overridden:
			b.block("--host-map %s=%s: %v", c.node, override, match.Err())
		case mapped:
			b.problem("The hook's pcmk_host_map maps %s to %s, which Nova does not know. Correct the map, "+
				"or add --host-map %[1]s=HOST", c.node, name)
		case c.resource != "":
			unmatchedNodes = append(unmatchedNodes, c.node)
		}
	}
	b.rejectDuplicates()
	b.reportUnmatched(unmatchedNodes)
	if len(b.computes) == 0 {
		b.block("No cluster node matches a Nova compute host. Add the compute hosts as remote nodes " +
			"(ocf:pacemaker:remote), or add --host-map NODE=HOST for each")
	}
}

// plug returns the hook's name for a node. mapped is true if that name comes from the hook's host map.
func (b *builder) plug(node string) (name string, mapped bool) {
	for _, hook := range b.cfg.OfType(hookType) {
		_, nodes := hook.HostMap()
		if slices.ContainsFunc(nodes, func(n string) bool { return strings.EqualFold(n, node) }) {
			return hook.Plug(node), true
		}
	}
	return node, false
}

// rejectDuplicates drops nodes that map to the same Nova host.
func (b *builder) rejectDuplicates() {
	nodes := map[string][]string{}
	for _, c := range b.computes {
		nodes[c.host] = append(nodes[c.host], c.node)
	}
	for _, host := range slices.Sorted(maps.Keys(nodes)) {
		if duplicates := nodes[host]; len(duplicates) > 1 {
			b.explained = append(b.explained, host)
			b.problem("%s all match the Nova host %s. Add --host-map NODE=HOST for each, or --host-map NODE= for a "+
				"node that is not a compute host",
				strings.Join(duplicates, ", "), host)
		}
	}
	b.computes = slices.DeleteFunc(b.computes, func(c compute) bool { return len(nodes[c.host]) > 1 })
}

// reportUnmatched reports the remote nodes that Nova does not know, and the Nova hosts that are not cluster nodes.
func (b *builder) reportUnmatched(unmatchedNodes []string) {
	known := slices.Clone(b.explained)
	for _, c := range b.computes {
		known = append(known, c.host)
	}
	var unmatchedHosts []string
	for _, s := range hostname.Distinct(b.Services) {
		if !slices.Contains(known, s.Host) {
			unmatchedHosts = append(unmatchedHosts, s.Host)
		}
	}
	slices.Sort(unmatchedHosts)
	switch {
	case len(unmatchedNodes) > 0 && len(unmatchedHosts) > 0:
		b.problem("These remote nodes match no Nova host: %s. These Nova hosts match no cluster node: %s. Add "+
			"--host-map NODE=HOST for each, or --host-map NODE= for a node that is not a compute host",
			strings.Join(unmatchedNodes, ", "), abridged(unmatchedHosts))
	case len(unmatchedNodes) > 0:
		b.note("%s: skipped, not a Nova compute host", strings.Join(unmatchedNodes, ", "))
	case len(unmatchedHosts) > 0:
		b.note("%s: not in the cluster, so neither fenced nor evacuated automatically. To protect a host, "+
			"use 'nova-evac setup --add-host'. To evacuate it manually, run 'nova-evac host NAME'",
			abridged(unmatchedHosts))
	}
}
