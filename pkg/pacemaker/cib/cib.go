// Package cib parses a cluster's configuration from its CIB: nodes, resources and their parameters, fencing
// levels, constraints and options.
//
// The package does no I/O. It ignores attributes that depend on a rule, because only Pacemaker can evaluate those.
package cib

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Config is the configuration of a cluster.
type Config struct {
	// FeatureSet and ValidateWith are the feature set and the schema that the CIB was written for.
	FeatureSet, ValidateWith string
	// Properties are the cluster options that are set explicitly. The Property method also applies the defaults.
	Properties map[string]string
	// Notes are the values that nova-evac keeps in the property set RecordsSetID, by name.
	Notes map[string]string
	// Nodes are the entries of the nodes section: all full members, and the remote nodes that have an attribute.
	// Remotes returns all remote nodes.
	Nodes []Node
	// Primitives are all resources and fence devices in CIB order, including those in clones, groups and bundles.
	// Templates are expanded.
	Primitives []Primitive
	Clones     []Clone
	Levels     []Level
	Locations  []Location
	// Bundles are the IDs of the bundles. One need not have a primitive.
	Bundles []string
	// Alerts are the paths of the alert agents.
	Alerts []string
	// ACLs is the section acls, or nil.
	ACLs *Element
	// RscDefaults and OpDefaults are the default meta attributes of resources and of operations.
	RscDefaults, OpDefaults map[string]string
	// IDs is the set of all IDs in the configuration, each of which is unique.
	IDs map[string]bool
	// Status is the status section, which shows what runs where. It is nil if only the configuration was read.
	Status *Element
	// Quorate is true if the cluster had a DC and quorum.
	Quorate bool
	// FenceActions lists the actions of each fence agent, by type. They are not in the CIB, so the caller must query
	// the agents. CutsPower recognizes some agents without them.
	FenceActions map[string][]string
}

// Node is an entry of the nodes section.
type Node struct {
	Name       string
	Remote     bool
	Attributes map[string]string
}

// Remote is a remote node: a machine that runs pacemaker_remote.
type Remote struct {
	Name string
	// Resource is the ID of the primitive that defines the node: its connection, or the virtual machine of a guest
	// node. It is empty if the node survives only in the nodes section.
	Resource string
	// Guest is true for a guest node.
	Guest bool
}

// Primitive is a resource or a fence device.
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
	// SharesOperations is true if another resource uses the same list of operations (id-ref).
	SharesOperations bool
	// Clone and Group are the IDs of the enclosing clone and group, if any.
	Clone, Group string
	// GroupMeta are the meta attributes of that group, which apply unless Meta overrides them.
	GroupMeta map[string]string
	// ParameterSets is set for a fence device whose Parameters may differ from Pacemaker's. See Config.StandIn.
	ParameterSets *ParameterSets

	// Parse sets these for a fence device.
	cachedTargets   *targets
	hasPlainHostMap bool
}

// Operation is a configured action of a resource.
type Operation struct {
	ID, Name string
	// Interval and Timeout are in a format that Duration parses, or empty if not configured.
	Interval, Timeout string
	Disabled          bool
	// OnFail is Pacemaker's response to a failure, or empty if not configured.
	OnFail string
}

// Clone is a resource or group that runs on several nodes.
type Clone struct {
	ID   string
	Meta map[string]string
}

// Level is a level of the fencing topology. It succeeds if all its devices do, in order.
type Level struct {
	ID    string
	Index int
	// A level applies to the node Target, to all nodes whose names match the regular expression Pattern, or to all
	// nodes whose Attribute has Value.
	Target, Pattern, Attribute, Value string
	Devices                           []string
}

// Location is a location constraint. It applies to the resources whose IDs are in Resources, or match the regular
// expression Pattern.
type Location struct {
	ID        string
	Resources []string
	Pattern   string
	// It has either Node and Score, or Rules.
	Node, Score string
	Rules       []ConstraintRule
	// ForRole is true if the constraint, or a part of it, names a role.
	ForRole bool
}

// AppliesTo reports whether the constraint applies to a resource.
func (l Location) AppliesTo(resource string) bool {
	return l.Pattern != "" && matches(l.Pattern, resource) || slices.Contains(l.Resources, resource)
}

// ConstraintRule is a rule of a constraint, with its conditions on node attributes.
type ConstraintRule struct {
	Score string
	// Or is true if any one condition suffices.
	Or          bool
	Expressions []Expression
	// HasOtherConditions is true if the rule has conditions beyond Expressions, such as dates or nested rules.
	HasOtherConditions bool
}

// Expression is a condition on a node attribute.
type Expression struct{ Attribute, Operation, Value string }

// Agent returns the full name of the primitive's agent in crmsh's notation, such as ocf:pacemaker:remote.
func (p Primitive) Agent() string {
	if p.Provider == "" {
		return p.Class + ":" + p.ConfiguredType()
	}
	return p.Class + ":" + p.Provider + ":" + p.ConfiguredType()
}

// ConfiguredType returns the agent's type as it appears in the CIB.
func (p Primitive) ConfiguredType() string { return cmp.Or(p.Alias, p.Type) }

// UseAgentsOf copies what is known about the installed agents from an earlier configuration of the same cluster.
func (c *Config) UseAgentsOf(earlier Config) {
	c.FenceActions = earlier.FenceActions
	for n, p := range c.Primitives {
		if old, _ := earlier.Primitive(p.ID); old.Alias != "" && old.Alias == p.Type {
			c.Primitives[n].Alias, c.Primitives[n].Type = old.Alias, old.Type
		}
	}
}

