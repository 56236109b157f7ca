package rules

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Restart is the action that starts an instance again after its guest has crashed. It is valid only in Restarts.
const Restart = "restart"

// Restarts is an ordered list of rules with the actions Restart and Leave. The first matching rule applies; an instance
// that matches no rule is left.
type Restarts List

// ParseRestarts is like Parse for rules such as "leave name:test-*, restart metadata:HA_Enabled=true".
func ParseRestarts(text string) (Restarts, error) {
	return parseAll(text, func(one string) (Rule, error) { return parseWith(one, Restart, Leave) })
}

// Selects implements Selection.
func (r Restarts) Selects(server nova.Server, hostFacts HostFacts) (selected bool, missing Fact) {
	known := facts{host: hostFacts}
	return List(r).first(server, &known).Action == Restart, known.missing
}

// SelectsAny reports whether any instance can be selected.
func (r Restarts) SelectsAny() bool {
	return slices.ContainsFunc(r, func(rule Rule) bool { return rule.Action == Restart })
}

// Warnings is like List.Warnings.
func (r Restarts) Warnings() []string { return List(r).Warnings() }
