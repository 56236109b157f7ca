package remedy

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// maxActionLength is the maximum length of the commands for an instance in a record's status, which holds 600
// characters.
const maxActionLength = 490

// Summary reports that instances are down on a host that has returned to service. It is based on the message of
// the first one, and zero if down is empty.
func Summary(host string, down []Instance) record.Message {
	if len(down) == 0 {
		return record.Message{}
	}
	var names []string
	for _, i := range down {
		names = append(names, i.QuotedName())
	}
	m := down[0].Why
	state := "there are not running"
	if slices.ContainsFunc(down, Instance.mayRun) {
		state = "need attention"
	}
	m.Next = fmt.Sprintf("%s is in service, but instances %s: %d (%s).",
		host, state, len(down), hostname.Abridged(names, hostname.MaxNamed))
	list := record.InstancesCommand(host)
	if len(m.Action) > maxActionLength {
		return m.Requiring("To see the commands: " + list)
	}
	more := "To leave it down: nova-evac forget " + host
	switch {
	case len(down) > 1:
		more = "To see all: " + list
	case down[0].Remedy == ByDismissal, down[0].Host == "" && down[0].VMState == "error": // its commands end with forget
		return m
	case down[0].Swept:
		more = "To leave it as it is: nova-evac forget " + host
	}
	if down[0].FailedStarts > 0 {
		more = record.Steps("To try all again now: nova-evac admit "+host, more)
	}
	if all := record.Steps(m.Action, more); m.NeedsOperator() && len(all) <= maxActionLength {
		m.Action = all
	}
	return m
}

// mayRun reports whether the instance is reported for another cause than a guest that is off on the host.
func (i Instance) mayRun() bool {
	return i.Swept || i.IsHeldByMonitors || i.Remedy == ByDismissal || i.TaskState != "" || i.VMState == "resized"
}

// notStartedByUs is the Next of an instance that needs an operator.
const notStartedByUs = "nova-evac does not start it."

// startTime is an upper estimate of how long a host takes to start its guests.
const startTime = 5 * time.Minute

// serverCommand returns the 'openstack server' command line that applies action to an instance. Nova refuses actions
// during a task, and this task may never end, so the command line first resets any task.
func serverCommand(i nova.Server, action string) string {
	text := fmt.Sprintf("openstack server %s %s", action, i.ID)
	if i.TaskState != "" {
		text = fmt.Sprintf("openstack server set --state active %s; %s", i.ID, text)
	}
	return text
}

const hardReboot = "reboot --hard"

// restoreCommand returns what to do about an instance in error: start it, or stop it if it was stopped.
func restoreCommand(i nova.Server, wasStopped bool) string {
	if wasStopped {
		return "stop it again: " + serverCommand(i, "stop")
	}
	return "start it: " + serverCommand(i, hardReboot)
}

func beingStarted(i nova.Server) record.Message {
	return record.NoActionNeeded(record.ReasonInstancesDown, i.QuotedName()+" is off.", "nova-evac starts it.").
		Unless(startTime, serverCommand(i, hardReboot))
}

func inTask(i nova.Server, wasStopped bool) record.Message {
	action := hardReboot
	if wasStopped {
		action = "stop"
	}
	return record.NoActionNeeded(record.ReasonInstancesDown,
		fmt.Sprintf("%s is off, with the task state '%s'.", i.QuotedName(), i.TaskState),
		"nova-evac waits for the task to end.").
		Unless(startTime, serverCommand(i, action))
}

func wasPaused(i nova.Server) record.Message {
	return record.AsConfigured(record.ReasonInstancesDown,
		i.QuotedName()+" was paused when its host failed, and is off.", notStartedByUs,
	).WithCommand("boot it", serverCommand(i, hardReboot))
}

// neverRan reports an instance whose build the outage has ended.
func neverRan(i nova.Server) record.Message {
	return record.AsConfigured(record.ReasonInstancesDown,
		i.QuotedName()+" has never run: its build has failed.", "Nova does not start it, so its user has to create it again.",
	).WithCommand("delete it", "openstack server delete "+i.ID)
}

// interrupted reports an instance that was in a state from which only its user knows how to proceed.
func interrupted(i nova.Server, state string) record.Message {
	action := "To boot it: " + serverCommand(i, hardReboot)
	switch state {
	case "rescued":
		action = "To boot it from its own disk: " + serverCommand(i, "unrescue")
	case "resized":
		action = record.Steps(
			"Confirm the resize: "+serverCommand(i, "resize confirm"),
			"Then: "+serverCommand(i, hardReboot),
		)
	}
	return record.Message{Reason: record.ReasonInstancesDown,
		Problem: fmt.Sprintf("%s was %s when its host failed, and is off.", i.QuotedName(), state),
		Next:    notStartedByUs, Action: action}
}

