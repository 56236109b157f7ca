package chaos

import (
	"context"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- disabled_reasons that nobody means: nova-compute's own, and the note of a past fencing

// firstLosesLibvirt has libvirtd stop on the first host just before that dies.
func (w *world) firstLosesLibvirt(injector) {
	// A guard's schedule looks for other harm.
	if w.chance("libvirt") < 0.08 && w.guards.config == "" && !w.leavesOut("first") {
		w.count("a host loses libvirt, and then fails")
		_ = w.cloud.ChangeHost(w.hosts[0], novasim.HostChange{Libvirt: new(false)})
	}
}

// stopLibvirtFirst has, at some sites, libvirtd stop before nova-compute when a host goes down in good order.
func (s *site) stopLibvirtFirst(h *siteHost) {
	switch {
	case !h.computeStarted:
	case s.noAuto:
		_ = s.cloud.SetService(h.name, nova.Disabled("a reason that no supervisor knows"))
	case s.libvirtFirst:
		_ = s.cloud.ChangeHost(h.name, novasim.HostChange{Libvirt: new(false)})
	}
}

// checkNoOperatorIsBlamed requires that no host waits because it was disabled, unless an operator has done that.
func (s *site) checkNoOperatorIsBlamed() {
	for _, p := range s.processes() {
		for _, h := range p.supervisor.Status() {
			isDisabled := s.serviceOf(h.Host).OperatorReason() == repairReason
			// Silent hosts share one message, which names the disabled one.
			if !isDisabled && strings.Contains(h.WaitingFor, h.Host+", because an operator has disabled") {
				s.violate("%s is left alone, although only its nova-compute has disabled it: %s", h.Host, h.WaitingFor)
			}
		}
	}
}

// leaveOldNote gives the first host the reason with which an older supervisor has returned it to service.
func (w *world) leaveOldNote() {
	host, then := w.hosts[0], w.cloud.Now().Add(-72*time.Hour)
	marker := record.NovaMarker{Gen: 1, ID: "76xfrfcl13b4", Since: then, FencedAt: then, Claim: "ctl1/c2wfp7n4/5"}
	reason, _ := record.AppendMarker(operatorReason, marker.DisabledReason())
	w.log("%s has an old note: %v", host, w.cloud.SetService(host, nova.Disabled(reason)))
}

// repairAfterOldNote has an operator take a host down that the supervisors have seen up with its old note.
func (w *world) repairAfterOldNote() {
	w.leaveOldNote()
	time.Sleep(time.Minute)
	w.takeDownForRepair(func(r record.Record) { w.violate("%s has a record, and nobody has fenced it", r.Host) })
}

// repairBeforeUpgrade has the supervisors find a host with an old note that is down already.
func (w *world) repairBeforeUpgrade() {
	w.leaveOldNote()
	w.takeDownForRepair(func(r record.Record) {
		w.log("an operator forgets %s: %v", r.Host, w.shell("scenario").Forget(context.Background(), r.Host))
	})
}

// takeDownForRepair has an operator switch the first host off, force it down, and undo both. ifRecorded is called
// before that if the host has got a record.
func (w *world) takeDownForRepair(ifRecorded func(record.Record)) {
	host := w.hosts[0]
	w.losePower(host)
	w.log("an operator takes %s down: %v", host, w.cloud.SetService(host, nova.Down("")))
	time.Sleep(3 * time.Minute)
	if r, found := w.recordOf(host); found {
		ifRecorded(r.Record)
	}
	w.switchOn("repaired", host, byOperator, false)
	w.log("an operator forces %s up: %v", host, w.cloud.SetService(host, nova.Up()))
}
