package hostmonitor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file decides whether a boot without a fencing was a failure. It was, unless cluster.Departures or a maintenance
// shows otherwise. Only warnings and reports read the result.

// lastOrder describes the last poll at which a host was in order. It is zero if there was none since the monitor's
// start, or since the host's last fencing.
type lastOrder struct {
	wasInOrder bool
	// inOrderUnder is the start of the cluster's connection to the host at that poll.
	inOrderUnder time.Time
}

// isInOrder reports whether the host is in the cluster and in service, and each of its boots so far is accounted for.
func (h host) isInOrder() bool {
	isIn := !h.node.Remote || h.cover.Connection.State == cluster.Connected
	return isIn && h.isProvenHealthy() && h.hasAllGuests() && !h.gateWaits && !h.isOutOfService()
}

// hasStayedIn reports whether the cluster has kept its connection since the host was in order. The host has not booted
// then: its gate is new, or a guest of an earlier boot has been found off only now.
func (h host) hasStayedIn() bool {
	return h.wasInOrder && !h.left && h.guests.session.connectedAt.Equal(h.inOrderUnder)
}

// isBootExcused reports whether the host's last boot was no failure, or nothing could tell.
func (h host) isBootExcused() bool {
	isNeverNoted := h.cover.Member && !h.cover.Hooked // package parking does not follow it
	return h.hasDeparted || h.isParked() || h.isWorkedOn() || h.hasStayedIn() || isNeverNoted
}

// bootCause judges a boot that is about to be recorded with the outage o.
func (h host) bootCause(o outage) record.BootCause {
	predatesCluster := !h.clusterBegan.IsZero() && o.from.Before(h.clock.Time(h.clusterBegan.Add(record.MaxClockSkew)))
	switch {
	case h.isBootExcused():
		return record.NoFailure
	case predatesCluster && !h.wasInOrder:
		return record.ClusterFailed
	}
	return record.HostFailed
}

func (h host) hasEndedDeparture() bool { return h.hasDeparted && h.isInOrder() }

// endDepartures notes which hosts are in order, and takes them off cluster.Departures: their next boot needs evidence of
// its own.
func (m *Monitor) endDepartures(ctx context.Context) error {
	hosts := m.facts.hosts()
	for _, h := range hosts {
		switch {
		case h.isInOrder():
			h.lastOrder = lastOrder{true, h.guests.session.connectedAt}
		case h.isOutOfService():
			h.lastOrder = lastOrder{}
		}
	}
	if !m.facts.Acts || !m.facts.View.Quorum || !slices.ContainsFunc(hosts, host.hasEndedDeparture) {
		return nil
	}
	if _, err := m.observe(ctx, fresh); err != nil {
		return err
	}
	old := m.facts.Coverage.Departures
	remaining := old.Nodes()
	for _, h := range m.facts.hosts() {
		if h.hasEndedDeparture() {
			remaining = slices.DeleteFunc(remaining, func(node string) bool { return node == h.name })
		}
	}
	next := cluster.DeparturesOf(remaining)
	if next == old {
		return nil
	}
	if err := m.State.EnsureQuorum(ctx); err != nil {
		return err
	}
	m.coverageStale.Store(true)
	err := m.Records.ReplaceNote(ctx, cluster.DeparturesNote, string(old), string(next))
	if errors.Is(err, store.ErrConflict) { // that change starts another poll
		return nil
	}
	return err
}
