package nova

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// actionQueryConcurrency is the maximum number of instances whose actions are queried concurrently.
const actionQueryConcurrency = 8

// ActionReader is the part of Client that a QueueCheck uses.
type ActionReader interface {
	Evacuations(ctx context.Context, host string, since time.Time) ([]Migration, error)
	Servers(ctx context.Context, host string) ([]Server, error)
	LiveMigrations(ctx context.Context, host string, servers []Server, died time.Time) (map[string]Migration, error)
	PendingActions(ctx context.Context, id, host string) ([]PendingAction, error)
}

// QueuedRequest is a user's request that may be in a host's RPC queue. The zero value means none.
type QueuedRequest struct {
	// Instance is the ID of the instance that the request concerns.
	Instance string
	PendingAction
}

// IsZero reports whether q stands for no request.
func (q QueuedRequest) IsZero() bool { return q.Instance == "" }

// QueueCheck infers from the instances' actions whether a dead host's RPC queue holds a user's request for an instance
// that has since been evacuated, or may have been live-migrated. Nova never withdraws a request. The host's
// nova-compute would stop the instance on its new host, or start a second guest of it (see ActionLog.PendingActions).
type QueueCheck struct {
	// Host is Nova's name of the host.
	Host string
	// PurgedAt is a time on Nova's clock at which the queue was empty. Requests from before it are ignored; see
	// PendingAction.Precedes. Zero ignores none.
	PurgedAt time.Time
	// Died is as in Client.LiveMigrations. If it is zero, only the evacuated instances are checked.
	Died time.Time
	// EmptyAt caches that no evacuated instance has a pending action, until there is another evacuation: the check
	// costs one request per instance. It may be nil.
	EmptyAt *Migration
}

// Run returns the first such request, in the order of the instances' IDs.
func (c QueueCheck) Run(ctx context.Context, cloud ActionReader) (QueuedRequest, error) {
	found, err := c.evacuated(ctx, cloud)
	if err != nil || !found.IsZero() || c.Died.IsZero() {
		return found, err
	}
	servers, err := cloud.Servers(ctx, c.Host)
	if err != nil {
		return QueuedRequest{}, err
	}
	migrated, err := cloud.LiveMigrations(ctx, c.Host, servers, c.Died)
	if err != nil {
		return QueuedRequest{}, err
	}
	pending, err := c.pending(ctx, cloud, slices.Sorted(maps.Keys(migrated)))
	return c.firstUnpurged(pending), err
}

// evacuated is Run for the evacuated instances.
//
// Neither a clock nor a record limits the age of a request: the host may since have been fenced twice, or forgotten.
// But a starting nova-compute completes the newest evacuations from its host and then reads its queue, so no request is
// queued for an instance whose newest evacuation is completed.
func (c QueueCheck) evacuated(ctx context.Context, cloud ActionReader) (QueuedRequest, error) {
	evacuations, err := cloud.Evacuations(ctx, c.Host, time.Time{})
	if err != nil || len(evacuations) == 0 || c.EmptyAt != nil && evacuations[0] == *c.EmptyAt {
		return QueuedRequest{}, err
	}
	newest := NewestFrom(c.Host, evacuations)
	maps.DeleteFunc(newest, func(_ string, m Migration) bool { return m.Status == StatusCompleted })
	pending, err := c.pending(ctx, cloud, slices.Sorted(maps.Keys(newest)))
	if err == nil && len(pending) == 0 && c.EmptyAt != nil { // so the cache holds for any PurgedAt
		*c.EmptyAt = evacuations[0]
	}
	return c.firstUnpurged(pending), err
}

// pending returns the pending actions of some instances, in their order.
func (c QueueCheck) pending(ctx context.Context, cloud ActionReader, ids []string) ([]QueuedRequest, error) {
	requests := make([][]QueuedRequest, len(ids))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(actionQueryConcurrency)
	for n, id := range ids {
		group.Go(func() error {
			actions, err := cloud.PendingActions(ctx, id, c.Host)
			if errors.Is(err, ErrNotFound) { // it was deleted
				return nil
			}
			for _, action := range actions {
				requests[n] = append(requests[n], QueuedRequest{id, action})
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return slices.Concat(requests...), nil
}

func (c QueueCheck) firstUnpurged(requests []QueuedRequest) QueuedRequest {
	for _, request := range requests {
		if !request.Precedes(c.PurgedAt) {
			return request
		}
	}
	return QueuedRequest{}
}
