package supervisor

import (
	"context"
	"slices"
	"time"
)

// This file passes on what the monitor knows about the hosts' health attributes.

// awaitedAttribute returns the value of lifecycle.State.AwaitedAttribute for a node.
func (s *Supervisor) awaitedAttribute(node string) string {
	account := s.account()
	if account.Census.Starting && len(s.Health.Attributes) > 0 {
		return slices.Min(s.Health.Attributes)
	}
	return account.AwaitedAttributes[node]
}

// firstPollTime limits how long after a supervisor's start its evacuations wait for the monitor.
const firstPollTime = 15 * time.Second

// awaitHealth waits for the instance monitors' first reports, and for the monitor's first poll if health_attributes is
// set. Until then no host is avoided, and no second guest is known.
func (s *Supervisor) awaitHealth(ctx context.Context) {
	s.awaitMonitors(ctx)
	if s.monitor == nil || len(s.Health.Attributes) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstPollTime-s.Now().Sub(s.began))
	defer cancel()
	_ = s.monitor.AwaitFirstPoll(ctx) // an evacuation matters more
}
