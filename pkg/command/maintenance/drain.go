package maintenance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file has the steps of a maintenance before and after a drain.

// ServicesOf returns the service of each host. A name may be Nova's or the cluster's.
func (m Command) ServicesOf(ctx context.Context, names []string) ([]nova.Service, error) {
	coverage, err := m.Coverage(ctx)
	if err != nil {
		return nil, err
	}
	directory, err := m.listServices(ctx)
	if err != nil {
		return nil, err
	}
	var services []nova.Service
	for _, name := range names {
		match := directory.RanAt(name, m.Now()) // a stale service has no instances, and would count as drained
		if node := hostname.NodeOf(slices.Sorted(maps.Keys(coverage.Nodes)), name); node != "" {
			match = directory.RanAt(coverage.PlugOf(node), m.Now())
		}
		if err := match.ArgumentErr(); err != nil {
			return nil, err
		}
		if match.Service.Partial {
			return nil, fmt.Errorf("the cell of %s is down", match.Service.Host)
		}
		services = append(services, match.Service)
	}
	return services, nil
}

// BeginIf is Begin for drained hosts. Unless confirm then finds them still empty, it takes the maintenance back: each
// host gets its earlier window, if it had one, and remains disabled for its drain.
func (m Command) BeginIf(
	ctx context.Context, window record.Disarmed, nodes map[string]string, confirm func(context.Context) error,
) (map[string]InNova, error) {
	before, err := m.Disarmings.Disarmed(ctx)
	if err != nil {
		return nil, err
	}
	inNova, err := m.Begin(ctx, window, nodes)
	if err != nil {
		return nil, err
	}
	cause := confirm(ctx)
	if cause == nil {
		return inNova, nil
	}
	if err := m.takeBack(context.WithoutCancel(ctx), before, nodes); err != nil {
		return nil, fmt.Errorf("%w. The maintenance may still be in force: see 'nova-evac status': %w", cause, err)
	}
	return nil, fmt.Errorf("%w. The maintenance was taken back; repeat this command to continue", cause)
}

func (m Command) takeBack(ctx context.Context, before []record.Disarmed, nodes map[string]string) error {
	windows, err := m.Disarmings.Disarmed(ctx)
	errs := []error{err}
	var reopened []string
	for _, window := range windows {
		if _, isOurs := nodes[window.Host]; !isOurs {
			continue
		}
		n := slices.IndexFunc(before, func(d record.Disarmed) bool { return d.Host == window.Host })
		if n < 0 {
			errs = append(errs, m.Disarmings.Arm(ctx, window))
		} else {
			errs = append(errs, m.Disarmings.Disarm(ctx, before[n]))
		}
		if n < 0 || !before[n].Parks {
			reopened = append(reopened, window.Host)
		}
	}
	// Without Nova, a supervisor enables the host later, which harms no guest.
	m.eachService(ctx, reopened, func(ctx context.Context, host *InNova) {
		if host.Service.MayReplace(nova.ResumeDrain) {
			host.Err = m.Nova.Disable(ctx, host.Service, nova.DrainReason)
		}
	})
	return errors.Join(errs...)
}
