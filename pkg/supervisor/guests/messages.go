package guests

import (
	"fmt"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

const seeManual = "See 'Second guests' in the manual."

// copyTheKey is the advice if a monitor has another key than this controller. Either may have the wrong one.
const copyTheKey = "Copy the key: every controller and host needs the same " + instancemonitor.DefaultKeyFile +
	". A pacemaker_remote that gets another key needs a restart."

func some(names []string) string { return hostname.Few(names) }

// nameOf returns an instance's name and ID, or only its ID if Nova has not provided the name.
func nameOf(id string, server nova.Server) string {
	if server.Name == "" {
		return id
	}
	return server.QuotedName() + " (" + id + ")"
}

func (m *memory) secondGuestMessage(id string, stray *host) record.Message {
	s := m.suspects[id]
	var guests []string
	for _, h := range m.hostsWhere(func(h *host) bool { return h.isActive(id) }) {
		guest := fmt.Sprintf("%s on %s", h.domains[id], h.displayName())
		if !h.answers {
			guest += " (as last reported)"
		}
		guests = append(guests, guest)
	}
	message := record.Message{
		Reason:  record.ReasonSecondGuest,
		Problem: fmt.Sprintf("Instance %s is %s.", nameOf(id, s.server), strings.Join(guests, " and ")),
		Next:    "Nova has it on " + s.server.Host + ".",
		Action:  "nova-evac cannot tell which guest has the current data, and changes nothing. " + seeManual,
	}
	switch {
	case s.server.ID == "":
		message.Next = "Nova does not answer."
	case s.server.Host == "":
		message.Next = "Nova has it on no host."
	case m.isAbandoned(id, stray):
		message.Next = fmt.Sprintf("Nova has evacuated it from %s, so keep the guest on %s.", stray.name, s.server.Host)
		message.Action = fmt.Sprintf("On %s: virsh destroy %s", stray.name, id)
	case len(guests) == 1:
		message.Action = "That guest may be serving its users, so start no other. " + seeManual
	}
	return message
}

func ioErrorMessage(hosts, ids []string) record.Message {
	return record.Message{
		Reason: record.ReasonIOError,
		Problem: fmt.Sprintf("Guests on %s are paused for an I/O error: %s.", some(hosts),
			hostname.AbridgedInstances(ids, hostname.MaxNamed, "nova-evac status --instances")),
		Next:   "Nova still shows them as active.",
		Action: "Repair the storage, which may be full. Then resume each guest on its host: virsh resume ID",
	}
}

// pauseMessage offers no command if another host may have a guest. An operator may have paused this one for that reason,
// and a live migration that fails in its last phase leaves it paused.
func (m *memory) pauseMessage(p *pause) record.Message {
	id := p.domain.ID
	message := record.Message{
		Reason:  record.ReasonGuestPaused,
		Problem: fmt.Sprintf("The guest of %s is paused on %s.", nameOf(id, p.server), p.host.name),
		Next:    "Nova still shows it as active. QEMU's log on the host may have the cause, such as an error of KVM.",
		Action: record.Steps(fmt.Sprintf("To resume it, on %s: virsh resume %s", p.host.name, id),
			"If that fails, boot it again, which discards its memory: openstack server reboot --hard "+id),
	}
	message.Action = m.unlessOtherGuest(p.host, id, "resume or reboot", message.Action)
	return message
}

// unlessOtherGuest returns the advice that makes a guest of a host work again, or a warning if another host may have a
// guest of the instance too. verb says what the advice does.
func (m *memory) unlessOtherGuest(home *host, id, verb, advice string) string {
	others := m.hostsWhere(func(h *host) bool {
		isUnknown := !h.answers && !h.Off
		return h != home && (h.isActive(id) || isUnknown)
	})
	if len(others) == 0 {
		return advice
	}
	return fmt.Sprintf("Before you %s it, make sure that it has no guest on %s. %s",
		verb, some(displayNames(others)), seeManual)
}

func monitorMessage(hosts []string, err string) record.Message {
	return record.Message{
		Reason:  record.ReasonUnprotected,
		Problem: fmt.Sprintf("The instance monitor does not answer on %s (%s).", some(hosts), record.Foreign(err)),
		Next: "Crashed guests and second guests go unnoticed there. Instances with shared disks may not be evacuated " +
			"from or to such a host, and nova-evac may have to choose among the others.",
		Action: "Check that the controllers can reach TCP port " + instancemonitor.Port +
			", and on the host: systemctl status nova-evac-instance-monitor",
	}
}

// outOfEarshotMessage is monitorMessage if the fault is this controller's. The supervisor on better reaches a monitor.
func outOfEarshotMessage(better, err string) record.Message {
	return record.Message{
		Reason: record.ReasonUnprotected,
		Problem: fmt.Sprintf("This controller reaches no instance monitor (%s), although %s does.",
			record.Foreign(err), better),
		Next: "It lets the other controllers claim a failed host first, because it could evacuate no shared disk.",
		Action: "Check that this controller can reach TCP port " + instancemonitor.Port +
			" of the hosts, and has their key: nova-evac check",
	}
}

func libvirtMessage(hosts []string, err string) record.Message {
	return record.Message{
		Reason:  record.ReasonUnprotected,
		Problem: fmt.Sprintf("libvirt does not answer on %s (%s).", some(hosts), record.Foreign(err)),
		Next:    "Guests keep running, so no host is fenced for this. Evacuations prefer other hosts.",
		Action:  "Check libvirt on the host: systemctl status libvirtd",
	}
}

// crashMessage says why a crashed guest is off, and what an operator can do.
func crashMessage(h *host, c *crash, v verdict) record.Message {
	var server nova.Server
	if c.facts != nil {
		server = c.facts.server
	}
	const (
		startIt    = "To start it: openstack server start "
		ifNoOther  = "Make sure that it has no other guest, and that its disk is current. Then: openstack server start "
		withMemory = "Free memory on the host, or move instances away. Then: openstack server start "
		showIt     = "For the details: openstack server event list "
	)
	subjects, why, action := some(v.subjects), "", startIt
	switch v.outcome {
	case ready:
		why = "the first supervisor has not started it"
		if c.requestErr != nil {
			why = fmt.Sprintf("Nova does not answer (%s)", record.Foreign(c.requestErr.Error()))
		}
	case noAnswer:
		why = "Nova has not been asked yet"
		if c.err != nil {
			why = fmt.Sprintf("a query has failed (%s)", record.Foreign(c.err.Error()))
		}
	case busy:
		why, action = "its task "+record.Foreign(server.TaskState)+" has not ended", showIt
	case notNoticed:
		why = "Nova has not noticed the crash, which can take ten minutes"
		action = "To start it now: openstack server reboot --hard "
	case startFailed:
		why, action = "its start has failed", showIt
	case requestFailed:
		why, action = "Nova has accepted its start, and has yet to carry it out", showIt
		if c.requestErr != nil {
			why = "the request to start it has not taken effect (" + record.Foreign(c.requestErr.Error()) + ")"
			action = startIt
		}
	case moved:
		why = "it has since been moved to " + subjects
	case guestElsewhere:
		why, action = "it has another guest on "+subjects, ifNoOther
	case domainElsewhere:
		why, action = "it also has a domain on "+subjects, ifNoOther
	case hadSecondGuest:
		why, action = "it has had a second guest within the last hour", ifNoOther
	case mayHaveGuest:
		why, action = "a failed move may have left a guest on "+subjects, ifNoOther
	case hostSilent:
		why, action = "the guests of "+subjects+" are unknown", ifNoOther
	case notReportedAsCrashed:
		why = "libvirt no longer reports the crash"
	case hostNotHealthy:
		why = "the host has a record, or is not healthy"
	case vetoed:
		why = "of a veto against its host: " + h.Vetoes.Against(permit.RestartGuest).String()
	case neighbourCrashed:
		why, action = "further guests keep crashing there", withMemory
	case hostLimit:
		why, action = fmt.Sprintf("the host has had %d restarts within an hour", maxPerHost), withMemory
	case victim:
		why = "it crashed soon after the restart of " + subjects +
			". The host may be short of memory, so its restarts have stopped"
		action = withMemory
	case hostHasVictim:
		why, action = "the host's restarts have stopped after the crash of "+subjects, withMemory
	case wrongState:
		why, action = "it is in the state "+record.Foreign(server.VMState), showIt
	case operationFollowed:
		why = "another operation has followed the crash"
	case tooOld:
		why = "the crash was more than an hour ago"
	case wasPaused:
		why = "its user had paused it"
	case wasToStop:
		why = "its user had asked to stop it"
	case watchdog:
		why = "its watchdog may have powered it off, which looks like a crash"
	case crashLoop:
		why = fmt.Sprintf("it has been restarted %d times within an hour", maxPerInstance)
		action = "Look for the cause in the logs of the host's kernel and of libvirt. Then: openstack server start "
	}
	return record.Message{
		Reason:  record.ReasonGuestCrashed,
		Problem: fmt.Sprintf("The guest of %s has crashed on %s.", nameOf(c.id, server), h.name),
		Next:    "It is still off, because " + why + ".",
		Action:  action + c.id,
	}
}
