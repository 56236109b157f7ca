// Package reserve enables the hosts of the reserve when an evacuation lacks capacity, and disables them again when they
// are empty. Package rules decides which hosts those are.
package reserve

import (
	"context"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// idleInterval is the interval at which the enabled hosts of the reserve are checked for instances.
const idleInterval = 30 * time.Second

// Nova is the part of the Nova API that a Reserve uses. *nova.Client implements it.
type Nova interface {
	Services(ctx context.Context) ([]nova.Service, error)
	Aggregates(ctx context.Context) ([]nova.Aggregate, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Enable(ctx context.Context, service nova.Service) error
	HoldInReserve(ctx context.Context, service nova.Service) error
}

// Reserve switches the reserved hosts in Nova. It has no state, so any supervisor can continue another's work.
type Reserve struct {
	// Aggregate is the name of the aggregate that has the reserved hosts.
	Aggregate string
	Facts     *facts.Facts
	Nova      Nova
	// ReadMaintenance returns those of services whose hosts are in maintenance now, by host. None of them is enabled.
	ReadMaintenance func(ctx context.Context, services []nova.Service) (map[string]nova.Service, error)
	Log             *logrus.Entry
}

// EnableNext enables a reserved host for the dead one and returns its name, or "" if none is needed or available.
// lacking is the number of instances without capacity, and guests are the hosts on which a guest of one may run.
func (r *Reserve) EnableNext(ctx context.Context, dead string, lacking int, guests []string) (string, error) {
	services, err := r.Nova.Services(ctx)
	if err != nil {
		return "", err
	}
	aggregates, err := r.Nova.Aggregates(ctx)
	if err != nil {
		return "", err
	}
	inMaintenance, err := r.ReadMaintenance(ctx, services)
	if err != nil {
		return "", err
	}
	services = lists.Without(services, func(one nova.Service) bool {
		_, excluded := inMaintenance[one.Host]
		return excluded && one.Host != dead // the dead host's zone selects the reserve
	})
	next, found := rules.NextReserve(r.Aggregate, dead, services, aggregates)
	found = found && lacking > 0
	for _, one := range services {
		if one.Up && slices.Contains(guests, one.Host) && rules.InReserve(r.Aggregate, one, aggregates) {
			next, found = one, true
		}
	}
	if !found {
		return "", nil
	}
	if err := r.Facts.CheckQuorum(); err != nil {
		return "", err
	}
	return next.Host, r.Nova.Enable(ctx, next)
}

// Run periodically disables reserved hosts that are no longer needed, whoever enabled them, until ctx ends.
func (r *Reserve) Run(ctx context.Context) {
	var disableErrors loop.FailureLog
	for loop.Sleep(ctx, idleInterval) {
		if err := r.disableIdle(ctx); ctx.Err() == nil {
			disableErrors.Observe(err, r.Log, "empty reserved hosts could not be disabled again")
		}
	}
}

// disableIdle disables the enabled reserved hosts that have no instances. It disables none while a host is
// fenced, or is still being evacuated although an operator has run forget for it.
func (r *Reserve) disableIdle(ctx context.Context) error {
	isFenced := func(one record.Stored) bool { return one.Err != nil || one.Unfinished() }
	if slices.ContainsFunc(r.Facts.CachedRecords(), isFenced) {
		return nil
	}
	services, err := r.Nova.Services(ctx)
	if err != nil {
		return err
	}
	aggregates, err := r.Nova.Aggregates(ctx)
	if err != nil {
		return err
	}
	for _, host := range rules.ReserveInUse(r.Aggregate, services, aggregates) {
		instances, err := r.Nova.Servers(ctx, host.Host)
		if err != nil {
			return err
		}
		if len(instances) > 0 {
			continue
		}
		if view, err := r.Facts.ViewNow(ctx); err != nil || !view.Quorum {
			return err
		}
		if err := r.Nova.HoldInReserve(ctx, host); err != nil {
			return err
		}
		r.Log.WithField("host", host.Host).Info("the host has no instances left, and is reserved again")
	}
	return nil
}
