// Package guests watches the guests of the compute hosts through their instance monitors. It names second guests, guests
// that are paused or hang, and monitors or libvirt daemons that do not answer. It starts the crashed guests that
// restart_rules selects.
//
// A host's report counts only against starting something, or for the instances that Nova has on that host. It never
// replaces a fencing, and nothing is destroyed because of it. Every supervisor watches, and only the first one acts.
// Nothing is stored: the limits count the starts in Nova's log of actions.
//
// Only watcher.go and queries.go do I/O.
package guests

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hangs"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

const (
	// grace is how long a trouble that may end by itself lasts before it is named. libvirtd restarts in less time.
	grace = 2 * time.Minute
	// recheckInterval is how often Nova is asked about a case that has not changed for grace.
	recheckInterval = time.Minute
)

// memory is what a Watcher has learned. The methods that judge it have no side effects.
type memory struct {
	// began is the time of the first round, and now that of the current one. clock converts them to Nova's time.
	began, now time.Time
	clock      history.Clock
	// hosts are ordered by node.
	hosts []*host
	// placed has Nova's host of each instance whose domains have not changed since Nova was asked, or unknownToNova.
	placed map[string]string
	// suspects are the instances with an active domain that Nova has not accounted for.
	suspects map[string]*suspect
	// arrivedAt is when each domain appeared on its host, if that was during an evacuation and within rebuildTime.
	arrivedAt map[string]time.Time
	// secondGuestAt is when each instance last had a second guest, within limitWindow. A leftover guest is the only one.
	secondGuestAt map[string]time.Time
	// hasMonitors is true once any host is known to have an instance monitor, or to be meant to.
	hasMonitors bool
	// betterSupervisor is the last result of Options.BetterSupervisor.
	betterSupervisor string
	// areHangsSettled is the last result of hangs.Watcher.IsSettled.
	areHangsSettled bool
}

// unknownToNova stands for the host of a domain that is no instance. No host can have this name.
const unknownToNova = "?"

func newMemory() memory {
	return memory{placed: map[string]string{}, suspects: map[string]*suspect{}, arrivedAt: map[string]time.Time{},
		secondGuestAt: map[string]time.Time{}}
}

// host is one compute host.
type host struct {
	hostmonitor.HostState
	// name is the host's name in Nova, also while Nova is unavailable. It is empty if Nova has never listed the host.
	name string
	// domains are those of the last complete report, which is from answeredAt. They are kept while the host is silent,
	// because silence proves nothing. The map is never modified. answers is true if the report is from this round.
	domains    map[string]instancemonitor.Domain
	answers    bool
	answeredAt time.Time
	// heardAt is the last round in which the machine responded in any way.
	heardAt time.Time
	// machine is from this round's report, also one without domains. It is nil if there was none.
	machine *instancemonitor.Machine
	// marks is what its monitor has said about its storage, and marksAt the last round with a report.
	marks   disks.Report
	marksAt time.Time
	// trouble is why a connected host has given no complete report since troubleSince.
	trouble      trouble
	troubleSince time.Time
	// ioErrorSince is since when a guest has been paused for an I/O error; zero if none is.
	ioErrorSince time.Time
	// pauses and crashes are by instance.
	pauses  map[string]*pause
	crashes map[string]*crash
	// pulses are from this round's report, and hangs is what package hangs has found.
	pulses map[string]instancemonitor.Pulse
	hangs  hangs.Findings
	// fullRoundAt is the last round in which the host's crashes did not have to wait for those of other hosts.
	fullRoundAt time.Time
	// restarts has our recent restarts on the host, by instance. It is read from Nova only when a guest has crashed.
	restarts map[string]restartLog
}

// trouble is the error of a monitor, or of its libvirt. It is zero if there is none.
type trouble struct {
	ofLibvirt, ofKey bool
	text             string
}

// answer is the result of asking a monitor.
type answer struct {
	instancemonitor.Report
	err error
}

func (a answer) showsLife() bool {
	return a.err == nil || errors.Is(a.err, instancemonitor.ErrRefused) || errors.Is(a.err, instancemonitor.ErrOtherKey)
}

func (a answer) trouble() trouble {
	if a.err != nil {
		return trouble{ofKey: errors.Is(a.err, instancemonitor.ErrOtherKey), text: a.err.Error()}
	}
	return trouble{ofLibvirt: a.LibvirtError != "", text: a.LibvirtError}
}

func (h *host) displayName() string { return cmp.Or(h.name, h.Node) }

// is reports whether Nova means this host by a name.
func (h *host) is(name string) bool { return h.name != "" && strings.EqualFold(h.name, name) }

