package rules

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Watch is the action that reports an instance if its guest hangs. It is valid only in Hangs.
const Watch = "watch"

// Hangs is an ordered list of rules with the actions Watch and Leave. The first matching rule applies; an instance that
// matches no rule is left.
type Hangs List

// ParseHangs is like Parse for rules such as "leave name:test-*, watch metadata:HA_Enabled=true".
func ParseHangs(text string) (Hangs, error) {
	return parseAll(text, func(one string) (Rule, error) { return parseWith(one, Watch, Leave) })
}

// Selects implements Selection.
func (h Hangs) Selects(server nova.Server, hostFacts HostFacts) (selected bool, missing Fact) {
	known := facts{host: hostFacts}
	return List(h).first(server, &known).Action == Watch, known.missing
}

// SelectsAny reports whether any instance can be selected.
func (h Hangs) SelectsAny() bool {
	return slices.ContainsFunc(h, func(rule Rule) bool { return rule.Action == Watch })
}

// Warnings is like List.Warnings.
func (h Hangs) Warnings() []string { return List(h).Warnings() }
