package guests

import (
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file finds the guests that run where Nova does not have their instances.

// roundsToName is in how many consecutive rounds an instance must look wrong. The reports and Nova's answer are not
// simultaneous, so one that moves can look wrong once.
const roundsToName = 2

// roundsToNameOnlyGuest is that number for an instance with one guest, which harms no disk. An evacuation ends the
// instance's task before it changes the host, and a busy Nova can take a whole round in between.
const roundsToNameOnlyGuest = 3

// rebuildTime is how long Nova is not asked about an only guest that appears during an evacuation. Its rebuild has
// usually ended by then. Three supervisors that asked in each round would slow Nova down when it is needed most.
const rebuildTime = 3 * roundInterval

// suspect is an instance with an active domain that Nova has not accounted for. Usually it is being moved.
type suspect struct {
	inquiry
	// server is Nova's last answer. It is zero if there was none, or if isUnknown is true: Nova has no such instance.
	server    nova.Server
	isUnknown bool
	// rounds counts the consecutive rounds in which it has looked wrong. It stops once named is true.
	rounds int
	named  bool
	// evacuatedFrom is the source of the instance's last move, if that was an evacuation to its present host.
	// It is read only while a guest runs there.
	evacuatedFrom string
	// wasLeftover is true if memory.leftoverOf had a host when Nova last answered.
	wasLeftover bool
}

func (s *suspect) isNamed() bool { return s.named }

// isDue reports whether Nova is to be asked about a suspect. A leftover guest is its evacuation's business, and there
// may be dozens: their queries would delay the retries that their users wait for.
func (m *memory) isDue(id string) bool {
	s, isLeftover := m.suspects[id], m.leftoverOf(id) != nil
	isAnswered := s.err == nil && !s.askedAt.Before(s.changedAt)
	switch {
	case s.wasLeftover && !isLeftover: // a retry may have replaced the guest between two rounds
		return true
	case isLeftover && isAnswered && s.isNamed():
		return m.now.Sub(s.askedAt) >= recheckInterval
	}
	return s.isDue(m.now) || s.rounds > 0 && !s.isNamed()
}

// noteServer takes the result of fetching the instance.
func (s *suspect) noteServer(server nova.Server, err error, now time.Time) {
	s.askedAt, s.err = now, err
	switch {
	case errors.Is(err, nova.ErrNotFound):
		s.server, s.isUnknown = nova.Server{}, true
	case err == nil && server.Partial:
		s.err = errCellUnreachable
	case err == nil:
		s.server, s.isUnknown = server, false
	}
}

// unplacedOn returns the instances that are active on a host which has answered, and that are neither accounted for,
// nor suspects, nor arriving.
func (m *memory) unplacedOn(h *host) (ids []string) {
	if !h.answers || h.name == "" {
		return nil
	}
	for id, d := range h.domains {
		on := m.placed[id]
		if d.IsActive() && on != unknownToNova && !h.is(on) && m.suspects[id] == nil && !m.isArriving(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// isArriving reports whether an instance has one guest, which an evacuation has probably just created.
func (m *memory) isArriving(id string) bool {
	_, isNew := m.arrivedAt[id]
	return isNew && m.hasOneGuest(id)
}

func (m *memory) hasOneGuest(id string) bool {
	return len(m.hostsWhere(func(h *host) bool { return h.isActive(id) })) == 1
}

// place takes the list of the instances that Nova has on a host.
func (m *memory) place(h *host, ids []string) {
	for _, id := range ids {
		if d, defined := h.domains[id]; defined {
			m.placed[d.ID] = h.name
		}
	}
}

// suspectAll makes suspects of the instances that unplacedOn returns.
func (m *memory) suspectAll(h *host) {
	for _, id := range m.unplacedOn(h) {
		m.suspects[id] = &suspect{changedAt: m.now}
	}
}

// hostsWhere returns the hosts that satisfy a condition.
func (m *memory) hostsWhere(satisfies func(*host) bool) []*host {
	var hosts []*host
	for _, h := range m.hosts {
		if satisfies(h) {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

func (h *host) isActive(id string) bool {
	d, defined := h.domains[id]
	return defined && d.IsActive()
}

// strayHosts returns the hosts besides Nova's that had an active domain of a suspect when they last answered.
func (m *memory) strayHosts(id string) []*host {
	return m.hostsWhere(func(h *host) bool { return h.isActive(id) && !h.is(m.suspects[id].server.Host) })
}

// judgeSuspects ends a round for each suspect. One that is named stays so until its stray guest is known to be gone.
func (m *memory) judgeSuspects() {
	for id, s := range m.suspects {
		strays := m.strayHosts(id)
		switch {
		case s.isUnknown && len(strays) < 2: // with two, Nova is asked again: it sometimes loses sight of an instance
			m.clear(id, unknownToNova)
		case len(strays) == 0:
			m.clear(id, s.server.Host)
		case s.isUnknown, s.server.ID == "" && len(strays) < 2:
			s.rounds, s.named = 0, false
		case s.isNamed():
		case m.looksWrong(id, strays):
			s.rounds++
			s.named = s.rounds >= m.roundsNeeded(id)
		default:
			s.rounds = 0
		}
		if m.suspects[id] != nil && s.isNamed() && !m.hasLeftADeadHost(id) {
			m.secondGuestAt[id] = m.now
		}
	}
}

// guestReports returns the reports of this round.
func (m *memory) guestReports() history.GuestReports {
	reports := history.GuestReports{Confirmed: map[string]bool{}}
	for _, h := range m.hosts {
		reports.Hosts = append(reports.Hosts,
			history.HostReport{Host: h.displayName(), Domains: h.domains, IsCurrent: h.answers})
	}
	for id, s := range m.suspects {
		reports.Confirmed[id] = s.isNamed()
	}
	return reports
}

// roundsNeeded returns in how many rounds an instance must look wrong before it is named.
func (m *memory) roundsNeeded(id string) int {
	if m.hasOneGuest(id) {
		return roundsToNameOnlyGuest
	}
	return roundsToName
}

// clear drops a suspect. Nova's answer is kept only if it follows the last change of a domain, and there still is one.
func (m *memory) clear(id, novaHost string) {
	s := m.suspects[id]
	isAnswered := !s.askedAt.Before(s.changedAt) && (s.err == nil || errors.Is(s.err, nova.ErrNotFound))
	if isAnswered && slices.ContainsFunc(m.hosts, func(h *host) bool { return h.isActive(id) }) {
		m.placed[id] = novaHost
	}
	delete(m.suspects, id)
}

// looksWrong reports whether this round shows a second guest. No move lets two guests execute, so those need no answer
// from Nova, and no task excuses them.
func (m *memory) looksWrong(id string, strays []*host) bool {
	s := m.suspects[id]
	running := m.hostsWhere(func(h *host) bool { return h.answers && h.domains[id].Runs() })
	isAtRest := s.isCurrent(m.now) && s.server.TaskState == ""
	hasStray := slices.ContainsFunc(strays, func(h *host) bool { return h.answers && h.name != "" })
	return len(running) > 1 || isAtRest && hasStray
}

// isAbandoned reports whether a stray guest is certainly the one to remove: Nova has evacuated the instance away from
// it, which has moved its ports and volumes, and the new guest runs.
func (m *memory) isAbandoned(id string, stray *host) bool {
	s := m.suspects[id]
	return m.runsAtHome(s.server) && s.server.Settled() && stray.is(s.evacuatedFrom) && len(m.strayHosts(id)) == 1
}

// leftoverOf returns the host whose evacuation has left a suspect's only guest behind, or nil. That evacuation removes the
// guest, or asks an operator to.
func (m *memory) leftoverOf(id string) *host {
	server := m.suspects[id].server
	sources := m.hostsWhere(func(h *host) bool { return h.is(server.Host) && h.IsBeingEvacuated })
	hasOneGuest := len(m.strayHosts(id)) == 1 && !m.runsAtHome(server)
	if len(sources) == 0 || !hasOneGuest {
		return nil
	}
	return sources[0]
}

// hasLeftADeadHost reports whether a suspect has one guest, and Nova has it on a host that is off or being evacuated. No
// other guest can have a newer disk then.
func (m *memory) hasLeftADeadHost(id string) bool {
	home := m.suspects[id].server.Host
	isOff := slices.ContainsFunc(m.hosts, func(h *host) bool { return h.is(home) && h.Off })
	return isOff && len(m.strayHosts(id)) == 1 || m.leftoverOf(id) != nil
}

// runningLeftovers returns the value of Findings.Leftovers.
func (m *memory) runningLeftovers() map[string]int {
	counts := map[string]int{}
	for id, s := range m.suspects {
		runs := func(h *host) bool { return h.answers && h.domains[id].Runs() }
		if source := m.leftoverOf(id); source != nil && s.server.VMState == "error" && runs(m.strayHosts(id)[0]) {
			counts[source.Node]++
		}
	}
	return counts
}

// runsAtHome reports whether the host on which Nova has an instance reports its guest as running.
func (m *memory) runsAtHome(server nova.Server) bool {
	return slices.ContainsFunc(m.hosts, func(h *host) bool {
		return h.is(server.Host) && h.answers && h.domains[server.ID].Runs()
	})
}

// lastEvacuationSource returns the value of suspect.evacuatedFrom. actions and evacuations are ordered newest first.
func lastEvacuationSource(server nova.Server, actions []nova.Action, evacuations []nova.Migration) string {
	n := slices.IndexFunc(actions, history.IsMove)
	if n < 0 || actions[n].Name != "evacuate" || len(evacuations) == 0 {
		return ""
	}
	last := evacuations[0]
	if last.Dest != server.Host || last.Status != nova.StatusDone && last.Status != nova.StatusCompleted {
		return ""
	}
	return last.Source
}
