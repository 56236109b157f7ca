package history

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	// HeartbeatTimeout is how long a heartbeat counts as recent if the heartbeat interval is unknown.
	HeartbeatTimeout = timing.ServiceDownTime
	// longestInterval is the longest report_interval that Heartbeats supports. Large clouds use a minute.
	longestInterval = 5 * time.Minute
	// aliveSpan is the minimum time that heartbeats must span to prove a nova-compute alive.
	aliveSpan = 15 * time.Second
)

// Liveness is the state of a nova-compute as inferred from its heartbeats. While a host is forced down, Nova shows its
// nova-compute as down even if it runs, but each heartbeat still advances the service's updated_at.
type Liveness int

const (
	// Silent: no heartbeat was observed recently.
	Silent Liveness = iota
	// RecentlyUp: Nova received a heartbeat shortly before the first poll, and none since. The service may have died,
	// or its next heartbeat is not due yet.
	RecentlyUp
	// StampChanged: updated_at changed within the last minute, by a heartbeat or by a request with no visible effect.
	StampChanged
	// Alive: heartbeats keep arriving.
	Alive
)

// Heartbeats tracks the heartbeats of nova-compute services, by host.
type Heartbeats map[string]heartbeatState

// heartbeatState holds the observations of one nova-compute since a fencing of its host.
type heartbeatState struct {
	fencing         time.Time
	first, lastSeen time.Time
	last            nova.Service
	changes         int
	interval        time.Duration // between the last two heartbeats
}

// Observe records the current state of a service and returns its liveness. With a poll every few seconds, half a minute
// shows whether the nova-compute is alive. An API request that changes a service also advances updated_at, so a single
// change proves nothing, and one that comes with another visible change is ignored.
func (h Heartbeats) Observe(service nova.Service, fencing, now time.Time) Liveness {
	state, known := h[service.Host]
	if !known || !state.fencing.Equal(fencing) || now.Sub(state.lastSeen) > 2*longestInterval {
		state = heartbeatState{fencing: fencing, first: service.Updated, last: service, lastSeen: now}
	}
	switch {
	case service.Updated.Equal(state.last.Updated):
	case ChangedByRequest(service, state.last):
		state.last = service
	default:
		state.interval = service.Updated.Sub(state.last.Updated)
		state.last, state.lastSeen = service, now
		state.changes++
		if state.changes == 1 {
			state.first = service.Updated // the stamp before this one may be as old as the fencing
		}
	}
	h[service.Host] = state
	idle := now.Sub(state.lastSeen)
	switch {
	case state.changes > 2 && state.last.Updated.Sub(state.first) >= aliveSpan &&
		idle <= max(HeartbeatTimeout, 2*min(state.interval, longestInterval)):
		return Alive
	case state.changes > 0 && idle <= HeartbeatTimeout:
		return StampChanged
	}
	return Silent
}

// RecentlyHeard reports whether a nova-compute may still be running: the last heartbeat of none of all the services is
// more than timing.DownDetection newer than its own. Heartbeats advance updated_at even while a service is forced down.
func RecentlyHeard(service nova.Service, all []nova.Service) bool {
	return !slices.ContainsFunc(all, func(other nova.Service) bool {
		return other.Updated.Sub(service.Updated) > timing.DownDetection
	})
}

// ChangedByRequest reports whether an API request changed a service between two polls.
func ChangedByRequest(a, b nova.Service) bool {
	return a.ForcedDown != b.ForcedDown || a.Enabled != b.Enabled || a.DisabledReason != b.DisabledReason
}
