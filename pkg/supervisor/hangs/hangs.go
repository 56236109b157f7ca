// Package hangs finds the guests that hang, among the instances that hang_rules selects. It changes nothing.
//
//	every round of package guests:  the monitors' reports -> Watcher.Observe -> Findings
//	every ten seconds:              Watcher.choose -> Nova       which of the running guests do the rules select?
//	                                Watcher.ask    -> Monitors   sample those once more
//
// The monitors keep the samples and judge them. The two loops are apart, so that a slow Nova causes no gap in the
// samples. Only watcher.go does I/O.
package hangs

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

const (
	// choiceLifetime is how long the rules' result for an instance counts. Its metadata, tags or name may change.
	choiceLifetime = 10 * time.Minute
	// urgentLifetime replaces that while the guest hangs, or Nova has its instance on another host. It is also the pause
	// after a query that has failed.
	urgentLifetime = time.Minute
)

// Report is what is known of one host.
type Report struct {
	Service nova.Service
	// Domains are by ID. They are the last known ones if the host is silent. Nobody may modify the map.
	Domains map[string]instancemonitor.Domain
	// Pulses is nil unless the host has just answered, with a monitor that takes PulseRequests.
	Pulses map[string]instancemonitor.Pulse
}

// Hang is a selected guest that hangs.
type Hang struct {
	// Server is its instance, which Nova has on the guest's host.
	Server nova.Server
	// Since is when this supervisor has learned of it.
	Since time.Time
	// Progress is the guest's last instancemonitor.Pulse.Progress. It is the same on all controllers.
	Progress string
	// IsNew is true in the first Findings that have it.
	IsNew bool
}

// Findings are those of one host.
type Findings struct {
	// Hangs are ordered by ID.
	Hangs []Hang
	// Blocked are the IDs of the selected guests whose QEMU does not answer, in order. There have been some since
	// BlockedSince.
	Blocked      []string
	BlockedSince time.Time
}

// host is what a Watcher remembers of one host.
type host struct {
	Report
	// guests has an entry for each running domain.
	guests       map[string]guest
	blockedSince time.Time
}

// guest is a domain that runs.
type guest struct {
	choice
	// failedAt is when a query for its choice has last failed.
	failedAt time.Time
	// hang is zero unless the guest hangs.
	hang Hang
	// isBlocked is true if its QEMU did not answer at its last pulse.
	isBlocked bool
}

// choice is the rules' result for a guest.
type choice struct {
	// madeAt is zero until Nova has answered.
	madeAt     time.Time
	isSelected bool
	// isElsewhere is true if Nova has the instance on another host, as at the end of a migration.
	isElsewhere bool
	// server is set only if isSelected.
	server nova.Server
}

// observe takes a host's report, and returns its findings.
func (h *host) observe(r Report, now time.Time) (f Findings) {
	before := h.guests
	h.Report, h.guests = r, map[string]guest{}
	for _, id := range slices.Sorted(maps.Keys(r.Domains)) {
		if !r.Domains[id].Runs() {
			continue
		}
		g := before[id]
		g.hang = g.hangAfter(r.Pulses[id], now)
		if pulse, hasPulse := r.Pulses[id]; hasPulse { // a monitor that has just restarted has none
			g.isBlocked = pulse.IsBlocked
		}
		h.guests[id] = g
		if g.hangs() {
			f.Hangs = append(f.Hangs, g.hang)
		}
		if g.isSelected && g.isBlocked {
			f.Blocked = append(f.Blocked, id)
		}
	}
	if len(f.Blocked) > 0 {
		f.BlockedSince = cmp.Or(h.blockedSince, now)
	}
	h.blockedSince = f.BlockedSince
	return f
}

func (g guest) hangs() bool { return !g.hang.Since.IsZero() }

// hangAfter returns the guest's hang after a pulse, which is zero if there was none. A hang ends only with progress: a
// monitor that is silent, or has restarted and forgotten the guest's answers, does not show that it works again.
func (g guest) hangAfter(p instancemonitor.Pulse, now time.Time) Hang {
	hasProgressed := p.Progress != "" && p.Progress != g.hang.Progress
	switch {
	case !g.isSelected:
		return Hang{}
	case g.hangs() && !hasProgressed:
		return Hang{Server: g.server, Since: g.hang.Since, Progress: g.hang.Progress}
	case p.IsHung:
		return Hang{Server: g.server, Since: now, Progress: p.Progress, IsNew: true}
	}
	return Hang{}
}

// needsChoice reports whether to ask Nova about the guest.
func (g guest) needsChoice(now time.Time) bool {
	lifetime := choiceLifetime
	if g.hangs() || g.isElsewhere {
		lifetime = urgentLifetime
	}
	return now.Sub(g.madeAt) >= lifetime && now.Sub(g.failedAt) >= urgentLifetime
}

// guestsWhere returns the IDs of the guests that satisfy a condition, in order. A monitor that cannot sample has none.
func (h *host) guestsWhere(satisfies func(guest) bool) []string {
	if h.Pulses == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.guests)), func(id string) bool { return !satisfies(h.guests[id]) })
}
