package evacuate

import (
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// For returns the policy for the evacuation of r's host. A host that has not failed keeps its local disks, unless an
// operator has given them up.
func (p Policy) For(r record.Record) Policy {
	if r.KeepsLocalDisks() {
		p.Rules.LocalDisks = rules.Leave
	}
	p.Rules.GivesUpDisks = r.Waiver.Given
	return p
}
