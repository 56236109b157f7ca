package hostmonitor

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// lastBeat tells a host's heartbeats from the requests that change its service, such as those of 'nova-evac maintenance'.
// Both advance the service's updated_at. A stamp whose cause it has not seen counts as a heartbeat.
type lastBeat struct {
	// service is from the poll at seenAt, and beat is its last stamp that may be a heartbeat's.
	service nova.Service
	seenAt  time.Time
	beat    time.Time
}

// noteBeat observes the host's service.
func (h host) noteBeat() {
	if h.novaKnows() {
		h.lastBeat = h.lastBeat.after(h.nova.Service, h.now)
	}
}

func (b lastBeat) after(service nova.Service, now time.Time) lastBeat {
	isWatched := b.service.ID == service.ID && now.Sub(b.seenAt) < history.HeartbeatTimeout
	// Nova would have it up after a heartbeat since the last poll: it judges that by last_seen_up, which no request sets.
	isSilent := !service.Up && !service.ForcedDown
	isRequest := isWatched && (isSilent || history.ChangedByRequest(service, b.service))
	if !isRequest && !service.Updated.Equal(b.service.Updated) {
		b.beat = service.Updated
	}
	b.service, b.seenAt = service, now
	return b
}

// beatStamp returns the latest time at which Nova may have received a heartbeat from the host.
func (h host) beatStamp() history.Time {
	if seen := h.lastBeat; seen.service.Updated.Equal(h.nova.Service.Updated) {
		return history.Stamp(seen.beat)
	}
	return history.Stamp(h.nova.Service.Updated)
}
