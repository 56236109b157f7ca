package setup

import (
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// This file plans the parameters that the operator has given with --set.

// assignedTo returns the assignments that concern an agent, sorted by name. The hook logs in as the supervisors do.
func (b *builder) assignedTo(agent string) (pairs []Pair) {
	for _, name := range slices.Sorted(maps.Keys(b.Assigned)) {
		if agent == agentType || config.IsSharedWithHook(name) {
			pairs = append(pairs, Pair{name, b.Assigned[name]})
		}
	}
	return pairs
}

// newParameters returns the parameters with which a resource of an agent is created.
func (b *builder) newParameters(agent string) []Pair {
	pairs := slices.Clone(b.Parameters)
	for _, assigned := range b.assignedTo(agent) {
		pairs = slices.DeleteFunc(pairs, func(p Pair) bool { return config.CanonicalName(p.Name) == assigned.Name })
		if assigned.Value != "" {
			pairs = append(pairs, assigned)
		}
	}
	return pairs
}

// planAssignments plans the assignments for an existing resource.
func (b *builder) planAssignments(p cib.Primitive, agent string) {
	for _, assigned := range b.assignedTo(agent) {
		for _, name := range spellingsIn(p, assigned.Name) {
			if config.IsCIBSecret(p.Parameters[name]) {
				b.block("%s of %s is a CIB secret, which --set would replace with plain text. Change it with cibsecret",
					name, p.ID)
				continue
			}
			b.setParameter(p, name, assigned.Value, "you have set these parameters with --set")
		}
	}
}

// spellingsIn returns the names under which a resource has a parameter, or else the given one. Another spelling that
// was left behind would contradict the new value, or take the place of a removed one.
func spellingsIn(p cib.Primitive, name string) []string {
	spellings := slices.DeleteFunc(slices.Sorted(maps.Keys(p.Parameters)),
		func(spelling string) bool { return config.CanonicalName(spelling) != name })
	if len(spellings) == 0 {
		return []string{name}
	}
	return spellings
}
