package evacuate

import (
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// liveness follows the heartbeats of the host's nova-compute. Only current may be called concurrently.
type liveness struct {
	heartbeats history.Heartbeats
	latest     atomic.Int32
	// heardUntil is until when the host's next heartbeat may still come. It is zero before the first poll.
	heardUntil time.Time
	// lateUntil is until when a request of ours may advance the service's updated_at, like a heartbeat.
	lateUntil time.Time
	// powerUnknownUntil is until when it is unclear whether the host has run since its fencing.
	powerUnknownUntil time.Time
}

func newLiveness() *liveness { return &liveness{heartbeats: history.Heartbeats{}} }

func (l *liveness) current() history.Liveness { return history.Liveness(l.latest.Load()) }

// observe takes the host's service from a poll. since is its fencing. mayHaveRun is true if the service has had an update
// that may have been a heartbeat.
func (l *liveness) observe(service nova.Service, since time.Time, mayHaveRun bool, now time.Time) {
	isLate := now.Before(l.lateUntil)
	if !isLate && !l.lateUntil.IsZero() {
		l.heartbeats, l.lateUntil = history.Heartbeats{}, time.Time{} // earlier changes may have been our own requests
	}
	seen := l.heartbeats.Observe(service, since, now)
	if isLate {
		seen = min(seen, history.StampChanged)
	}
	if l.heardUntil.IsZero() {
		l.heardUntil = now
		if service.Up {
			l.heardUntil = now.Add(history.HeartbeatTimeout)
		}
	}
	if mayHaveRun {
		l.powerUnknownUntil = now.Add(history.HeartbeatTimeout)
	}
	if now.Before(l.heardUntil) {
		seen = max(seen, history.RecentlyUp)
	}
	if now.Before(l.powerUnknownUntil) {
		seen = max(seen, history.StampChanged)
	}
	l.latest.Store(int32(seen))
}
