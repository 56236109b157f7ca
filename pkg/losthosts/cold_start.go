package losthosts

import "time"

// This file recognizes the hosts that Pacemaker has fenced at a cold start. It fences every node that it cannot reach
// within a minute of its start, and compute hosts often boot more slowly than controllers.

const (
	// coldStartTime is how long after the cluster's start a fencing, and the start of a supervisor, belong to it.
	coldStartTime = 15 * time.Minute
	// firstActionTime is how long the cluster may run before its first resource action. It may fence nodes meanwhile.
	firstActionTime = 2 * time.Minute
)

// provesConnection reports whether the facts show a connection to the host that precedes its record, if it has one. A
// remote node that is online proves nothing, and Nova has a host up for a minute after a power cut. An inspection needs a
// new heartbeat.
func (h host) provesConnection() bool {
	began := h.cover.Connection.Began
	if h.record != nil {
		return !began.IsZero() && began.Before(h.record.Since)
	}
	return !began.IsZero() || h.node.Live() && (!h.node.Remote || h.isUp() && h.guests.complete)
}

// wasFencedAtColdStart reports whether the cluster has fenced the host soon after its own start, without ever having been
// connected to it. Pacemaker erases its traces of a connection, so only a supervisor that has run since then can tell.
func (h host) wasFencedAtColdStart(f Facts) bool {
	started := f.Coverage.Started
	if !h.acts || h.record == nil || h.wasConnected || started.IsZero() {
		return false
	}
	fenced := h.record.FirstFenced().Sub(started)
	return fenced >= -firstActionTime && fenced <= coldStartTime && f.Began.Sub(started) <= coldStartTime
}
