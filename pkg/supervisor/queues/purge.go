package queues

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file purges the RPC queues of fenced hosts repeatedly, for as long as their nova-compute cannot run: a purge
// misses what the dead host's connection holds, and later messages. It never deletes a queue. A node of the broker that
// is down meanwhile would bring the queue back, with requests that were executed long ago.

// PurgeTimeout limits a purge. With the age of the probe that found the host off, it is less than timing.MinBoot.
// Whoever opens a gate waits that long after claiming the record, so that every purge has ended.
const PurgeTimeout = 10 * time.Second

var errComputeMayRun = errors.New("its nova-compute may be running")

// Run purges the queues that may hold a stale request, until ctx ends. A supervisor relies only on its own results:
// nothing is lost in a failover, and nothing is written to the CIB. But two that verify a purge together take each
// other for the dead host's consumer. So only the first purges, unless another has taken over (see takesOverPurges).
func (q *Purger) Run(ctx context.Context) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	for range loop.Every(ctx, facts.ClaimTick, loop.AfterInterval) {
		records := q.Facts.CachedRecords()
		q.purges.keepOnly(records)
		first := q.purgeRank() == 0
		for _, stored := range records {
			r := q.Current(stored.Record) // the stored counts lag behind
			p := q.purges.of(r)
			ours := stored.Err == nil && q.Handles(r) && (first || p.isAwaited(r))
			if ours && facts.MayBeStopped(r) && q.purges.begin(r, q.Facts.FencedBy(r), q.Now()) {
				attempts.Go(func() {
					defer func() { q.purges.end(r, q.Now()) }()
					if host, known := q.queueName(ctx, r); known {
						_ = q.purgeUnclaimed(ctx, r, host, p.routineScope()) // PurgeStopped logs it
					}
				})
			}
		}
	}
}

// purgeRank returns how many supervisors come before this one in purging. One in a shell waits for none.
func (q *Purger) purgeRank() int {
	if !q.TakesTurns {
		return 0
	}
	return q.Facts.Rank(q.Facts.Views.Last())
}

// queueName returns the name in Nova of a host whose queue is stale.
func (q *Purger) queueName(ctx context.Context, r record.Record) (host string, known bool) {
	if host := q.purges.of(r).host; host != "" {
		return host, true
	}
	service, err := q.Facts.ServiceOf(ctx, r)
	return service.Host, err == nil
}

// purgeUnclaimed purges the queues of r's host if its nova-compute cannot start before the purge has ended, even if
// another supervisor lets it. A host that is off needs longer to boot. For one behind its gate, see PurgeTimeout.
func (q *Purger) purgeUnclaimed(ctx context.Context, r record.Record, host string, scope broker.Scope) error {
	if !q.Facts.IsComputeStopped(ctx, r) {
		return errComputeMayRun
	}
	ctx, cancel := context.WithTimeout(ctx, PurgeTimeout)
	defer cancel()
	if r.Power != record.PowerOff && !q.gateStaysClosed(ctx, r) {
		return errComputeMayRun
	}
	_, err := q.PurgeStopped(ctx, r, host, scope)
	return err
}

// gateStaysClosed reports whether the gate of r's host opens only after a release that nobody has begun yet.
func (q *Purger) gateStaysClosed(ctx context.Context, r record.Record) bool {
	if q.Facts.EnsureQuorum(ctx) != nil { // the records may be out of date
		return false
	}
	records, err := q.Facts.Records.Query(ctx)
	now, found := store.Find(records, r.Host)
	if err != nil || !found || now.Err != nil {
		return false
	}
	// An evacuation in a shell may end with the release.
	_, inShell := record.OwnerNode(now.Owner)
	releasing := inShell || now.Owner != "" && !now.Unfinished()
	gate, err := q.Facts.Cluster.Gate(ctx, r.NodeName())
	return err == nil && gate == cluster.GateHolds && now.HoldsGate() && !releasing
}

// PurgeStopped purges the queues of r's host, whose name in Nova is host, and remembers the result. The caller has
// checked that its nova-compute does not run.
func (q *Purger) PurgeStopped(
	ctx context.Context, r record.Record, host string, scope broker.Scope,
) (broker.Confirmation, error) {
	q.purges.markStale(r, host)
	limited, cancel := context.WithTimeout(ctx, PurgeTimeout)
	defer cancel()
	if err := q.Facts.EnsureQuorum(limited); err != nil {
		return broker.Unconfirmed, err
	}
	began := q.Now()
	confirmation, err := q.Broker.PurgeQueues(limited, host, scope)
	if errors.Is(ctx.Err(), context.Canceled) {
		return broker.Unconfirmed, ctx.Err()
	}
	log := q.Log.WithField("host", r.Host)
	switch news := q.purges.observe(r, began, confirmation, err); {
	case !news:
	case confirmation == broker.ByAllNodes:
		log.Info("its RPC queues are purged")
	case err == nil:
		log.Info("its RPC queues are purged, as far as the running nodes of transport_url can tell")
	case errors.Is(err, broker.ErrInUse):
		log.Infof("the purge of its RPC queues is not confirmed yet: %v", err)
	default:
		log.Warnf("purge the RPC queues of %s: %v; retrying", host, err)
	}
	return confirmation, err
}

// Purge implements evacuate.Queues. It returns nil only if the host's nova-compute was stopped both before and
// afterwards, and so has taken no message.
func (q *Purger) Purge(ctx context.Context, host string) error {
	services, err := q.Nova.Services(ctx)
	if err != nil {
		return err
	}
	directory := q.Facts.Directory(services)
	mayRun := func(r record.Stored) bool { return r.Err != nil || !q.Facts.IsComputeStopped(ctx, r.Record) }
	before := directory.ByHost(q.Facts.CachedRecords())[host]
	// purgeUnclaimed checks the first of the host's records.
	if len(before) == 0 || before[0].Err != nil || slices.ContainsFunc(before[1:], mayRun) {
		return errComputeMayRun
	}
	if err := q.purgeUnclaimed(ctx, before[0].Record, host, broker.AllQueues); err != nil {
		return err
	}
	records, err := q.Facts.Records.Query(ctx)
	if after, found := store.Find(records, before[0].Host); err == nil && (!found || mayRun(after)) {
		return errComputeMayRun
	}
	return err
}

// Purgeable returns the value of history.Snapshot.QueuePurgeable. It rests on recent probes; the purge checks
// again.
func (q *Purger) Purgeable(directory hostname.Directory) map[string]bool {
	if q.Broker == nil {
		return nil
	}
	return directory.HostsWhereAll(q.Facts.CachedRecords(), func(r record.Stored) bool {
		off := r.Power == record.PowerOff && q.Facts.Probes.IsOff(r.NodeName(), q.Now())
		return r.Err == nil && (off || q.Facts.Probes.IsGateClosed(r.Record, q.Now()))
	})
}
