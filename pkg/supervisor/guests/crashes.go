package guests

import (
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file keeps track of the crashed guests. decide.go says what becomes of each.

// crash is a guest that libvirt has reported as crashed. It is kept until the guest runs again or is no longer our
// business, because libvirt forgets its reason at a failed start and at its own restart.
type crash struct {
	inquiry
	id string
	// facts is nil until Nova has answered.
	facts *facts
	// run identifies the run of the guest that has ended, equally on all controllers.
	run string
	// preexisting is true if the host's first report had the crash.
	preexisting bool
	// requested is true once this supervisor may have asked Nova for the start. requestErr is Nova's response.
	requested  bool
	requestErr error
	// ranOutOfTime is true if the last round that asked about the crash ended before Nova had answered everything.
	ranOutOfTime bool
	// settled is true if nothing more is to be asked, done or said.
	settled bool
}

// facts is what Nova says about an instance whose guest has crashed. server is read before actions, so a state that it
// shows has its action.
type facts struct {
	server nova.Server
	// actions are newest first, without locks.
	actions []nova.Action
	// isGone is true if Nova has no such instance.
	isGone bool
	// selected is the result of restart_rules.
	selected bool

	// The remaining facts are gathered only for an instance that is selected and stopped.

	// watchdogPowersOff is true if the flavor or the image has the watchdog action poweroff.
	watchdogPowersOff bool
	// guestMayBeOn is a host on which a failed evacuation or live migration may have left a guest, or empty.
	guestMayBeOn string
}

// noteCrashes updates a host's crashes from its domains. isFirst is true for its first report.
func (m *memory) noteCrashes(h *host, isFirst bool) {
	maps.DeleteFunc(h.crashes, func(id string, c *crash) bool {
		return h.isActive(id) || c.settled && !h.domains[id].HasCrashed()
	})
	for id, d := range h.domains {
		if d.HasCrashed() && h.crashes[id] == nil && h.name != "" {
			h.crashes[id] = &crash{changedAt: m.now, id: id, preexisting: isFirst}
		}
	}
	if len(h.crashes) == 0 {
		h.restarts = nil
	}
}

// openCrashes returns the crashes that are not settled, in the order of their IDs.
func (h *host) openCrashes() (open []*crash) {
	for _, id := range slices.Sorted(maps.Keys(h.crashes)) {
		if c := h.crashes[id]; !c.settled {
			open = append(open, c)
		}
	}
	return open
}

// needsFacts reports whether to ask Nova about a crash in this round. A guest that only awaits its turn is always due.
func (m *memory) needsFacts(h *host, c *crash) bool {
	return c.isDue(m.now) || c.ranOutOfTime || m.decide(h, c).outcome == ready
}

// hostsWithCrashes returns the hosts that have a crash, beginning with those that have waited longest for a full round.
func (m *memory) hostsWithCrashes() []*host {
	hosts := m.hostsWhere(func(h *host) bool { return len(h.crashes) > 0 })
	slices.SortStableFunc(hosts, func(a, b *host) int { return a.fullRoundAt.Compare(b.fullRoundAt) })
	return hosts
}

// noteFacts takes Nova's answers about a crash on a host. It reports whether they show a crash that is news. A guest
// may start and crash again between two rounds.
func (c *crash) noteFacts(f facts, h *host, now time.Time) (isNews bool) {
	isFirst, run := c.facts == nil, lastRun(f.actions)
	c.facts = &f
	_, isStopped := f.stopByNova()
	switch {
	case isFirst && (f.isGone || !h.is(f.server.Host)):
		c.settled = true
		return false
	case isFirst:
	case isStopped && run != c.run:
		c.changedAt, c.preexisting, c.requested, c.requestErr = now, false, false, nil
	default:
		return false
	}
	c.run = run
	return true
}

// lastRun returns the value of crash.run: the newest action other than a stop.
func lastRun(actions []nova.Action) string {
	for _, a := range actions {
		if a.Name != "stop" {
			return a.Request + " " + a.Started.UTC().String()
		}
	}
	return ""
}

func withoutLocks(actions []nova.Action) []nova.Action {
	return lists.Without(actions, nova.Action.IsLock)
}

func isStopByNova(a nova.Action) bool { return a.Name == "stop" && a.ByNova }

// stopByNova returns when Nova stopped the instance, if that is its newest action.
func (f facts) stopByNova() (at history.Time, found bool) {
	if len(f.actions) == 0 || !isStopByNova(f.actions[0]) {
		return history.Time{}, false
	}
	return history.Stamp(f.actions[0].Started), true
}

// awaitsStop reports whether Nova has yet to notice the crash. In other states it never does.
func (f facts) awaitsStop() bool { return f.server.VMState == "active" || f.server.VMState == "paused" }

// isRestart reports whether the action at index n is one of our restarts: our start, directly after Nova's stop.
func isRestart(actions []nova.Action, n int) bool {
	return actions[n].Name == "start" && actions[n].ByUs && n+1 < len(actions) && isStopByNova(actions[n+1])
}

// restartsSince returns the times of our restarts of an instance.
func restartsSince(actions []nova.Action, since history.Time) (times []history.Time) {
	for n, a := range actions {
		if at := history.Stamp(a.Started); isRestart(actions, n) && at.After(since) {
			times = append(times, at)
		}
	}
	return times
}

// restartLog has our restarts of one instance, as of a state of that instance.
type restartLog struct {
	server nova.Server
	times  []history.Time
}