// IsFenceDevice reports whether the primitive is a fence device.
func (p Primitive) IsFenceDevice() bool { return p.Class == "stonith" }

// IsConnection reports whether the primitive is the cluster's connection to a remote node.
func (p Primitive) IsConnection() bool {
	return p.Class == "ocf" && p.Provider == "pacemaker" && p.Type == "remote"
}

// Operation returns the first operation with the given name.
func (p Primitive) Operation(name string) (Operation, bool) {
	return find(p.Operations, func(o Operation) bool { return o.Name == name })
}

func find[T any](all []T, match func(T) bool) (found T, ok bool) {
	i := slices.IndexFunc(all, match)
	if i < 0 {
		return found, false
	}
	return all[i], true
}

// Primitive returns the resource or fence device with the given ID.
func (c Config) Primitive(id string) (Primitive, bool) {
	return find(c.Primitives, func(p Primitive) bool { return p.ID == id })
}

// Clone returns the clone with the given ID.
func (c Config) Clone(id string) (Clone, bool) {
	return find(c.Clones, func(clone Clone) bool { return clone.ID == id })
}

// cloneMaxThreshold is the number of remote nodes above which a clone of the controllers needs clone-max. Its default
// is the number of all nodes, and the scheduler scores each instance on each node. That is a third of its CPU time at
// 60 remote nodes (crm_simulate 2.1.5), and too little to matter below this limit.
const cloneMaxThreshold = 16

// NeedsCloneMax reports whether a clone that runs only on controllers slows down the scheduler because it lacks
// clone-max.
func (c Config) NeedsCloneMax(clone Clone) bool {
	return clone.Meta["clone-max"] == "" && c.RscDefaults["clone-max"] == "" && len(c.Remotes()) > cloneMaxThreshold
}

// OfType returns the primitives with the given agent type, from any provider.
func (c Config) OfType(kind string) (found []Primitive) {
	for _, p := range c.Primitives {
		if p.Type == kind {
			found = append(found, p)
		}
	}
	return found
}

// IDs returns the IDs of primitives.
func IDs(primitives []Primitive) (ids []string) {
	for _, p := range primitives {
		ids = append(ids, p.ID)
	}
	return ids
}

// Members returns the names of the cluster's full members.
func (c Config) Members() (names []string) {
	for _, n := range c.Nodes {
		if !n.Remote {
			names = append(names, n.Name)
		}
	}
	return names
}

// IsMember reports whether a node is a full member.
func (c Config) IsMember(node string) bool { return slices.Contains(c.Members(), node) }

// Remotes returns all remote nodes. A node with a connection (ocf:pacemaker:remote) is named after that resource's ID,
// and a guest node by its resource's meta attribute remote-node.
func (c Config) Remotes() (remotes []Remote) {
	for _, p := range c.Primitives {
		if guest := p.Meta["remote-node"]; guest != "" {
			remotes = append(remotes, Remote{Name: guest, Resource: p.ID, Guest: true})
		} else if p.IsConnection() {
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

// Property returns the value of a cluster option, or Pacemaker's default.
func (c Config) Property(name string) string {
	fallback := propertyDefaults[name]
	if name == "concurrent-fencing" && c.FeatureSetAtLeast(3, 20) {
		fallback = "true" // since Pacemaker 3.0
	}
	return cmp.Or(c.Properties[c.OptionName(name)], fallback)
}

// OptionName returns the name under which a cluster option is set, or should be set. Pacemaker 3.0.2 renamed all
// stonith- options to fencing-, as in fencing-action. It still accepts an old name with a warning, unless the new one
// is also set (seen on 3.0.3, whose feature set is 3.20.5). Older versions ignore the new names.
func (c Config) OptionName(name string) string {
	newName := strings.Replace(name, "stonith-", "fencing-", 1)
	if c.FeatureSetAtLeast(3, 20, 5) && (c.Properties[newName] != "" || c.Properties[name] == "") {
		return newName
	}
	return name
}

// FeatureSetAtLeast reports whether the CIB has the given feature set, or a later one.
func (c Config) FeatureSetAtLeast(want ...int) bool {
	var actual []int
	for part := range strings.SplitSeq(c.FeatureSet, ".") {
		n, err := strconv.Atoi(part)
		if err != nil {
			return false
		}
		actual = append(actual, n)
	}
	return slices.Compare(actual, want) >= 0
}

// LevelsOf returns the fencing levels of a node, sorted by index. If any level names the node, Pacemaker ignores those
// that match it by pattern or attribute (fenced: find_topology_for_host). Only attributes in the nodes section count.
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

// covers reports whether a level matches a node by pattern or attribute.
func (c Config) covers(l Level, node string) bool {
	switch {
	case l.Pattern != "":
		return matches(l.Pattern, node)
	case l.Attribute != "":
		return slices.ContainsFunc(c.Nodes, func(n Node) bool {
			value, ok := n.Attributes[l.Attribute]
			return strings.EqualFold(n.Name, node) && ok && value == l.Value
		})
	}
	return false
}

// matches reports whether a POSIX extended regular expression matches part of name. Pacemaker's C library also supports
// \w, \s and \b, for which matches falls back to Go's own syntax.
func matches(pattern, name string) bool {
	expression, err := regexp.CompilePOSIX(pattern)
	if err != nil {
		expression, err = regexp.Compile(pattern)
	}
	return err == nil && expression.MatchString(name)
}
