package hostmonitor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
)

// countMaxAge is how long the number of instances on a host is cached.
const countMaxAge = time.Minute

// instanceCount is how many instances Nova had on a host at a given time.
type instanceCount struct {
	// running are those that Nova has as running. stoppedByNova are those that it has stopped or put in error since the
	// host was interrupted.
	total, running, stoppedByNova int
	at                            time.Time
}

func (c instanceCount) known() bool { return !c.at.IsZero() }

// provesNoneDown reports whether the host's failure has left no instance down.
func (c instanceCount) provesNoneDown() bool { return c.known() && c.running+c.stoppedByNova == 0 }

// needsCount reports whether the host's condition depends on its instances, and their number has to be read.
func (h host) needsCount() bool {
	age := h.now.Sub(h.count.at)
	switch {
	case !h.novaKnows(), age < countMaxAge:
		return false
	case h.wasForgotten():
		return h.judgeFencing().isFailedFencing()
	case h.fault() != nil && !h.isOutOfService():
		return true
	case h.isRecovering() && h.judgeFencing() == noFencingProblem:
		return false
	case h.isUnused(): // no instance arrives on a host that is disabled and down
		return h.isUp() && h.cover.Gap && age >= idleInterval
	case len(h.fencings) > 0, h.isSpared(), !h.lost.at.IsZero():
		return true
	case h.disabledByOperator():
		return !h.isHealthy() || h.cover.Gap
	case h.isDownWhileDisarmed(): // that may last for weeks
		return age >= idleInterval || h.count.at.Before(h.lastHeartbeat())
	}
	return !h.isUp() && !h.disarmed && (!h.machineIsOn() || h.mayHaveRebooted())
}

// countInstances renews the host's count. It does not need nova-compute.
func (m *Monitor) countInstances(ctx context.Context, h host) error {
	servers, err := m.Nova.Servers(ctx, h.novaName())
	if err != nil {
		return err
	}
	from := h.outageStart()
	if h.healthyAt.IsZero() {
		from = earliest(from, h.clock.Time(h.guests.unseenSince))
	}
	outage := history.Outage(from, h.clock.Time(h.now))
	stopped, err := m.boot(h, outage).Stopped(ctx, servers)
	if err != nil {
		return err
	}
	h.count = instanceCount{total: len(servers), stoppedByNova: len(stopped), at: h.now}
	for _, i := range servers {
		switch {
		case i.Running():
			h.count.running++
		case i.NeverRan:
		case i.VMState == "error" && outage.FirstPossiblyBefore(history.Stamp(i.Updated)):
			h.count.stoppedByNova++ // nova-compute tries to resume guests before its first heartbeat
		}
	}
	return nil
}
