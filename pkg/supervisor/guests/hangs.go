package guests

import (
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hangs"
)

// This file gives the reports to package hangs, and turns its findings into events and entries.

// noteHangs renews each host's hangs, and tells the Observer of the new ones.
func (w *Watcher) noteHangs() {
	m := &w.memory
	var reports []hangs.Report
	for _, h := range m.hostsWhere(func(h *host) bool { return h.name != "" }) {
		reports = append(reports, hangs.Report{Service: h.Service, Domains: h.domains, Pulses: h.pulses})
	}
	m.areHangsSettled = w.hangs.IsSettled()
	found := w.hangs.Observe(reports)
	for _, h := range m.hosts {
		h.hangs = found[h.name]
		for _, hang := range h.hangs.Hangs {
			if hang.IsNew {
				w.Observer.OnHang(status.Crash{Host: h.name, Node: h.Node, Instance: hang.Server.ID, Name: hang.Server.Name,
					Project: hang.Server.Project, Run: hang.Progress, Preexisting: !m.isSettled() && !m.areHangsSettled})
			}
		}
	}
}

func (m *memory) hangPages(h *host) (pages []page) {
	for _, hang := range h.hangs.Hangs {
		id := hang.Server.ID
		reboot := "If it hangs, boot it again, which discards its memory: openstack server reboot --hard " + id
		message := record.Message{
			Reason:  record.ReasonGuestHung,
			Problem: fmt.Sprintf("The guest of %s does not answer on %s.", nameOf(id, hang.Server), h.name),
			Next: fmt.Sprintf("For %.0f minutes or more, its kernel has not answered QEMU, used a disk or sent a packet. "+
				"It may have panicked, halted or gone to sleep. nova-evac does not restart it.",
				instancemonitor.HangAfter.Minutes()),
			Action: record.Steps("To read its console: openstack console log show "+id,
				m.unlessOtherGuest(h, id, "reboot", reboot)),
		}
		pages = append(pages, page{status.GuestHung, message, hang.Since, 1, guestOn(h, id)})
	}
	return pages
}

// addBlocked warns of the hosts on which the QEMU of a watched guest has not answered for the grace period.
func (m *memory) addBlocked(f *Findings) {
	for _, h := range m.hosts {
		if len(h.hangs.Blocked) == 0 || m.now.Sub(h.hangs.BlockedSince) < grace {
			continue
		}
		e := h.entry(status.Unprotected, status.NoQEMU, h.hangs.BlockedSince).WithStatus(record.Join(record.Message{
			Reason: record.ReasonUnprotected,
			Problem: fmt.Sprintf("QEMU does not answer libvirt on %s, for %s.", h.name,
				hostname.Abridged(h.hangs.Blocked, hostname.MaxNamed)),
			Next: "Such a guest may be down. While two QEMUs do not answer, no other guest of the host is watched for " +
				"hangs, and more QEMUs may be affected.",
			Action: "Check the host's storage, and there: virsh domcontrol " + h.hangs.Blocked[0],
		}))
		e.Urgency = record.Deferred // it names a command, but must not page
		f.Entries = append(f.Entries, e)
	}
}
