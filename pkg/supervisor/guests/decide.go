package guests

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file decides whether a crashed guest is started.

const (
	// limitWindow is the period in which restarts are counted, and in which a crash or a second guest is recent.
	limitWindow = time.Hour
	// maxPerInstance and maxPerHost limit the restarts in limitWindow.
	maxPerInstance, maxPerHost = 3, 10
	// victimWindow is how long after a restart the crash of a neighbour is attributed to it. A guest claims its memory
	// as it boots and starts its services.
	victimWindow = timing.NormalBoot
)

// outcome is what becomes of a crashed guest.
type outcome int

const (
	// settled: the guest is none of our business, or no longer.
	settled outcome = iota
	// ready: the guest may be started.
	ready

	// The outcomes that may pass. They page after the grace period.

	noAnswer
	busy
	notNoticed
	startFailed
	moved
	guestElsewhere
	domainElsewhere
	hostSilent
	notReportedAsCrashed
	hostNotHealthy
	vetoed
	neighbourCrashed
	hostLimit
	requestFailed

	// The outcomes that page at once.

	victim
	wrongState
	operationFollowed
	tooOld
	wasPaused
	wasToStop
	watchdog
	hadSecondGuest
	mayHaveGuest
	crashLoop
	hostHasVictim
)

func (o outcome) isFinal() bool { return o >= victim }

// verdict is an outcome with the hosts or instances to which it is due, if any.
type verdict struct {
	outcome
	subjects []string
}

func because(o outcome, subjects ...string) verdict { return verdict{o, subjects} }

// decide returns what becomes of a crash on a host.
func (m *memory) decide(h *host, c *crash) verdict {
	if c.facts == nil {
		return because(noAnswer)
	}
	f := c.facts
	culprit := m.culpritOf(h, c)
	switch {
	case f.isOver(h):
		return because(settled)
	case f.server.TaskState != "":
		return because(busy)
	case m.runsAtHome(f.server):
		return because(settled)
	case f.awaitsStop():
		return because(notNoticed)
	case culprit != "":
		return because(victim, culprit)
	case !f.selected:
		return because(settled)
	}
	for _, check := range []func(*host, *crash) verdict{m.checkInstance, m.checkOtherGuests, m.checkHost} {
		if v := check(h, c); v.outcome != ready {
			return v
		}
	}
	switch {
	case c.requested:
		return because(requestFailed)
	case c.err != nil:
		return because(noAnswer)
	}
	return because(ready)
}

// isOver reports whether the instance is gone, its user has decided about it, or it is part of its host's recovery.
func (f facts) isOver(h *host) bool {
	switch {
	case f.isGone, slices.Contains([]string{"suspended", "shelved", "shelved_offloaded", "soft-delete"}, f.server.VMState):
		return true
	case f.awaitsStop(): // the evacuation of a stopped instance also makes it active for a moment
		return (h.Off || !h.is(f.server.Host)) && !history.StoppedLast(f.actions)
	case f.server.VMState != "stopped":
		return false
	}
	// Only a stop is a decision. A rebuild, a failed start and the confirmation of a resize also leave an instance stopped.
	n := slices.IndexFunc(f.actions, func(a nova.Action) bool { return history.SetsPower(a) && a.Name != "rebuild" })
	return n >= 0 && endsWithUsersStop(f.actions[n:])
}

// endsWithUsersStop reports whether the last request for a power state is a user's stop. The guest may have run all the
// same: the request can be lost with its host, and an evacuation then starts the instance.
func endsWithUsersStop(actions []nova.Action) bool {
	n := slices.IndexFunc(actions, history.SetsPower)
	return n >= 0 && actions[n].Name == "stop" && !actions[n].ByNova
}

// checkInstance requires that Nova has stopped the instance because of the crash, and that nothing has happened since.
func (m *memory) checkInstance(h *host, c *crash) verdict {
	f, since := c.facts, m.windowBegin()
	stoppedAt, isStopped := f.stopByNova()
	switch {
	case len(f.actions) > 0 && isRestart(f.actions, 0): // or the start has begun between the two queries
		return because(startFailed)
	case f.server.VMState != "stopped":
		return because(wrongState)
	case !h.is(f.server.Host):
		return because(moved, f.server.Host)
	case len(f.actions) > 0 && slices.Contains([]string{"start", "reboot"}, f.actions[0].Name): // its user's, likewise
		return because(startFailed)
	case !isStopped:
		return because(operationFollowed)
	case history.ReadPower(f.actions[1:], history.FencingTime{}).Wanted == history.Paused:
		return because(wasPaused)
	case endsWithUsersStop(f.actions[1:]):
		return because(wasToStop)
	case f.watchdogPowersOff:
		return because(watchdog)
	case len(restartsSince(f.actions, stoppedAt.Add(-limitWindow))) >= maxPerInstance:
		return because(crashLoop)
	case stoppedAt.Before(since):
		return because(tooOld)
	}
	return because(ready)
}

