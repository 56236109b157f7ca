package supervisor

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file infers from the instances' actions whether a host's RPC queue holds a user's request that would do harm. It
// is what remains to be done when not every node of the broker has confirmed a purge.

// queuedRPC returns a blocker if nova.QueueCheck finds a request. emptyAt is its cache.
func (s *Supervisor) queuedRPC(
	ctx context.Context, r record.Record, service nova.Service, emptyAt *nova.Migration,
) (blocker, error) {
	check := nova.QueueCheck{Host: service.Host, EmptyAt: emptyAt}
	if emptyUpTo := s.purges.of(r).emptyUpTo; !emptyUpTo.IsZero() {
		check.PurgedAt = history.ClockOf(s.Nova.Skew()).Time(emptyUpTo).Timestamp()
	}
	if r.Skipped > 0 { // Nova still has a live-migrated instance on the host
		check.Died = s.facts.FencingTime(r, service).LiveMigrationsSince()
	}
	found, err := check.Run(ctx, s.Nova)
	if err != nil || found.IsZero() {
		return blocker{}, err
	}
	return queuedUserRequest(r.Host, service.Host, found.Instance, found.Name), nil
}
