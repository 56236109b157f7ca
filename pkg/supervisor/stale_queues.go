package supervisor

import (
	"context"
	"errors"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file decides whether a host's RPC queue is stale, and whether it is empty enough for nova-compute to start. A
// queue is stale if it may hold a request for an instance that is elsewhere. Any other is kept: its messages are
// requests that users still wait for.

const (
	// lateConfirmationTimeout is how long a start waits for a purge after confirmationTimeout, as when a host reaches its
	// gate only then. It covers two attempts.
	lateConfirmationTimeout = 2 * (urgentPurgeInterval + purgeTimeout)
	// settlingTimeout is how long it waits while a node of the broker is down. Every stale request was made before the
	// wait began, so none is in transit by then.
	settlingTimeout = history.MaxTransitTime + lateConfirmationTimeout
	// purgeTurnsBegin is how long after a fencing the other supervisors begin to wait for their turns. The second's comes
	// when the first has had an attempt since the dead host's connection has ended, and before the first calls an operator.
	purgeTurnsBegin = timing.BrokerDisconnect + urgentPurgeInterval + facts.WatchInterval - loop.TurnDelay
)

// errAnotherPurges ends the watch's decision on a host whose start depends on another supervisor's purges.
var errAnotherPurges = errors.New("another supervisor purges the host's queues")

// takesOverPurges reports whether this supervisor's own purges decide when r's host starts. For all but the first, that
// begins in their turns: the first may be cut off from the broker or from Nova.
func (w *watch) takesOverPurges(r record.Record) bool {
	s := w.s
	if w.purgeTurns.Rank = s.purgeRank(); w.purgeTurns.Rank == 0 || s.purges.of(r).isAwaited(r) {
		return true
	}
	return s.Now().Sub(s.facts.FencedBy(r)) >= purgeTurnsBegin && w.purgeTurns.IsOurTurn(r.Host, facts.FencingOf(r), s.Now())
}

// purgeProgress runs QueryPurge. Its error may be errAnotherPurges.
func (w *watch) purgeProgress(ctx context.Context, h *lifecycle.State) (lifecycle.Purge, error) {
	s, r := w.s, h.Record
	if s.Broker == nil || !s.facts.IsSwitchable(r.NodeName()) {
		return lifecycle.NoPurge, nil
	}
	if stale, err := s.isQueueStale(ctx, r, h.Match.Service); !stale {
		return lifecycle.NoPurge, err
	}
	if !w.takesOverPurges(r) {
		return lifecycle.NoPurge, errAnotherPurges
	}
	p := s.purges.await(r, s.Now())
	waited := s.Now().Sub(p.awaitedSince)
	expected := s.Now().Sub(s.facts.FencedBy(r)) < confirmationTimeout || waited < lateConfirmationTimeout
	switch {
	case p.confirmation == broker.ByAllNodes:
		return lifecycle.PurgeComplete, nil
	case p.confirmation == broker.ByRunningNodes && waited < settlingTimeout:
		return lifecycle.PurgeSettling, nil
	case p.confirmation == broker.Unconfirmed && expected && !p.isFutile():
		return lifecycle.PurgePending, nil
	case s.Now().Sub(p.unavailableSince) < record.Patience:
		return lifecycle.PurgeInterrupted, nil
	}
	return lifecycle.NoPurge, nil
}

// purgeBeforeStart purges the stale queue of the claimed host a last time, and reports whether its nova-compute may
// start. Unless every node of the broker confirms, the instances' actions decide. purged is true if the result
// rests on a purge.
func (c *claim) purgeBeforeStart(host string) (mayStart, purged bool) {
	s, r := c.s, c.stored().Record
	// If the queue is stale, the decision to start has found that, or rests on the record and has not asked.
	attested := lifecycle.IsPurgeAttested(r)
	if s.Broker == nil || !s.facts.IsSwitchable(r.NodeName()) || s.purges.of(r).host == "" && !attested {
		return true, false
	}
	if s.facts.IsComputeStopped(c.ctx, r) {
		if confirmation, _ := s.callBroker(c.ctx, r, host, broker.AllQueues); confirmation == broker.ByAllNodes {
			return true, true
		}
	}
	if attested {
		return true, false
	}
	var found blocker
	service, err := c.service()
	if err == nil {
		found, err = s.queuedRPC(c.ctx, r, service, new(nova.Migration))
	}
	if err != nil {
		c.log.Warnf("check the RPC queue of %s: %v", host, err)
	}
	return err == nil && found.IsZero(), !s.purges.of(r).emptyUpTo.IsZero()
}

// purgeAtEnd purges the stale queue of a host that was just evacuated, before anything can start it. It reports
// whether the record has to keep the result: that is final if no supervisor can purge the queue before the start.
func (e *evacuator) purgeAtEnd(host string) bool {
	s, r := e.s, e.current()
	if s.Broker == nil {
		return false
	}
	if r.Done == 0 {
		service, err := e.service()
		if err != nil {
			return false
		}
		if stale, _ := s.isQueueStale(e.ctx, r, service); !stale {
			return false
		}
	}
	if !e.isComputeStopped() {
		return false
	}
	confirmation, _ := s.callBroker(e.ctx, r, host, broker.AllQueues)
	return confirmation == broker.ByAllNodes && (!s.role.outlastsBoots() || !s.facts.IsSwitchable(r.NodeName()))
}

// isQueueStale reports whether the queue of r's host is stale. If so, keepQueuesEmpty purges it from now on.
func (s *Supervisor) isQueueStale(ctx context.Context, r record.Record, service nova.Service) (stale bool, err error) {
	stale = s.purges.of(r).isKnownStale(r)
	if !stale {
		stale, err = s.hasLostInstances(ctx, service.Host)
	}
	if !stale && err == nil { // the guest of an instance that Nova has on the host may be elsewhere, too
		var found blocker
		found, err = s.queuedRPC(ctx, r, service, new(nova.Migration))
		stale = !found.IsZero()
	}
	if stale {
		s.purges.markStale(r, service.Host)
	}
	return stale, err
}

// hasLostInstances reports whether an instance is elsewhere that was on a host, or on its way there. Either keeps its
// allocation on the host.
func (s *Supervisor) hasLostInstances(ctx context.Context, host string) (bool, error) {
	ids, err := s.Nova.AllocationsOn(ctx, host)
	if errors.Is(err, nova.ErrRefused) || errors.Is(err, nova.ErrNotFound) { // there is no other way to find out
		return false, nil
	}
	if err != nil {
		return false, err
	}
	servers, err := s.Nova.Servers(ctx, host)
	if err != nil {
		return false, err
	}
	for _, id := range ids {
		if slices.ContainsFunc(servers, func(i nova.Server) bool { return i.ID == id }) {
			continue
		}
		if elsewhere, err := s.isElsewhere(ctx, id, host); elsewhere || err != nil {
			return elsewhere, err
		}
	}
	return false, nil
}

// isElsewhere reports whether a request for an instance would be stale on host. A rebuild that is queued for the host,
// and was not retried, is not.
func (s *Supervisor) isElsewhere(ctx context.Context, id, host string) (bool, error) {
	i, err := s.Nova.Server(ctx, id)
	switch {
	case errors.Is(err, nova.ErrNotFound): // it was deleted, or the id is a migration's
		return false, nil
	case err != nil, i.Host == host, i.Host == "":
		return false, err
	case !i.Rebuilding():
		return true, nil
	}
	evacuations, err := s.Nova.EvacuationsOf(ctx, id)
	return len(slices.DeleteFunc(evacuations, func(m nova.Migration) bool { return !m.Open() })) > 1, err
}
