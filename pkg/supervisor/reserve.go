package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// reserveIdleInterval is the interval at which enabled reserved hosts are checked for instances.
	reserveIdleInterval = 30 * time.Second
	// reservePollInterval is the interval at which an evacuation's progress is checked for lack of capacity.
	reservePollInterval = time.Second
	// reserveSettleTime is how long a newly enabled host is given to take the instances that lacked capacity. The
	// engine retries them immediately, and the scheduler responds within seconds.
	reserveSettleTime = 15 * time.Second
)

// enableReserve enables one reserved host after another while instances of the dead host lack capacity. It also enables
// a reserved host on which a guest may run that Nova does not know of. It returns when ctx ends.
func (e *evacuator) enableReserve(ctx context.Context, host string) {
	if e.s.Reserve == "" {
		return
	}
	var calledAt time.Time
	var enableErrors loop.FailureLog
	for loop.Sleep(ctx, reservePollInterval) {
		e.mu.Lock()
		lacking, guests := e.progress.NoCapacity, []string(nil)
		for _, i := range e.progress.Instances {
			if i.GuestAt != "" { // the instance's guest may run on that host, which cannot be used
				guests = append(guests, i.GuestAt)
			}
		}
		e.mu.Unlock()
		if lacking == 0 && len(guests) == 0 || e.s.Now().Sub(calledAt) < reserveSettleTime {
			continue
		}
		calledAt = e.s.Now()
		name, err := e.s.enableNext(ctx, host, lacking, guests)
		enableErrors.Observe(err, e.log, "no reserved host could be enabled")
		switch {
		case slices.Contains(guests, name):
			e.log.Warnf("an instance may be running on the reserved host %s: it is enabled", name)
		case name != "":
			e.log.Warnf("no host has capacity for %d instances: the reserved host %s is enabled", lacking, name)
		}
	}
}

// enableNext enables a reserved host for the dead one and returns its name, or "" if none is needed or available.
func (s *Supervisor) enableNext(ctx context.Context, dead string, lacking int, guests []string) (string, error) {
	services, err := s.Nova.Services(ctx)
	if err != nil {
		return "", err
	}
	aggregates, err := s.Nova.Aggregates(ctx)
	if err != nil {
		return "", err
	}
	inMaintenance, err := s.readMaintenance(ctx, services)
	if err != nil {
		return "", err
	}
	services = slices.DeleteFunc(slices.Clone(services), func(one nova.Service) bool {
		_, excluded := inMaintenance[one.Host]
		return excluded && one.Host != dead // the dead host's zone selects the reserve
	})
	next, found := rules.NextReserve(s.Reserve, dead, services, aggregates)
	found = found && lacking > 0
	for _, one := range services {
		if one.Up && slices.Contains(guests, one.Host) && rules.InReserve(s.Reserve, one, aggregates) {
			next, found = one, true
		}
	}
	if !found {
		return "", nil
	}
	if err := s.facts.CheckQuorum(); err != nil {
		return "", err
	}
	return next.Host, s.Nova.Enable(ctx, next)
}

// keepReserve periodically disables reserved hosts that are no longer needed, whoever enabled them, until ctx ends.
func (s *Supervisor) keepReserve(ctx context.Context) {
	var disableErrors loop.FailureLog
	for loop.Sleep(ctx, reserveIdleInterval) {
		if err := s.disableIdleReserve(ctx); ctx.Err() == nil {
			disableErrors.Observe(err, s.Log, "empty reserved hosts could not be disabled again")
		}
	}
}

// disableIdleReserve disables the enabled reserved hosts that have no instances. It disables none while a host is
// fenced, or is still being evacuated although an operator has run forget for it.
func (s *Supervisor) disableIdleReserve(ctx context.Context) error {
	if slices.ContainsFunc(s.facts.CachedRecords(), func(r record.Stored) bool { return r.Err != nil || r.Unfinished() }) {
		return nil
	}
	services, err := s.Nova.Services(ctx)
	if err != nil {
		return err
	}
	aggregates, err := s.Nova.Aggregates(ctx)
	if err != nil {
		return err
	}
	for _, host := range rules.ReserveInUse(s.Reserve, services, aggregates) {
		instances, err := s.Nova.Servers(ctx, host.Host)
		if err != nil {
			return err
		}
		if len(instances) > 0 {
			continue
		}
		if view, err := s.facts.ViewNow(ctx); err != nil || !view.Quorum {
			return err
		}
		if err := s.Nova.HoldInReserve(ctx, host); err != nil {
			return err
		}
		s.Log.WithField("host", host.Host).Info("the host has no instances left, and is reserved again")
	}
	return nil
}
