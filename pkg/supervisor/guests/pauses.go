package guests

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file finds the guests that are paused without Nova's knowledge. KVM pauses a guest after an internal error,
// and so may a watchdog. Nova ignores that (nova/compute/manager.py, _sync_instance_power_state).

// pause is a guest that is paused for another reason than an I/O error.
type pause struct {
	host   *host
	domain instancemonitor.Domain
	// server is Nova's last answer, and askedAt the last round with a query.
	server  nova.Server
	askedAt time.Time
	// activeSince is since when Nova has had the instance active on this host, without a task; zero if it has not.
	activeSince time.Time
}

// notePauses updates the host's pauses from its domains.
func (h *host) notePauses() {
	maps.DeleteFunc(h.pauses, func(id string, p *pause) bool { return h.domains[id] != p.domain })
	for id, d := range h.domains {
		if d.State == instancemonitor.Paused && !d.HasIOError() && h.pauses[id] == nil {
			h.pauses[id] = &pause{host: h, domain: d}
		}
	}
}

// pausesWhere returns the pauses that satisfy a condition, ordered by host and ID.
func (m *memory) pausesWhere(satisfies func(*pause) bool) (pauses []*pause) {
	for _, h := range m.hosts {
		for _, id := range slices.Sorted(maps.Keys(h.pauses)) {
			if satisfies(h.pauses[id]) {
				pauses = append(pauses, h.pauses[id])
			}
		}
	}
	return pauses
}

// needsServer reports whether to ask Nova about a pause in this round. A user's pause may last for months.
func (m *memory) needsServer(p *pause) bool {
	isByUser := p.server.VMState == "paused" && p.server.TaskState == ""
	isExplained := isByUser || m.placed[p.domain.ID] == unknownToNova
	return !isExplained && p.host.answers && m.now.Sub(p.askedAt) >= recheckInterval
}

// noteServer takes the result of fetching the instance. After a failure, the last answer still counts.
func (p *pause) noteServer(server nova.Server, err error, now time.Time) {
	p.askedAt = now
	hasFailed := err != nil && !errors.Is(err, nova.ErrNotFound)
	if hasFailed || server.Partial {
		return
	}
	p.server, p.activeSince = server, cmp.Or(p.activeSince, now)
	if server.VMState != "active" || server.TaskState != "" || !p.host.is(server.Host) {
		p.activeSince = time.Time{}
	}
}

// isNamed reports whether the reports have contradicted Nova for the grace period. Silence does not add to that time.
func (p *pause) isNamed() bool {
	return !p.activeSince.IsZero() && p.host.answeredAt.Sub(p.activeSince) >= grace
}
