package supervisor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file infers from the instances' actions whether a host's RPC queue holds a user's request that would do harm. It
// is what remains to be done when no deletion or purge of the queue is confirmed.

// actionQueryConcurrency is the maximum number of instances whose actions are queried concurrently.
const actionQueryConcurrency = 8

// queuedRPC returns a blocker if a user requested an action on an instance after its host's death, and the instance has
// since been evacuated, or may have been live-migrated. Nova put that request into the host's RPC queue, and never
// withdraws one. The host's nova-compute would stop the instance on its new host, or start a second guest of it (see
// nova.Client.PendingActions). emptyAt is as in queuedForEvacuated.
func (s *Supervisor) queuedRPC(
	ctx context.Context, r record.Record, service nova.Service, emptyAt *nova.Migration,
) (blocker, error) {
	found, err := s.queuedForEvacuated(ctx, r.Host, service.Host, emptyAt)
	if err != nil || !found.IsZero() || r.Skipped == 0 {
		return found, err
	}
	migrated, err := s.Nova.LiveMigrations(ctx, service.Host, s.serviceFencingTime(r, service).LiveMigrationsSince())
	if err != nil {
		return blocker{}, err
	}
	return s.firstQueued(ctx, r.Host, service.Host, slices.Sorted(maps.Keys(migrated)))
}

// queuedForEvacuated is queuedRPC for the evacuated instances.
//
// Neither a clock nor a record limits the age of such a request: the host may since have been fenced twice, or
// forgotten. But a starting nova-compute completes the newest evacuations from its host and then reads its queue, so no
// request is queued for an instance whose newest evacuation is completed.
//
// The check costs one request per instance, so a negative result is cached in emptyAt until there is another evacuation.
func (s *Supervisor) queuedForEvacuated(
	ctx context.Context, recorded, host string, emptyAt *nova.Migration,
) (blocker, error) {
	evacuations, err := s.Nova.Evacuations(ctx, host, time.Time{})
	if err != nil || len(evacuations) == 0 || evacuations[0] == *emptyAt {
		return blocker{}, err
	}
	newest := nova.NewestFrom(host, evacuations)
	maps.DeleteFunc(newest, func(_ string, m nova.Migration) bool { return m.Status == nova.StatusCompleted })
	found, err := s.firstQueued(ctx, recorded, host, slices.Sorted(maps.Keys(newest)))
	if err == nil && found.IsZero() {
		*emptyAt = evacuations[0]
	}
	return found, err
}

// firstQueued returns a blocker for the first of some instances that has a request queued for host.
func (s *Supervisor) firstQueued(ctx context.Context, recorded, host string, ids []string) (blocker, error) {
	messages := make([]blocker, len(ids))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(actionQueryConcurrency)
	for n, id := range ids {
		group.Go(func() error {
			names, err := s.Nova.PendingActions(ctx, id, host)
			if errors.Is(err, nova.ErrNotFound) { // it was deleted
				return nil
			}
			if len(names) > 0 {
				messages[n] = queuedUserRequest(recorded, host, id, names[0])
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return blocker{}, err
	}
	return cmp.Or(messages...), nil
}
