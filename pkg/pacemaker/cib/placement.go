package cib

import (
	"slices"
	"strings"
)

// AllowsSingleton reports whether the location constraints may let a resource that runs only once run on a remote node.
// The scheduler's scores cannot tell, because they exclude every node that is offline. In doubt the result is true.
func (c Config) AllowsSingleton(node string) bool {
	return slices.ContainsFunc(c.Primitives, func(p Primitive) bool {
		return c.IsSingleton(p) && p.Type != "nova-evacuate" && c.mayRunOn(p, node)
	})
}

func (c Config) mayRunOn(p Primitive, node string) bool {
	allowed := IsTrue(c.Property("symmetric-cluster"))
	for _, l := range c.Locations {
		applies := func(id string) bool { return id != "" && l.AppliesTo(id) }
		if !slices.ContainsFunc([]string{p.ID, p.Group, p.Clone}, applies) {
			continue
		}
		rules := l.Rules
		if len(rules) == 0 {
			rules = []ConstraintRule{{Score: l.Score, Expressions: []Expression{{"#uname", "eq", l.Node}}}}
		}
		for _, rule := range rules {
			holds, known := c.holdsOn(rule, node)
			if holds && known && rule.Score == "-INFINITY" && !l.ForRole {
				return false
			}
			allowed = allowed || (holds || !known) && !strings.HasPrefix(rule.Score, "-")
		}
	}
	return allowed
}

// holdsOn evaluates a rule for a remote node. It knows only comparisons for equality with the node's kind, its name and
// its permanent attributes.
func (c Config) holdsOn(rule ConstraintRule, node string) (holds, known bool) {
	entry, _ := find(c.Nodes, func(n Node) bool { return n.Name == node })
	known = !rule.HasOtherConditions
	for _, e := range rule.Expressions {
		value, isSet := map[string]string{"#kind": "remote", "#uname": node}[e.Attribute]
		if !isSet {
			value, isSet = entry.Attributes[e.Attribute]
		}
		switch isTrue := strings.EqualFold(value, e.Value) == (e.Operation == "eq"); {
		case !isSet, e.Operation != "eq" && e.Operation != "ne":
			known = false
		case isTrue == rule.Or: // it decides, whatever the other conditions are
			return isTrue, true
		}
	}
	return !rule.Or, known
}
