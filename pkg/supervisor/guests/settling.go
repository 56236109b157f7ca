package guests

import (
	"maps"
	"slices"
)

// isSettled is false while a trouble that began before the first round may still be in its grace period. It may have
// been reported before this supervisor's start.
func (m *memory) isSettled() bool {
	if m.now.Sub(m.began) > grace+roundInterval {
		return true
	}
	isInDoubt := func(s *suspect) bool { return !s.isNamed() }
	return m.areHangsSettled && !slices.ContainsFunc(slices.Collect(maps.Values(m.suspects)), isInDoubt) &&
		!slices.ContainsFunc(m.hosts, m.hasTrouble)
}

// hasTrouble reports whether a host has anything that is named once it has lasted.
func (m *memory) hasTrouble(h *host) bool {
	isUnexplained := func(p *pause) bool { return !p.activeSince.IsZero() }
	return m.hasMonitors && h.trouble.text != "" || len(m.pausedOn(h)) > 0 || len(h.openCrashes()) > 0 ||
		len(h.hangs.Blocked) > 0 || slices.ContainsFunc(slices.Collect(maps.Values(h.pauses)), isUnexplained)
}
