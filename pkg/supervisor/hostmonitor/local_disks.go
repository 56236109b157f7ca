package hostmonitor

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file keeps Facts.DisksNotChosen. That may take a list of every host's instances, so no poll waits for it.

// disksInterval is how long a new instance or declaration may go unnoticed.
const disksInterval = 2 * time.Minute

// WatchDisks looks for the hosts with local disks about which nobody has chosen, until ctx ends. It needs Run.
func (m *Monitor) WatchDisks(ctx context.Context) {
	if m.AwaitFirstPoll(ctx) != nil {
		return
	}
	var failures loop.FailureLog
	for range loop.Every(ctx, disksInterval, loop.Immediately) {
		if a := m.Account(); !a.Census.NovaUnavailable {
			if err := m.findDisks(ctx, a.Hosts); ctx.Err() == nil {
				failures.Observe(err, m.Log, "look for instances with local disks")
			}
		}
	}
}

// findDisks renews the list of such hosts, and starts a poll if it has changed.
func (m *Monitor) findDisks(ctx context.Context, hosts []HostState) error {
	var services []nova.Service
	for _, h := range hosts {
		if h.Service.Host != "" && !h.Service.Partial {
			services = append(services, h.Service)
		}
	}
	found, err := m.FindDisks(ctx, services)
	if before := m.disksNotChosen.Swap(&found); !slices.Equal(*before, found) {
		m.OnChange()
	}
	return err
}

// lacksDiskChoice reports whether the host is named for its local disks. A maintenance or a drain has its own entry.
func (h host) lacksDiskChoice() bool {
	return h.disksNotChosen && !h.disarmed && h.nova.Service.WhyDisabled() != nova.ForDrain
}
