package event

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// heartbeats has the last sign of life of each compute host, by its name in Nova. Nova loses that time when the host is
// forced down, and Pacemaker loses its own within minutes. A report needs one of them.
type heartbeats map[string]heartbeat

type heartbeat struct {
	// service is as last listed. at is its last stamp that was a heartbeat, or zero.
	service nova.Service
	at      time.Time
}

// OnServices notes the heartbeats in a list of Nova's compute services.
func (o *Observer) OnServices(services []nova.Service) {
	o.mu.Lock()
	defer o.mu.Unlock()
	current := make(heartbeats, len(services))
	for _, s := range services {
		current[s.Host] = o.heartbeats[s.Host].after(s)
	}
	o.heartbeats = current
}

// after returns h after another listing of its service. A request that changes a service renews its stamp, too.
func (h heartbeat) after(s nova.Service) heartbeat {
	if s.Partial {
		return h
	}
	isHeartbeat := s.Enabled // at first sight, a disabled host may have died before it was disabled
	if h.service.Host != "" {
		isHeartbeat = !s.Updated.Equal(h.service.Updated) && !history.ChangedByRequest(h.service, s)
	}
	if isHeartbeat && !s.ForcedDown {
		h.at = s.Updated.UTC()
	}
	h.service = s
	return h
}

// lastOf returns the last heartbeat of a record's host. It is zero if none was seen, or the name is ambiguous.
func (all heartbeats) lastOf(host string) time.Time {
	if h, isExact := all[host]; isExact {
		return h.at
	}
	var matches []time.Time
	for name, h := range all {
		if hostname.Matches(name, host) {
			matches = append(matches, h.at)
		}
	}
	if len(matches) != 1 {
		return time.Time{}
	}
	return matches[0]
}