// checkOtherGuests requires that the instance has no other guest, and has not had one that may have a newer disk.
func (m *memory) checkOtherGuests(h *host, c *crash) verdict {
	withDomain := m.hostsWhere(func(other *host) bool { return other != h && other.domains[c.id].ID != "" })
	silent := m.hostsWhere(func(other *host) bool { return other != h && m.mayHideDomain(other, c.facts.actions) })
	switch others := m.guestReports().OtherGuests(c.id, h.name); {
	case others.Exist():
		return because(guestElsewhere, others.Hosts...)
	case len(withDomain) > 0: // one that is off may have the newer disk
		return because(domainElsewhere, displayNames(withDomain)...)
	case !m.secondGuestAt[c.id].IsZero():
		return because(hadSecondGuest)
	case c.facts.guestMayBeOn != "":
		return because(mayHaveGuest, c.facts.guestMayBeOn)
	case len(silent) > 0:
		return because(hostSilent, displayNames(silent)...)
	}
	return because(ready)
}

// mayHideDomain reports whether a host may have a domain of an instance that its last report did not have. A supervisor
// that has just started does not know what its predecessor has seen there.
func (m *memory) mayHideDomain(h *host, actions []nova.Action) bool {
	if h.answers || h.Off {
		return false
	}
	// A move creates its domain some time after its request.
	unseenSince := m.clock.Time(h.answeredAt).Add(-limitWindow)
	hasMovedUnseen := slices.ContainsFunc(actions, func(a nova.Action) bool {
		return history.IsMove(a) && history.Stamp(a.Started).After(unseenSince)
	})
	return hasMovedUnseen || m.now.Sub(m.began) < limitWindow
}

// checkHost requires a host that is fit for the start, and on which restarts have done no harm.
func (m *memory) checkHost(h *host, c *crash) verdict {
	var victims []string
	hasFreshCrash := false
	for _, other := range h.openCrashes() {
		if m.culpritOf(h, other) != "" {
			victims = append(victims, other.facts.server.QuotedName())
		}
		isUndated := other.facts == nil || other.facts.awaitsStop()
		hasFreshCrash = hasFreshCrash || isUndated && other.askedAt.Sub(other.changedAt) < grace/2
	}
	restarts := 0
	for _, log := range h.restarts {
		restarts += len(log.since(m.windowBegin()))
	}
	switch {
	case len(victims) > 0:
		return because(hostHasVictim, victims...)
	case !h.answers:
		return because(hostSilent, h.name)
	case !h.domains[c.id].HasCrashed():
		return because(notReportedAsCrashed)
	case !h.Vetoes.Allow(permit.RestartGuest):
		return because(vetoed)
	case !h.Healthy:
		return because(hostNotHealthy)
	case restarts >= maxPerHost:
		return because(hostLimit)
	case hasFreshCrash: // it may turn out to be a victim
		return because(neighbourCrashed)
	}
	return because(ready)
}

// culpritOf returns the quoted name of another instance whose recent restart a crash has followed, or "". On a host
// that is short of memory, each restart has the kernel kill a neighbour.
func (m *memory) culpritOf(h *host, c *crash) (name string) {
	if c.facts == nil || c.facts.isOver(h) {
		return ""
	}
	stoppedAt, isStopped := c.facts.stopByNova()
	crashedAt := stoppedAt.Add(-timing.StopDelay)
	precedesCrash := func(at history.Time) bool { return !at.After(crashedAt) && crashedAt.Sub(at) <= victimWindow }
	for id, log := range h.restarts {
		if isStopped && id != c.id && slices.ContainsFunc(log.since(m.windowBegin()), precedesCrash) {
			name = max(name, log.server.QuotedName()) // any of several, but the same in each round
		}
	}
	return name
}

// windowBegin returns the beginning of limitWindow, on Nova's clock.
func (m *memory) windowBegin() history.Time { return m.clock.Time(m.now).Add(-limitWindow) }

func (l restartLog) since(t history.Time) []history.Time {
	return lists.Filter(l.times, func(at history.Time) bool { return at.After(t) })
}

// pages reports whether a verdict needs an operator now. A guest that no rule selects does only as a victim.
func (m *memory) pages(c *crash, v verdict) bool {
	isSelected := c.facts == nil || c.facts.selected
	isOverdue := m.now.Sub(c.changedAt) >= grace
	return v.outcome == victim || v.outcome != settled && isSelected && (v.isFinal() || isOverdue)
}

func displayNames(hosts []*host) (names []string) {
	for _, h := range hosts {
		names = append(names, h.displayName())
	}
	return names
}
