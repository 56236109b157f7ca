package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/loop"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// This file handles a host that was fenced although it had not failed. Its disks are intact, so no instance loses one.
// If it had shut down, somebody may have the machine open, and it is not powered on. If it was late at a cold start, it
// is.

// shutdowns returns the nodes that a running supervisor has seen shut down cleanly. If the others' lists cannot be read,
// it relies on its own monitor: an evacuation must not wait for this.
func (s *Supervisor) shutdowns(ctx context.Context) []string {
	if s.Recovery == nil {
		return nil
	}
	published, err := s.Recovery.Published(ctx, cluster.ShutDownNodes)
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

// noteIntact writes to the record that the host has not failed, if g shows that. late is true if the host has only now
// been found late, so that the watch has yet to decide whether it is powered on instead of being evacuated.
func (e *evacuator) noteIntact(g guardResult) (late bool, err error) {
	late = g.coldStart.HasFenced(e.stored().Record)
	if late && !e.claimed.KeepsLocalDisks() { // the cluster may have connected to it since the last poll
		account, err := e.s.monitor.AwaitNextPoll(e.ctx)
		if err != nil {
			return false, err
		}
		late = account.ColdStart.HasFenced(e.stored().Record)
	}
	if e.claimed.KeepsLocalDisks() || !late && !slices.Contains(g.shutDown, e.node()) {
		return false, nil
	}
	note := func(r *record.Record) { r.ShutDown, r.Late = !late, late }
	if err := e.update(sameGeneration, note); err != nil {
		return false, err
	}
	if !late {
		e.log.Info("the host had left the cluster cleanly: it stays off, and keeps the instances that would lose a disk")
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	note(&e.claimed)
	return late, nil
}

// noteIntactIfResumed is noteIntact for a host that an operator has held before its evacuation began, and then resumed.
// That skips the guard, but gives up no disk: only a resume after the evacuation does.
func (e *evacuator) noteIntactIfResumed() {
	if r := e.stored(); r.Hold != record.Resumed || r.Total > 0 || r.ColdStart > 0 || r.Request != "" {
		return
	}
	for e.ctx.Err() == nil {
		g, err := e.s.guardResults.get(e.ctx)
		if err == nil {
			_, err = e.noteIntact(g)
		}
		if err == nil {
			return
		}
		e.setStatus(evacuate.ErrorMessage(err))
		loop.Sleep(e.ctx, time.Second)
	}
}

// policyFor returns the policy for the evacuation of r's host.
func (s *Supervisor) policyFor(r record.Record) evacuate.Policy {
	policy := s.Policy
	if r.KeepsLocalDisks() {
		policy.Rules.LocalDisks = rules.Leave
	}
	return policy
}