func inError(i nova.Server, wasStopped bool) record.Message {
	return record.Message{
		Reason: record.ReasonInstancesDown,
		Problem: fmt.Sprintf("%s is in error (%s).",
			i.QuotedName(), cmp.Or(record.Foreign(i.FaultCause()), "Nova gives no reason")),
		Next:   notStartedByUs,
		Action: "Fix the cause. If no other host has a guest of it, " + restoreCommand(i, wasStopped),
	}
}

// startFailed reports an instance that a start has put in error. retries is true if another attempt will follow.
func startFailed(i nova.Server, retries bool) record.Message {
	m := inError(i, false)
	m.Action = "Fix the cause, then start it: " + serverCommand(i, hardReboot)
	if retries {
		m.Next = "nova-evac tries again."
	}
	return m
}

func neverArrived(i nova.Server, wasStopped bool) record.Message {
	return record.Message{Reason: record.ReasonInstancesDown,
		Problem: i.QuotedName() + " was being evacuated, but has not arrived.", Next: notStartedByUs,
		Action: "If no other host has a guest of it, " + restoreCommand(i, wasStopped)}
}

func mayRunOn(i nova.Server, host string, wasStopped bool) record.Message {
	return record.Message{
		Reason:  record.ReasonInstancesDown,
		Problem: fmt.Sprintf("A guest of %s may be running on %s without Nova's knowledge.", i.QuotedName(), host),
		Next:    notStartedByUs,
		Action:  record.Steps(destroyGuestStep(i, host), "Then "+restoreCommand(i, wasStopped)),
	}
}

func destroyGuestStep(i nova.Server, host string) string {
	return record.Steps(nova.CautionBeforeRemoval(i), fmt.Sprintf("On %s: %s", host, nova.RemoveGuestCommand(i.ID)))
}

// mayHaveMigrated reports an instance whose guest a live migration may have left on dest. Nova never learns whether a
// guest runs there, so an operator has to end this message, which is in the record of host.
func mayHaveMigrated(i nova.Server, dest, host string) record.Message {
	m := mayRunOn(i, dest, false)
	m.Action = record.Steps(nova.FindGuestAdvice(dest, i.ID), "Only if it finds none, "+restoreCommand(i, false),
		"Then end this warning: nova-evac forget "+host)
	return m
}

// transitTime is an upper estimate of how long it takes to establish that a request is lost, and to repair that.
const transitTime = 10 * time.Minute

func requestInTransit(i nova.Server, action, host string) record.Message {
	return record.NoActionNeeded(record.ReasonInstancesDown,
		fmt.Sprintf("A user's '%s' of %s has not reached %s yet.", action, i.QuotedName(), host),
		"nova-evac waits until it arrives or is lost.",
	).Unless(transitTime, "check nova-compute on the host, and RabbitMQ.")
}

func lostProblem(i nova.Server, action string) string {
	return fmt.Sprintf("A user's '%s' of %s was lost while a host was down.", action, i.QuotedName())
}

func beingRepaired(i nova.Server, action, command string) record.Message {
	return record.NoActionNeeded(record.ReasonInstancesDown, lostProblem(i, action), "nova-evac resets its task.").
		Unless(startTime, command)
}

// requestLost reports a lost request that a supervisor cannot undo. A reset forgets that the instance was paused,
// suspended or rescued, and Nova has recorded the image of a rebuild as the instance's.
func requestLost(i nova.Server, action string) record.Message {
	m := record.Message{Reason: record.ReasonInstancesDown, Problem: lostProblem(i, action), Next: notStartedByUs,
		Action: "To boot it from its own disk: " + serverCommand(i, hardReboot)}
	if action == "rebuild" {
		m.Action = record.Steps(m.Action, "Its user can then repeat the rebuild.")
	}
	return m
}

// rebuildOfStoppedLost is requestLost for the rebuild of an instance that its user had stopped.
func rebuildOfStoppedLost(i nova.Server) record.Message {
	return record.Message{Reason: record.ReasonInstancesDown, Problem: lostProblem(i, "rebuild"), Next: notStartedByUs,
		Action: record.Steps("Stop it again: "+serverCommand(i, "stop"), "Its user can then repeat the rebuild.")}
}

// repeatDecision returns the steps that confirm or revert a resize again (seen on Nova 26.2).
func repeatDecision(i nova.Server, m nova.Migration, decision string) string {
	return record.Steps(
		fmt.Sprintf("in the database of its cell: UPDATE migrations SET status='finished' WHERE id=%d; "+
			"UPDATE instances SET task_state=NULL WHERE uuid='%s';", m.ID, i.ID),
		fmt.Sprintf("Then: openstack server resize %s %s", decision, i.ID))
}

func confirmationLost(i nova.Server, m nova.Migration) record.Message {
	b := record.AsConfigured(record.ReasonInstancesDown, lostProblem(i, "confirmResize"), "It stays in VERIFY_RESIZE.")
	b.Action = "to repeat the request, run " + repeatDecision(i, m, "confirm")
	return b
}

