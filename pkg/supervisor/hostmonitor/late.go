package hostmonitor

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file follows the remote nodes that the cluster has not reached since its own start. The fence agent spares them,
// because they may be booting, checking their disks, or running behind a failed switch.

// lateness is what a Monitor has observed of a node's arrival.
type lateness struct {
	// reached is true once the cluster is known to have been connected to the node.
	reached bool
	// lateSince is when it was first known not to have been. It is zero again once the host is healthy or recorded.
	lateSince time.Time
}

// noteLateHosts finds those nodes as cluster.Witness does. If the lists cannot be read, the next poll tries again.
func (m *Monitor) noteLateHosts(ctx context.Context, hosts []host) {
	for _, h := range hosts {
		// The record of a host in service may be older than the cluster's start, and so proves no connection.
		isSettled := h.isProvenHealthy() && h.hasAllGuests() || h.isOutOfService()
		h.reached = h.reached || isSettled || h.cover.Connection.WasEstablished()
		if isSettled || h.reached && h.record != nil {
			h.lateSince = time.Time{}
		}
	}
	unknown := lists.Without(hosts, func(h host) bool {
		return !h.cover.SparesSilent || h.cover.Member || h.reached || !h.lateSince.IsZero()
	})
	if len(unknown) == 0 {
		return
	}
	all, err := m.Published(ctx, cluster.ReachedNodes)
	if err != nil {
		return
	}
	for _, h := range unknown {
		if h.reached = cluster.IsListed(all, h.name); !h.reached {
			h.lateSince = cmp.Or(h.firstFencedAt(), h.now) // a restart of the supervisor does not renew the time
		}
	}
}

// isLate reports whether the cluster still waits for its first connection to a host.
func (h host) isLate() bool { return !h.lateSince.IsZero() && !h.reached && h.isExpected() }

// isExpected is false for a host that has left, unless the cluster's start has wanted to fence it all the same.
func (h host) isExpected() bool { return !h.mayHaveLeft() || h.isSpared() }

// isInFirstBoot reports whether a host that was late may still be in a normal boot.
func (h host) isInFirstBoot() bool { return h.isExpected() && h.now.Sub(h.lateSince) < rebootGrace }

func (h host) isLateAndUnheard() bool { return h.isLate() && !h.isUp() }

func (h host) isLateDespiteRecord() bool { return h.isLateAndUnheard() && h.isDownAgainDespiteRecord() }

func (h host) judgeLate() condition {
	switch {
	case h.isInFirstBoot():
		return booting
	case h.count.provesNoneDown():
		return emptyAndDown
	}
	return neverReached
}

// areBooting reports late hosts during a normal boot.
func (s subject) areBooting() record.Message {
	return record.Message{
		Reason:  record.ReasonUnprotected,
		Problem: fmt.Sprintf("Not reached since the cluster's start, and probably booting: %s.", s),
		Next:    "It keeps its instances, and its guests are started after the boot.",
		Action:  fmt.Sprintf("If that takes more than %d minutes, check its console.", int(timing.NormalBoot.Minutes())),
	}
}

// wereNeverReached reports them after that.
func (s subject) wereNeverReached() record.Message {
	m := record.Message{
		Reason:  record.ReasonNotRecorded,
		Problem: fmt.Sprintf("Not reached since the cluster's start: %s.", s),
		Next:    "It may still be booting, so it keeps its power.",
		Action: record.Steps("Check its console and its network.",
			"To cut its power and evacuate it: nova-evac host --fence "+s.arguments()),
	}
	if s[0].absenceTimeout > 0 {
		m.Next = "It may still be booting, so it keeps its power until absence_timeout."
	}
	if withoutBMC := s.withPower(cluster.PowerSilent); len(withoutBMC) > 0 {
		m.Next, m.Action = noCutWithoutDevices, withoutBMC.howToDeclareOff()
	}
	return m
}
