package losthosts

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file recognizes the hosts that Pacemaker has fenced at a cold start. It fences every node that it cannot reach
// within a minute of its start, and compute hosts often boot more slowly than controllers.

const (
	// coldStartTime is how long after the cluster's start a fencing, and the start of a supervisor, belong to it. Each is
	// dated by another controller's clock, which may not be synchronized yet.
	coldStartTime = 15*time.Minute + record.MaxClockSkew
	// firstActionTime is how long the cluster may run before its first resource action. It may fence nodes meanwhile.
	firstActionTime = 2 * time.Minute
)

// provesConnection reports whether the facts show a connection to the host that precedes its record, unless it is in
// service. A remote node that is online proves nothing, and Nova has a host up for a minute after a power cut. An
// inspection needs a new heartbeat.
func (h host) provesConnection() bool {
	if !h.cover.Connection.DroppedAt.IsZero() { // it may have lasted for less than a poll interval
		return true
	}
	began := h.cover.Connection.Began
	if h.record != nil {
		return !began.IsZero() && (began.Before(h.record.Since) || h.record.AwaitsGuests())
	}
	return !began.IsZero() || h.node.Live() && (!h.node.Remote || h.isUp() && h.guests.complete)
}

// provesSpared reports whether the cluster runs, and has not fenced a parked host at its start. Any later fencing is
// nova-evac's or an operator's.
func (h host) provesSpared() bool {
	c := h.cover.Connection
	return c.IsParked() && h.quorum && h.record == nil && !h.node.Unclean && !c.Banned && !c.Fenced && len(h.fencings) == 0
}

// ColdStart tells which fencings belong to the cluster's start. The zero value knows of none.
type ColdStart struct {
	started time.Time
	// awaited are the nodes that the cluster has not reached since, and that were not off before the rest of the site.
	awaited map[string]bool
}

// followsClusterStart reports whether these are the facts of a supervisor that began soon after the cluster did.
func (f Facts) followsClusterStart() bool {
	return f.Acts && !f.Coverage.Started.IsZero() && f.Began.Sub(f.Coverage.Started) <= coldStartTime
}

// coldStartOf returns what the facts show. Pacemaker erases its traces of a connection, so only supervisors that have
// run since the cluster's start can tell.
func coldStartOf(f Facts, hosts []host) ColdStart {
	if !f.followsClusterStart() {
		return ColdStart{}
	}
	c := ColdStart{started: f.Coverage.Started, awaited: map[string]bool{}}
	for _, h := range hosts {
		c.awaited[h.name] = !h.wasConnected && !h.away
	}
	return c
}

// HasFenced reports whether the cluster has fenced r's host soon after its own start, without ever having been connected
// to it.
func (c ColdStart) HasFenced(r record.Record) bool {
	fenced := r.FirstFenced().Sub(c.started)
	if r.Served { // its earlier record was only kept for an instance that does not run
		fenced = r.Since.Sub(c.started)
	}
	return c.awaited[r.NodeName()] && fenced >= -firstActionTime && fenced <= coldStartTime
}