// setHosts begins a round with the cluster's present hosts, which are ordered by node.
func (m *memory) setHosts(states []hostmonitor.HostState, now time.Time, clock history.Clock) {
	m.began, m.now, m.clock = cmp.Or(m.began, now), now, clock
	removed := map[string]*host{}
	for _, h := range m.hosts {
		removed[h.Node] = h
	}
	m.hosts = nil
	for _, state := range states {
		h := cmp.Or(removed[state.Node], &host{pauses: map[string]*pause{}, crashes: map[string]*crash{}})
		delete(removed, state.Node)
		state.Service = cmp.Or(state.Service, h.Service) // Nova may be unavailable
		h.HostState, h.name = state, state.Service.Host
		m.hosts = append(m.hosts, h)
	}
	for _, h := range removed {
		m.replaceDomains(h, nil)
	}
	maps.DeleteFunc(m.arrivedAt, func(_ string, at time.Time) bool { return now.Sub(at) >= rebuildTime })
	maps.DeleteFunc(m.secondGuestAt, func(_ string, at time.Time) bool { return now.Sub(at) > limitWindow })
}

// observe adds a host's answer of this round.
func (m *memory) observe(h *host, a answer) {
	if a.showsLife() {
		h.heardAt = m.now
	}
	h.Off = h.Off || h.heardAt.Before(h.UnseenSince)
	trouble, isFirst := a.trouble(), h.answeredAt.IsZero()
	switch {
	case trouble.text == "":
		m.replaceDomains(h, a.Domains)
		h.answeredAt = m.now
	case h.Off && !trouble.ofLibvirt:
		m.replaceDomains(h, nil)
	}
	h.answers = trouble.text == ""
	isWorkedOn := h.Vetoes.Has(permit.Disarmed) && !h.InTrial
	if !h.Connected || isWorkedOn {
		trouble.text = "" // the host is named for that, or in maintenance
	}
	if trouble.ofLibvirt != h.trouble.ofLibvirt || h.trouble.text == "" {
		h.troubleSince = m.now
	}
	h.trouble = trouble
	h.machine, h.pulses = nil, nil
	if a.err == nil {
		h.machine, h.pulses = new(a.Machine), a.Pulses
	}
	m.noteMarks(h, a)
	m.noteCrashes(h, isFirst)
	h.notePauses()
	h.ioErrorSince = cmp.Or(h.ioErrorSince, m.now)
	if len(m.pausedOn(h)) == 0 {
		h.ioErrorSince = time.Time{}
	}
}

// replaceDomains forgets what Nova has said about each instance whose domain has changed. After a silence all count as
// changed, since Nova may have moved them meanwhile.
func (m *memory) replaceDomains(h *host, domains []instancemonitor.Domain) {
	if h.answers && h.has(domains) {
		return
	}
	before := h.domains
	h.domains = make(map[string]instancemonitor.Domain, len(domains))
	mayReceive := h.answers && slices.ContainsFunc(m.hosts, func(h *host) bool { return h.IsBeingEvacuated })
	for _, d := range domains {
		h.domains[d.ID] = d
		if _, existed := before[d.ID]; mayReceive && !existed {
			m.arrivedAt[d.ID] = m.now
		}
		if before[d.ID] != d || !h.answers {
			m.noteChange(d.ID)
		}
	}
	for id := range before {
		if _, remains := h.domains[id]; !remains {
			m.noteChange(id)
		}
	}
}

// has reports whether the host's last report had exactly these domains.
func (h *host) has(domains []instancemonitor.Domain) bool {
	return len(domains) == len(h.domains) &&
		!slices.ContainsFunc(domains, func(d instancemonitor.Domain) bool { return h.domains[d.ID] != d })
}

func (m *memory) noteChange(id string) {
	delete(m.placed, id)
	if s := m.suspects[id]; s != nil {
		s.changedAt = m.now
	}
}

// pausedOn returns the instances whose guests are paused for an I/O error, in order.
func (m *memory) pausedOn(h *host) (ids []string) {
	for id, d := range h.domains {
		if d.HasIOError() && m.placed[id] != unknownToNova {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// inquiry schedules the queries about one case.
type inquiry struct {
	// changedAt is when the case began or last changed. askedAt is the last round with a query, and err its error.
	changedAt, askedAt time.Time
	err                error
}

func (i inquiry) isDue(now time.Time) bool {
	return now.Sub(i.changedAt) < grace || now.Sub(i.askedAt) >= recheckInterval
}

// isCurrent reports whether Nova has answered in this round.
func (i inquiry) isCurrent(now time.Time) bool { return i.askedAt.Equal(now) && i.err == nil }
