package guests

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// This file turns the memory into entries of status.

// maxLines is how many instances an entry names. The others follow as these are resolved.
const maxLines = 10

// Findings is the result of a round.
type Findings struct {
	// Entries have the phase status.Guests if they page, and status.Unprotected if they warn. A host may have one of each.
	Entries []status.Host
	// Avoided are Nova's names of the hosts that cannot run guests: libvirt does not answer, guests have I/O errors, or
	// memory is short. The pause or the crashes of a single guest may be its own doing, and show nothing about its host.
	Avoided []string
	// GuestReports tell whatever starts a guest whether that would be a second one.
	GuestReports history.GuestReports
	// Leftovers counts, by the node of a host that is being evacuated, its instances whose leftover guests run.
	Leftovers map[string]int
	// LastMarks has, by Nova's name of the host, the last reported Marks with a written mark. An entry stays while its
	// host is silent, and after its monitor has restarted.
	LastMarks map[string]instancemonitor.Marks
	// Marks has a report for each host that Nova has listed.
	Marks disks.Reports
	// Answers has, by node, the hosts whose monitors have answered in this round.
	Answers map[string]Answer
	// IsSettled is false after the Watcher's start, while Entries may lack a trouble that has lasted for long.
	IsSettled bool
}

// Answer is the machine that has answered for a node.
type Answer struct {
	Node    instancemonitor.Node
	Machine instancemonitor.Machine
}

func (m *memory) answers() map[string]Answer {
	answers := make(map[string]Answer, len(m.hosts))
	for _, h := range m.hosts {
		if h.machine != nil {
			answers[h.Node] = Answer{h.MonitorNode(), *h.machine}
		}
	}
	return answers
}

// Answer returns the text of a status, in which each advice to look for a guest with virsh has the report of that
// host's monitor, if it has answered.
func (f *Findings) Answer(text string) string {
	return nova.AnswerFindGuestAdvice(text, func(host, id string) string {
		report := f.GuestReports.Of(host)
		d, defined := report.Domains[id]
		switch {
		case !report.IsCurrent:
			return ""
		case !defined:
			return fmt.Sprintf("The instance monitor of %s reports no guest of it.", host)
		}
		return fmt.Sprintf("The instance monitor of %s reports a guest of it, which is %s.", host, d)
	})
}

// AddTo adds what the instance monitors show to the entries of status. The entries that page stay apart,
// since only the reader has all others: see status.Build.
func (f *Findings) AddTo(hosts []status.Host) []status.Host {
	for n, h := range hosts {
		hosts[n].WaitingFor, hosts[n].Instances = f.Answer(h.WaitingFor), slices.Clone(h.Instances)
		if h.Phase == record.Evacuating {
			hosts[n].GuestsRunning = f.Leftovers[cmp.Or(h.Node, h.Host)]
		}
		for k, i := range h.Instances {
			hosts[n].Instances[k].Why = f.Answer(i.Why)
		}
	}
	hosts = status.WithUnprotected(hosts, f.Entries)
	for _, e := range f.Entries {
		if e.Phase == status.Guests {
			hosts = append(hosts, e)
		}
	}
	return hosts
}

// page is one reason to page for a host.
type page struct {
	cause   status.Cause
	message record.Message
	since   time.Time
	// down is how many instances are down because of it.
	down int
	// guests are those that it is about, without their cause and reason.
	guests []status.Guest
}

// guestOn returns the value of page.guests for one guest.
func guestOn(h *host, id string) []status.Guest { return []status.Guest{{ID: id, On: h.displayName()}} }

// findings returns the result of a round. restarts is false if no rule can select an instance.
func (m *memory) findings(restarts bool) *Findings {
	f := &Findings{GuestReports: m.guestReports(), Leftovers: m.runningLeftovers(), IsSettled: m.isSettled()}
	f.Answers = m.answers()
	m.addMarks(f)
	pages := m.secondGuestPages()
	paused := m.hostsWithIOErrors()
	f.Avoided = displayNames(paused)
	if len(paused) == 1 {
		pages[paused[0]] = append(pages[paused[0]], m.ioErrorPage(paused))
	} else if len(paused) > 1 { // one entry, so that every channel pages once
		f.Entries = append(f.Entries, entryOf(&host{name: record.AllHosts}, []page{m.ioErrorPage(paused)}))
	}
	for _, p := range m.pausesWhere((*pause).isNamed) {
		pages[p.host] = append(pages[p.host],
			page{status.GuestPaused, m.pauseMessage(p), p.activeSince, 1, guestOn(p.host, p.domain.ID)})
	}
	for _, h := range m.hosts {
		for _, c := range h.openCrashes() {
			v := m.decide(h, c)
			if v.outcome == victim || v.outcome == hostLimit {
				f.Avoided = append(f.Avoided, h.name)
			}
			if restarts && m.pages(c, v) {
				pages[h] = append(pages[h], page{status.Crashed, crashMessage(h, c, v), c.changedAt, 1, guestOn(h, c.id)})
			}
		}
		pages[h] = append(pages[h], m.hangPages(h)...)
		if len(pages[h]) > 0 {
			f.Entries = append(f.Entries, entryOf(h, pages[h]))
		}
	}
	m.addWarnings(f)
	m.addBlocked(f)
	slices.Sort(f.Avoided)
	f.Avoided = slices.Compact(f.Avoided)
	return f
}