// revertLost does not advise a reboot: the destination may have deleted its copy of the disk.
func revertLost(i nova.Server, m nova.Migration) record.Message {
	return record.Message{Reason: record.ReasonInstancesDown, Problem: lostProblem(i, "revertResize"), Next: notStartedByUs,
		Action: "To repeat the request, run " + repeatDecision(i, m, "revert")}
}

// beingReverted replaces the usual advice for a task that does not end. After a reset, the source would not finish the
// revert, and a reboot would look for the disk on the destination.
func beingReverted(i nova.Server) record.Message {
	return record.NoActionNeeded(record.ReasonInstancesDown, "The resize of "+i.QuotedName()+" is being reverted.",
		"nova-evac waits for that to end.",
	).Unless(startTime, record.Steps(
		"check the host that it came from: openstack server migration list --server "+i.ID,
		"Do not reset or reboot it. Its disk on "+i.Host+" may be gone."))
}

func offAgain(i nova.Server) record.Message {
	return record.Message{Reason: record.ReasonInstancesDown,
		Problem: i.QuotedName() + " was started, and is off again.", Next: notStartedByUs,
		Action: record.Steps("To find the cause: openstack console log show "+i.ID,
			"To start it: "+serverCommand(i, hardReboot))}
}

func startRefused(i nova.Server, err error) record.Message {
	return record.Message{Reason: record.ReasonInstancesDown,
		Problem: fmt.Sprintf("Nova refuses to start %s (%s).", i.QuotedName(), nova.MessageOf(err)), Next: notStartedByUs,
		Action: "Fix the cause, then start it: " + serverCommand(i, hardReboot)}
}

func notInspected(i nova.Server, err error) record.Message {
	return record.Message{Reason: record.ReasonInstancesDown,
		Problem: fmt.Sprintf("Nova does not report whether %s is running (%s).", i.QuotedName(), nova.MessageOf(err)),
		Next:    "nova-evac retries.", Action: "If it is off, start it: " + serverCommand(i, hardReboot)}
}

func bindingsUnknown(i nova.Server, err error, wasStopped bool) record.Message {
	then := hardReboot
	if wasStopped {
		then = "stop"
	}
	return record.Message{
		Reason: record.ReasonInstancesDown,
		Problem: fmt.Sprintf(
			"A failed rebuild may have moved the ports or volumes of %s, and nova-evac cannot check that (%s).",
			i.QuotedName(), nova.MessageOf(err)),
		Next: notStartedByUs,
		Action: record.Steps(
			fmt.Sprintf("Verify that each port is bound to %s: "+
				"openstack port list --server %s; openstack port show PORT", i.Host, i.ID),
			"Then: "+serverCommand(i, then),
		),
	}
}

// misplaced reports ports or volumes that point to the destination of a failed rebuild. nova-manage refreshes the
// attachments only of a stopped instance (since Nova 24).
func misplaced(i nova.Server, m nova.StaleBindings, wasStopped bool) record.Message {
	var steps []string
	if len(m.SRIOV) > 0 {
		steps = append(steps, fmt.Sprintf("For each SR-IOV port's PCI address, on %s: virsh dumpxml %s", i.Host, i.ID))
	}
	for _, port := range m.Ports {
		profile := ""
		if slices.Contains(m.SRIOV, port) { // in the same command, because the binding lets the instance start
			profile = "--binding-profile pci_slot=ADDRESS "
		}
		steps = append(steps, fmt.Sprintf("Run: openstack port set %s--host %s %s", profile, i.Host, port))
	}
	next := "nova-evac starts it when they are bound to its host."
	if wasStopped {
		next = "It was stopped, and stays stopped."
	}
	if len(m.Volumes) > 0 {
		next = notStartedByUs
		if i.VMState != "stopped" {
			steps = append(steps, "Run: "+serverCommand(i, "stop"))
		}
		for _, volume := range m.Unattachable {
			steps = append(steps, "If Cinder is not working on the volume: "+nova.ResetVolumeCommand(volume))
		}
		steps = append(steps,
			fmt.Sprintf("On %s: nova-manage volume_attachment get_connector --json >connector.json", i.Host))
		for _, volume := range m.Volumes {
			steps = append(steps, fmt.Sprintf("On a controller: nova-manage volume_attachment refresh %s %s connector.json",
				i.ID, volume))
		}
		if !wasStopped {
			steps = append(steps, fmt.Sprintf("Then: openstack server %s %s", hardReboot, i.ID))
		}
	}
	return record.Message{Reason: record.ReasonInstancesDown,
		Problem: i.QuotedName() + " is not started: a failed rebuild has moved its ports or volumes.", Next: next,
		Action: record.Steps(steps...)}
}
