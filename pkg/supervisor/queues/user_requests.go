package queues

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file infers from the instances' actions whether a host's RPC queue holds a user's request that would do harm. It
// is what remains to be done when not every node of the broker has confirmed a purge.

// QueuedRPC returns a blocker if nova.QueueCheck finds a request. The caller may keep emptyAt, the
// check's cache, between its calls for a host.
func (q *Purger) QueuedRPC(
	ctx context.Context, r record.Record, service nova.Service, emptyAt *nova.Migration,
) (record.Message, error) {
	check := nova.QueueCheck{Host: service.Host, EmptyAt: emptyAt}
	if emptyUpTo := q.purges.of(r).emptyUpTo; !emptyUpTo.IsZero() {
		check.PurgedAt = history.ClockOf(q.Nova.Skew()).Time(emptyUpTo).Timestamp()
	}
	if r.Skipped > 0 { // Nova still has a live-migrated instance on the host
		check.Died = q.Facts.FencingTime(r, service).LiveMigrationsSince()
	}
	found, err := check.Run(ctx, q.Nova)
	if err != nil || found.IsZero() {
		return record.Message{}, err
	}
	return queuedUserRequest(r.Host, service.Host, found.Instance, found.Name), nil
}
