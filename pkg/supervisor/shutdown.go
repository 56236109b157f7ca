package supervisor

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// This file handles a host that had shut down cleanly before it was fenced. Somebody may have the machine open, so it is
// not powered on. Its disks are intact, so no instance loses one.

// shutdowns returns the nodes that a running supervisor has seen shut down cleanly. If the others' lists cannot be read,
// it relies on its own monitor: an evacuation must not wait for this.
func (s *Supervisor) shutdowns(ctx context.Context) []string {
	if s.Recovery == nil {
		return nil
	}
	published, err := s.Recovery.Shutdowns(ctx)
	if err != nil && ctx.Err() == nil {
		s.Log.Warnf("read which hosts have shut down cleanly: %v", err)
	}
	nodes, running := slices.Clone(s.account().ShutDown), s.cluster.last().Supervisors
	for controller, list := range published {
		if running[controller] { // a supervisor that was killed leaves its list behind
			nodes = append(nodes, list...)
		}
	}
	return nodes
}

// noteShutdown writes to the record that the host has shut down cleanly, if it is one of nodes.
func (e *evacuator) noteShutdown(nodes []string) error {
	if e.claimed.ShutDown || !slices.Contains(nodes, e.node()) {
		return nil
	}
	if err := e.update(sameGeneration, func(r *record.Record) { r.ShutDown = true }); err != nil {
		return err
	}
	e.log.Info("the host had shut down cleanly: it stays off, and keeps the instances that would lose a disk")
	e.mu.Lock()
	defer e.mu.Unlock()
	e.claimed.ShutDown = true
	return nil
}

// policyFor returns the policy for the evacuation of r's host.
func (s *Supervisor) policyFor(r record.Record) evacuate.Policy {
	policy := s.Policy
	if r.ShutDown {
		policy.Rules.LocalDisks = rules.Leave
	}
	return policy
}
