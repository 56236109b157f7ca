package losthosts

import (
	"context"
	"errors"
	"time"
)

// This file carries out the actions of plan.go.

// Recovery is what a Monitor needs of the cluster to act. cluster.Recovery implements it.
type Recovery interface {
	// Reconnect has the cluster connect to the remote nodes that have left cleanly.
	Reconnect(ctx context.Context) error
}

// retryInterval is the interval between attempts of an action.
const retryInterval = 30 * time.Second

// attempt is the state of the action that a host needs.
type attempt struct {
	action action
	// next is when this monitor tries it.
	next time.Time
	// veto is why the last try was not made, if the facts do not show that.
	veto veto
}

// veto is a reason not to act, as a clause of a message.
type veto string

const (
	noVeto       veto = ""
	vetoVersions veto = "the supervisors run different versions"
)

// act carries out the actions that are due. It first observes the hosts again, without any cache.
func (m *Monitor) act(ctx context.Context) error {
	due := m.dueActions()
	if len(due) == 0 {
		return nil
	}
	if !m.State.VersionsAgree(ctx) { // an older supervisor would not understand the result
		for node := range due {
			m.facts.Memory[node].attempt.veto = vetoVersions
		}
		return nil
	}
	if _, err := m.observe(ctx, fresh); err != nil {
		return err
	}
	var errs []error
	actions, reconnected := plan(m.facts), false
	for _, h := range m.facts.hosts() {
		if due[h.name] == nothing || due[h.name] != actions[h.name] {
			continue
		}
		if err := m.State.EnsureQuorum(ctx); err != nil {
			return errors.Join(append(errs, err)...)
		}
		h.attempt.veto = noVeto
		switch due[h.name] {
		case reconnect:
			m.Log.WithField("host", h.novaName()).Info("pacemaker_remote on the host answers again: having the cluster connect to it")
			if !reconnected { // one transition serves all
				errs, reconnected = append(errs, m.Recovery.Reconnect(ctx)), true
			}
		}
	}
	return errors.Join(errs...)
}

// dueActions returns the actions that this monitor tries now, by node, and schedules their next attempts.
func (m *Monitor) dueActions() map[string]action {
	actions, due, now := plan(m.facts), map[string]action{}, m.facts.Now
	for _, h := range m.facts.hosts() {
		a := actions[h.name]
		if a != h.attempt.action {
			h.attempt = attempt{action: a, next: now}
		}
		if a != nothing && !now.Before(h.attempt.next) {
			due[h.name], h.attempt.next = a, now.Add(retryInterval)
		}
	}
	return due
}
