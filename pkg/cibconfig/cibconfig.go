// Package cibconfig reads the configuration of a cluster out of its CIB: nodes, resources with their
// parameters, fencing levels, constraints and options.
//
// The package is pure. It leaves out attributes under a rule: only Pacemaker can say whether they
// apply.
package cibconfig

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Config is the configuration of a cluster.
type Config struct {
	// FeatureSet and ValidateWith are the versions that the CIB was written for.
	FeatureSet, ValidateWith string
	// Properties are the cluster's options that somebody has set. Property knows the defaults, too.
	Properties map[string]string
	// Nodes are the entries of the section nodes: all full members, and the remote nodes that have an
	// attribute. Remotes gives all remote nodes.
	Nodes []Node
	// Primitives are all resources and fencing devices, also those in clones, groups and bundles, in
	// the order of the CIB. What they have from a template is filled in.
	Primitives []Primitive
	Clones     []Clone
	Levels     []Level
	Locations  []Location
	// Alerts are the paths of the programs that Pacemaker calls at events.
	Alerts []string
	// RscDefaults are the defaults of resources' meta attributes, OpDefaults those of operations.
	RscDefaults, OpDefaults map[string]string
	// IDs are all ids in the configuration. Each stands there once.
	IDs map[string]bool
	// Status is the section status, which has what runs where. It is nil if only the configuration was read.
	Status *Element
	// FenceActions are the actions that fence agents offer, by their types. The CIB does not have them:
	// the caller asks the agents. CutsPower knows some agents without that.
	FenceActions map[string][]string
}

// Node is an entry of the section nodes.
type Node struct {
	Name       string
	Remote     bool
	Attributes map[string]string
}

// Remote is a remote node: a machine that runs pacemaker_remote.
type Remote struct {
	Name string
	// Resource is the id of the primitive that makes the node: its connection, or the virtual
	// machine of a guest node. It is empty if only the section nodes still has the node.
	Resource string
	// Guest is true for a guest node.
	Guest bool
}

// Primitive is a resource or a fencing device.
type Primitive struct {
	ID string
	// Class, Provider and Type name the agent: "stonith", "" and "fence_ipmilan", or "ocf", "pacemaker"
	// and "remote".
	Class, Provider, Type string
	// Alias is the configured type if nova-evac is installed under that name of an older agent. Type is then the
	// agent that really runs. The CIB does not show this: cluster.ParseWithAgents sets it.
	Alias            string
	Parameters, Meta map[string]string
	Operations       []Operation
	// SharesOperations is true if its list of operations is that of another resource, too (id-ref).
	SharesOperations bool
	// Clone and Group are the ids of the clone and the group around it, empty for none.
	Clone, Group string

	cachedTargets *targets // of a fencing device that Parse has read
}

// Operation is an action of a resource as it is configured.
type Operation struct {
	ID, Name string
	// Interval and Timeout are texts that Duration reads, empty if nothing is configured.
	Interval, Timeout string
	Disabled          bool
	// OnFail is Pacemaker's response to a failure, empty if nothing is configured.
	OnFail string
}

// Clone is a resource, or a group, that runs on many nodes.
type Clone struct {
	ID   string
	Meta map[string]string
}

// Level is a level of the fencing topology: all its devices have to succeed, in their order.
type Level struct {
	ID    string
	Index int
	// A level is for the node Target, or for all nodes whose names match the regular expression
	// Pattern, or for all nodes that have Attribute with Value.
	Target, Pattern, Attribute, Value string
	Devices                           []string
}

// Location is a location constraint. It is for Resources, by id, or for all whose ids match the
// regular expression Pattern.
type Location struct {
	ID        string
	Resources []string
	Pattern   string
	Score     string
	Rules     []ConstraintRule
}

// For reports whether the constraint is for a resource.
func (l Location) For(resource string) bool {
	return l.Pattern != "" && matches(l.Pattern, resource) || slices.Contains(l.Resources, resource)
}

// ConstraintRule is a rule of a constraint, with its conditions about node attributes.
type ConstraintRule struct {
	Score string
	// Or is true if one of the conditions is enough.
	Or          bool
	Expressions []Expression
	// Other is true if the rule has conditions that are not in Expressions, such as dates and rules within the rule.
	Other bool
}

// Expression is a condition about a node attribute.
type Expression struct{ Attribute, Operation, Value string }

// Agent is the full name of a primitive's agent, as crmsh has it: ocf:pacemaker:remote.
func (p Primitive) Agent() string {
	if p.Provider == "" {
		return p.Class + ":" + p.ConfiguredType()
	}
	return p.Class + ":" + p.Provider + ":" + p.ConfiguredType()
}

// ConfiguredType is the type of the primitive's agent as the CIB has it.
func (p Primitive) ConfiguredType() string { return cmp.Or(p.Alias, p.Type) }

// UseAgentsOf copies what is known about the installed agents from an earlier configuration of the same cluster.
func (c *Config) UseAgentsOf(earlier Config) {
	c.FenceActions = earlier.FenceActions
	for n, p := range c.Primitives {
		if was, _ := earlier.Primitive(p.ID); was.Alias != "" && was.Alias == p.Type {
			c.Primitives[n].Alias, c.Primitives[n].Type = was.Alias, was.Type
		}
	}
}

// Fences reports whether the primitive is a fencing device.
func (p Primitive) Fences() bool { return p.Class == "stonith" }

// Connects reports whether the primitive is the cluster's connection to a remote node.
func (p Primitive) Connects() bool {
	return p.Class == "ocf" && p.Provider == "pacemaker" && p.Type == "remote"
}

// Operation gives the first operation with a name.
func (p Primitive) Operation(name string) (Operation, bool) {
	return find(p.Operations, func(o Operation) bool { return o.Name == name })
}