// secondGuestPages returns a page for each named instance, for the first host with a stray guest of it.
func (m *memory) secondGuestPages() map[*host][]page {
	pages := map[*host][]page{}
	for _, id := range slices.Sorted(maps.Keys(m.suspects)) {
		if s := m.suspects[id]; s.isNamed() && m.leftoverOf(id) == nil {
			stray := m.strayHosts(id)[0]
			pages[stray] = append(pages[stray],
				page{status.SecondGuest, m.secondGuestMessage(id, stray), s.changedAt, 0, guestOn(stray, id)})
		}
	}
	return pages
}

// hostsWithIOErrors returns all hosts with guests that are paused for an I/O error, once that has lasted on any of
// them.
func (m *memory) hostsWithIOErrors() []*host {
	hosts := m.hostsWhere(func(h *host) bool { return len(m.pausedOn(h)) > 0 })
	if !slices.ContainsFunc(hosts, func(h *host) bool { return m.now.Sub(h.ioErrorSince) >= grace }) {
		return nil
	}
	return hosts
}

func (m *memory) ioErrorPage(hosts []*host) page {
	var ids []string
	var guests []status.Guest
	for _, h := range hosts {
		for _, id := range m.pausedOn(h) {
			ids, guests = append(ids, id), append(guests, guestOn(h, id)...)
		}
	}
	first := slices.MinFunc(hosts, func(a, b *host) int { return a.ioErrorSince.Compare(b.ioErrorSince) })
	return page{status.IOError, ioErrorMessage(displayNames(hosts), ids), first.ioErrorSince, len(ids), guests}
}

// entryOf returns the entry for a host's pages. The first one is the most urgent, and gives it its cause.
func entryOf(h *host, pages []page) status.Host {
	e := h.entry(status.Guests, pages[0].cause, pages[0].since)
	var lines []string
	for _, p := range pages {
		lines, e.GuestsDown = append(lines, p.message.String()), e.GuestsDown+p.down
		for _, g := range p.guests {
			g.Cause = p.cause
			if len(p.guests) == 1 {
				g.Why = p.message.String()
			}
			e.Guests = append(e.Guests, g)
		}
	}
	if len(lines) > maxLines {
		rest := fmt.Sprintf("To see all %d findings: %s", len(lines), record.InstancesCommand(e.Host))
		lines = append(lines[:maxLines], rest)
	}
	e.WaitingFor, e.Reason, e.Urgency = record.Steps(lines...), pages[0].message.Reason, record.ActionRequired
	return e
}

func (h *host) entry(phase record.Phase, cause status.Cause, since time.Time) status.Host {
	e := status.Host{Host: h.displayName(), Phase: phase, Cause: cause, Since: since, Updated: since}
	if h.Node != e.Host {
		e.Node = h.Node
	}
	return e
}

// addWarnings names the hosts whose monitor or libvirt does not answer. Those with the same error share a message.
// A site without any monitor is warned by package finder, if its disks need them.
func (m *memory) addWarnings(f *Findings) {
	if !m.hasMonitors && m.betterSupervisor == "" {
		return
	}
	named := m.hostsWhere(func(h *host) bool { return h.trouble.text != "" && m.now.Sub(h.troubleSince) >= grace })
	sharing := map[trouble][]string{}
	for _, h := range named {
		sharing[h.trouble] = append(sharing[h.trouble], h.displayName())
	}
	for _, h := range named {
		cause, message := status.NoMonitor, monitorMessage
		if h.trouble.ofLibvirt {
			cause, message = status.NoLibvirt, libvirtMessage
			f.Avoided = append(f.Avoided, h.displayName())
		}
		warning := message(sharing[h.trouble], h.trouble.text)
		if m.betterSupervisor != "" && !h.trouble.ofLibvirt {
			warning = outOfEarshotMessage(m.betterSupervisor, h.trouble.text)
		}
		if h.trouble.ofKey {
			warning.Action = copyTheKey
		}
		e := h.entry(status.Unprotected, cause, h.troubleSince).WithStatus(record.Join(warning))
		e.Urgency = record.Deferred // it names a command, but must not page
		f.Entries = append(f.Entries, e)
	}
}
