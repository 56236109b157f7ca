package cib

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// NodeSet is a set of node names. Like Pacemaker, it ignores case.
type NodeSet map[string]bool

// Has reports whether a node is in the set.
func (s NodeSet) Has(node string) bool { return s[strings.ToLower(node)] }

// ConfiguredNodes returns the full members, and the remote nodes that have a resource. The entry of a removed remote
// node can outlast its resource.
func (c Config) ConfiguredNodes() NodeSet {
	nodes := NodeSet{}
	for _, name := range c.Members() {
		nodes[strings.ToLower(name)] = true
	}
	for _, r := range c.Remotes() {
		if r.Resource != "" {
			nodes[strings.ToLower(r.Name)] = true
		}
	}
	return nodes
}

// OrphanedLevels returns the fencing levels that name a node which the cluster does not have.
func (c Config) OrphanedLevels() []Level {
	nodes := c.ConfiguredNodes()
	return lists.Without(c.Levels, func(l Level) bool {
		return l.Target == "" || nodes.Has(l.Target)
	})
}

// HasOurDevice reports whether a fencing level has one of nova-evac's devices.
func (c Config) HasOurDevice(l Level) bool {
	return slices.ContainsFunc(l.Devices, func(id string) bool {
		device, _ := c.Primitive(id)
		return device.IsOurs()
	})
}
