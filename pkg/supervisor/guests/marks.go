package guests

import "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"

// This file keeps what the monitors report about the marks in their hosts' instance storage.

// noteMarks takes the marks of a host's answer. They count also while libvirt does not answer.
func (h *host) noteMarks(a answer) {
	if a.err == nil && a.Marks != nil && !a.Marks.Written.IsZero() && h.is(a.Marks.Host) {
		h.lastMarks = *a.Marks
	}
}

// lastMarks returns the value of Findings.LastMarks.
func (m *memory) lastMarks() map[string]instancemonitor.Marks {
	marks := make(map[string]instancemonitor.Marks, len(m.hosts))
	for _, h := range m.hosts {
		if !h.lastMarks.Written.IsZero() {
			marks[h.name] = h.lastMarks
		}
	}
	return marks
}
