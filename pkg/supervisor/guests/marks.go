package guests

import (
	"errors"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

// This file keeps what the monitors report about the marks in their hosts' instance storage.

// noteMarks takes the marks of a host's answer. They count also while libvirt does not answer. A report outlasts a
// short silence, so that a network that loses some does not restart the wait before each warning.
func (m *memory) noteMarks(h *host, a answer) {
	m.hasMonitors = m.hasMonitors || a.err == nil || errors.Is(a.err, instancemonitor.ErrOtherKey)
	if a.err == nil {
		h.marksAt = m.now
	} else if m.now.Sub(h.marksAt) <= maxReportAge {
		return
	}
	last := h.marks.Marks
	h.marks = disks.ReportOf(a.Report, a.err)
	if h.marks.Err != nil && h.marks.Marks.Written.IsZero() {
		h.marks.Marks = last
	}
}

// addMarks fills in Findings.Marks and Findings.LastMarks.
func (m *memory) addMarks(f *Findings) {
	f.Marks, f.LastMarks = make(disks.Reports, len(m.hosts)), make(map[string]instancemonitor.Marks, len(m.hosts))
	for _, h := range m.hosts {
		if h.name != "" {
			f.Marks[h.name] = h.marks
		}
		if !h.marks.Marks.Written.IsZero() {
			f.LastMarks[h.name] = h.marks.Marks
		}
	}
}
