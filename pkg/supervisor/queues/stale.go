package queues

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
	// lateConfirmationTimeout is how long a start waits for a purge after confirmationTimeout, as when a host reaches
	// its gate only then. It covers two attempts.
	lateConfirmationTimeout = 2 * (urgentPurgeInterval + PurgeTimeout)
	// settlingTimeout is how long it waits while a node of the broker is down. Every stale request was made before the
	// wait began, so none is in transit by then.
	settlingTimeout = history.MaxTransitTime + lateConfirmationTimeout
	// purgeTurnsBegin is how long after a fencing the other supervisors begin to wait for their turns. The second's
	// comes when the first has had an attempt since the dead host's connection has ended, and before the first calls an
	// operator.
	purgeTurnsBegin = timing.BrokerDisconnect + urgentPurgeInterval + facts.WatchInterval - loop.TurnDelay
)

// ErrAnotherPurges ends the watch's decision on a host whose start depends on another supervisor's purges.
var ErrAnotherPurges = errors.New("another supervisor purges the host's queues")

// takesOverPurges reports whether this supervisor's own purges decide when r's host starts. For all but the first, that
// begins in their turns: the first may be cut off from the broker or from Nova.
func (q *Purger) takesOverPurges(r record.Record, turns *loop.Turns) bool {
	if turns.Rank = q.purgeRank(); turns.Rank == 0 || q.purges.of(r).isAwaited(r) {
		return true
	}
	return q.Now().Sub(q.Facts.FencedBy(r)) >= purgeTurnsBegin && turns.IsOurTurn(r.Host, facts.FencingOf(r), q.Now())
}

// Progress answers lifecycle.QueryPurge. The caller keeps turns between its polls. The error may be
// ErrAnotherPurges.
func (q *Purger) Progress(ctx context.Context, h *lifecycle.State, turns *loop.Turns) (lifecycle.Purge, error) {
	r := h.Record
	if q.Broker == nil || !q.Facts.IsSwitchable(r.NodeName()) {
		return lifecycle.NoPurge, nil
	}
	if stale, err := q.IsStale(ctx, r, h.Match.Service); !stale {
		return lifecycle.NoPurge, err
	}
	if !q.takesOverPurges(r, turns) {
		return lifecycle.NoPurge, ErrAnotherPurges
	}
	p := q.purges.await(r, q.Now())
	waited := q.Now().Sub(p.awaitedSince)
	expected := q.Now().Sub(q.Facts.FencedBy(r)) < confirmationTimeout || waited < lateConfirmationTimeout
	switch {
	case p.confirmation == broker.ByAllNodes:
		return lifecycle.PurgeComplete, nil
	case p.confirmation == broker.ByRunningNodes && waited < settlingTimeout:
		return lifecycle.PurgeSettling, nil
	case p.confirmation == broker.Unconfirmed && expected && !p.isFutile():
		return lifecycle.PurgePending, nil
	case q.Now().Sub(p.unavailableSince) < record.Patience:
		return lifecycle.PurgeInterrupted, nil
	}
	return lifecycle.NoPurge, nil
}

// IsStale reports whether the queue of r's host is stale. If so, Run purges it from now on.
func (q *Purger) IsStale(ctx context.Context, r record.Record, service nova.Service) (stale bool, err error) {
	stale = q.purges.of(r).isKnownStale(r)
	if !stale {
		stale, err = q.hasLostInstances(ctx, service.Host)
	}
	if !stale && err == nil { // the guest of an instance that Nova has on the host may be elsewhere, too
		var found record.Message
		found, err = q.QueuedRPC(ctx, r, service, new(nova.Migration))
		stale = !found.IsZero()
	}
	if stale {
		q.purges.markStale(r, service.Host)
	}
	return stale, err
}

// hasLostInstances reports whether an instance is elsewhere that was on a host, or on its way there. Either keeps its
// allocation on the host.
func (q *Purger) hasLostInstances(ctx context.Context, host string) (bool, error) {
	ids, err := q.Nova.AllocationsOn(ctx, host)
	if errors.Is(err, nova.ErrRefused) || errors.Is(err, nova.ErrNotFound) { // there is no other way to find out
		return false, nil
	}
	if err != nil {
		return false, err
	}
	servers, err := q.Nova.Servers(ctx, host)
	if err != nil {
		return false, err
	}
	for _, id := range ids {
		if slices.ContainsFunc(servers, func(i nova.Server) bool { return i.ID == id }) {
			continue
		}
		if elsewhere, err := q.isElsewhere(ctx, id, host); elsewhere || err != nil {
			return elsewhere, err
		}
	}
	return false, nil
}

// isElsewhere reports whether a request for an instance would be stale on host. A rebuild that is queued for the host,
// and was not retried, is not.
func (q *Purger) isElsewhere(ctx context.Context, id, host string) (bool, error) {
	i, err := q.Nova.Server(ctx, id)
	switch {
	case errors.Is(err, nova.ErrNotFound): // it was deleted, or the id is a migration's
		return false, nil
	case err != nil, i.Host == host, i.Host == "":
		return false, err
	case !i.Rebuilding():
		return true, nil
	}
	evacuations, err := q.Nova.EvacuationsOf(ctx, id)
	return len(slices.DeleteFunc(evacuations, func(m nova.Migration) bool { return !m.Open() })) > 1, err
}
