package supervisor

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// supervisorsBefore returns how many live supervisors come before owner's by name. One supervisor is enough to handle
// the unclaimed hosts.
func supervisorsBefore(owner string, view cluster.View) int {
	node, _ := record.OwnerNode(owner)
	before := 0
	for name, runs := range view.Supervisors {
		if runs && name < node && view.Nodes[name].Live() {
			before++
		}
	}
	return before
}

// First reports whether this supervisor has quorum and is the first of the live ones by name. One is enough to send
// notifications of what all of them observe.
func (s *Supervisor) First(ctx context.Context) (bool, error) {
	view, err := s.Members.View(ctx)
	return err == nil && view.Quorum && supervisorsBefore(s.Owner, view) == 0, err
}