func find[T any](all []T, fits func(T) bool) (found T, ok bool) {
	i := slices.IndexFunc(all, fits)
	if i < 0 {
		return found, false
	}
	return all[i], true
}

// Primitive gives the resource or fencing device with an id.
func (c Config) Primitive(id string) (Primitive, bool) {
	return find(c.Primitives, func(p Primitive) bool { return p.ID == id })
}

// Clone gives the clone with an id.
func (c Config) Clone(id string) (Clone, bool) {
	return find(c.Clones, func(clone Clone) bool { return clone.ID == id })
}

// manyRemotes is the number of remote nodes above which a clone of the controllers needs clone-max. Its default is the
// number of all nodes, and the scheduler scores each instance on each node. That is a third of its CPU time at 60
// remote nodes (crm_simulate 2.1.5), and too little to matter below this limit.
const manyRemotes = 16

// NeedsCloneMax reports whether a clone that runs only on controllers slows the scheduler down for want of clone-max.
func (c Config) NeedsCloneMax(clone Clone) bool {
	return clone.Meta["clone-max"] == "" && c.RscDefaults["clone-max"] == "" && len(c.Remotes()) > manyRemotes
}

// OfType gives the primitives of a type of agent, from any provider.
func (c Config) OfType(kind string) (found []Primitive) {
	for _, p := range c.Primitives {
		if p.Type == kind {
			found = append(found, p)
		}
	}
	return found
}

// IDs gives the ids of primitives.
func IDs(primitives []Primitive) (ids []string) {
	for _, p := range primitives {
		ids = append(ids, p.ID)
	}
	return ids
}

// Members are the names of the cluster's full members.
func (c Config) Members() (names []string) {
	for _, n := range c.Nodes {
		if !n.Remote {
			names = append(names, n.Name)
		}
	}
	return names
}

// Remotes are all remote nodes. A connection (ocf:pacemaker:remote) gives its own id to the node. The
// resource of a guest node names it in the meta attribute remote-node.
func (c Config) Remotes() (remotes []Remote) {
	for _, p := range c.Primitives {
		if guest := p.Meta["remote-node"]; guest != "" {
			remotes = append(remotes, Remote{Name: guest, Resource: p.ID, Guest: true})
		} else if p.Connects() {
			remotes = append(remotes, Remote{Name: p.ID, Resource: p.ID})
		}
	}
	known := map[string]bool{}
	for _, r := range remotes {
		known[r.Name] = true
	}
	for _, n := range c.Nodes {
		if n.Remote && !known[n.Name] {
			known[n.Name] = true
			remotes = append(remotes, Remote{Name: n.Name})
		}
	}
	return remotes
}

// defaults are Pacemaker's defaults of the cluster's options, except for those that are false or 0.
var defaults = map[string]string{
	"stonith-enabled": "true", "startup-fencing": "true", "symmetric-cluster": "true",
	"stonith-action": "reboot", "stonith-timeout": "60s", "no-quorum-policy": "stop", "load-threshold": "80%",
}

// Property gives an option of the cluster, or else Pacemaker's default.
func (c Config) Property(name string) string {
	unset := defaults[name]
	if name == "concurrent-fencing" && c.Since(3, 20) {
		unset = "true" // since Pacemaker 3.0
	}
	return cmp.Or(c.Properties[c.Option(name)], unset)
}

// Option gives the name under which an option of the cluster is set, or has to be set. Since 3.0.2
// Pacemaker calls all stonith- options fencing-, such as fencing-action. It still takes an old name,
// with a warning, unless the new one is set as well (seen on 3.0.3, whose feature set is 3.20.5).
// Older versions ignore the new names.
func (c Config) Option(name string) string {
	now := strings.Replace(name, "stonith-", "fencing-", 1)
	if c.Since(3, 20, 5) && (c.Properties[now] != "" || c.Properties[name] == "") {
		return now
	}
	return name
}

// Since reports whether the CIB is of a Pacemaker with this feature set, or a later one.
func (c Config) Since(set ...int) bool {
	var is []int
	for part := range strings.SplitSeq(c.FeatureSet, ".") {
		n, err := strconv.Atoi(part)
		if err != nil {
			return false
		}
		is = append(is, n)
	}
	return slices.Compare(is, set) >= 0
}

// LevelsOf gives the fencing levels of a node, sorted by index. If some levels name the node, Pacemaker
// ignores those by a pattern or an attribute (fenced: find_topology_for_host). Only attributes in the
// section nodes count.
func (c Config) LevelsOf(node string) []Level {
	var named, others []Level
	for _, l := range c.Levels {
		switch {
		case strings.EqualFold(l.Target, node):
			named = append(named, l)
		case c.covers(l, node):
			others = append(others, l)
		}
	}
	if len(named) == 0 {
		named = others
	}
	slices.SortStableFunc(named, func(a, b Level) int { return a.Index - b.Index })
	return named
}

// covers reports whether a level is for a node by its pattern or attribute.
func (c Config) covers(l Level, node string) bool {
	switch {
	case l.Pattern != "":
		return matches(l.Pattern, node)
	case l.Attribute != "":
		return slices.ContainsFunc(c.Nodes, func(n Node) bool {
			value, has := n.Attributes[l.Attribute]
			return strings.EqualFold(n.Name, node) && has && value == l.Value
		})
	}
	return false
}

// matches reports whether a POSIX extended regular expression matches a part of a name.
// Pacemaker's C library also knows \w, \s and \b, which Go has in its own expressions.
func matches(pattern, name string) bool {
	expression, err := regexp.CompilePOSIX(pattern)
	if err != nil {
		expression, err = regexp.Compile(pattern)
	}
	return err == nil && expression.MatchString(name)
}
