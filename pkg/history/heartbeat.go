package history

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

const (
	// HeartbeatTimeout is how long a sign of life counts if the interval of the heartbeats
	// is not known. Nova's report_interval is 10 seconds by default.
	HeartbeatTimeout = time.Minute
	// longestInterval is the longest report_interval that a Watch understands. Big clouds have a minute.
	longestInterval = 5 * time.Minute
	// aliveSpan is the least time from the first to the last of the heartbeats that prove a nova-compute alive.
	aliveSpan = 15 * time.Second
)

// Liveness is what the heartbeats of a nova-compute say. While a host is forced down, Nova shows its
// nova-compute as down, even if it runs. But each heartbeat moves the updated_at of its service.
type Liveness int

const (
	// Silent: no sign of life.
	Silent Liveness = iota
	// RecentlyUp: Nova had heard from it shortly before the first look, and has
	// not since. It may have died, or its next heartbeat is still to come.
	RecentlyUp
	// StampChanged: updated_at has moved within the last minute. That was
	// a heartbeat, or a request that changed nothing one can see.
	StampChanged
	// Alive: its heartbeats go on.
	Alive
)

// Heartbeats has what was seen of the heartbeats of nova-computes, by host.
type Heartbeats map[string]heartbeatState

// heartbeatState is what was seen of a nova-compute's heartbeats since a fencing of its host.
type heartbeatState struct {
	fencing         time.Time
	first, lastSeen time.Time
	last            nova.Service
	changes         int
	interval        time.Duration // between the last two
}

// Observe takes in how Nova shows a service now, and returns what its heartbeats say. With a look every few
// seconds, half a minute shows whether the nova-compute is alive. A request that changes a service moves its
// updated_at, too. So a single move proves nothing, and a move together with a visible change does not count.
func (w Heartbeats) Observe(service nova.Service, fencing, now time.Time) Liveness {
	b, known := w[service.Host]
	if !known || !b.fencing.Equal(fencing) || now.Sub(b.lastSeen) > 2*longestInterval {
		b = heartbeatState{fencing: fencing, first: service.Updated, last: service, lastSeen: now}
	}
	switch {
	case service.Updated.Equal(b.last.Updated):
	case changedByRequest(service, b.last):
		b.last = service
	default:
		b.interval = service.Updated.Sub(b.last.Updated)
		b.last, b.lastSeen = service, now
		if b.changes++; b.changes == 1 {
			b.first = service.Updated // the stamp before this one may be as old as the fencing
		}
	}
	w[service.Host] = b
	silent := now.Sub(b.lastSeen)
	switch {
	case b.changes > 2 && b.last.Updated.Sub(b.first) >= aliveSpan && silent <= max(HeartbeatTimeout, 2*min(b.interval, longestInterval)):
		return Alive
	case b.changes > 0 && silent <= HeartbeatTimeout:
		return StampChanged
	}
	return Silent
}

// changedByRequest reports whether a request has changed a service between two looks.
func changedByRequest(a, b nova.Service) bool {
	return a.ForcedDown != b.ForcedDown || a.Enabled != b.Enabled || a.DisabledReason != b.DisabledReason
}
