package supervisor

import "slices"

// This file passes on what the monitor knows about the hosts' health attributes.

// awaitedAttribute returns the value of lifecycle.State.AwaitedAttribute for a node.
func (s *Supervisor) awaitedAttribute(node string) string {
	account := s.account()
	if account.Census.Starting && len(s.Health.Attributes) > 0 {
		return slices.Min(s.Health.Attributes)
	}
	return account.AwaitedAttributes[node]
}
