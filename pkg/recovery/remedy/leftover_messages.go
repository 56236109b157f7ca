package remedy

import (
	"cmp"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file has the messages about the instances that the sweep finds.

// ShelvedInError ends the problem of an instance that its user shelved before a stale request put it in error.
const ShelvedInError = "is shelved, and a stale request has put it in error."

// notRepaired is the Next of a leftover that needs an operator.
const notRepaired = "nova-evac does not repair it."

func resetCommand(i nova.Server) string { return "openstack server set --state active " + i.ID }

func showCommand(i nova.Server) string { return "Check its state: openstack server show " + i.ID }

// stateOf describes an instance's error and task, as the predicate of a sentence.
func stateOf(i nova.Server) string {
	switch {
	case i.VMState == "error":
		return fmt.Sprintf("is in error on %s (%s)", i.Host, cmp.Or(record.Foreign(i.FaultCause()), "Nova gives no reason"))
	case i.TaskState != "":
		return fmt.Sprintf("has the task state '%s' on %s", i.TaskState, i.Host)
	}
	return fmt.Sprintf("is %s on %s", i.VMState, i.Host)
}

// restoreSteps returns what to do about an instance whose guest may or may not run.
func restoreSteps(i nova.Server, wasStopped bool) string {
	if wasStopped {
		return "To " + restoreCommand(i, true)
	}
	return record.Steps("To see whether its guest runs: openstack server show --diagnostics "+i.ID,
		"If it does: "+resetCommand(i), "Otherwise, if no other host has a guest of it, "+restoreCommand(i, false))
}

func repairing(problem, next, command string) record.Message {
	return record.NoActionNeeded(record.ReasonInstancesDown, problem, next).Unless(startTime, command)
}

func replayed(i nova.Server, command string) record.Message {
	return repairing(fmt.Sprintf("After a stale request, %s %s.", i.QuotedName(), stateOf(i)),
		"nova-evac restores its state.", command)
}

func rebuildLost(i nova.Server, command string) record.Message {
	return repairing(lostProblem(i, "rebuild")+" It keeps its old disk, although Nova may show the new image.",
		"nova-evac resets its task, and its user has to repeat the rebuild.", command)
}

func resizeCutOff(i nova.Server) record.Message {
	problem := fmt.Sprintf("%s failed while it was finishing a migration or resize of %s. The guest runs on %[1]s, "+
		"but Nova still shows the task. The instance's previous host keeps a copy of its disks, and its allocation.",
		i.Host, i.QuotedName())
	return repairing(problem, "nova-evac resets the task.", resetCommand(i))
}

func arrivedInError(i nova.Server) record.Message {
	problem := fmt.Sprintf("%s runs on %s, and is in error only because Nova has lost the end of its evacuation.",
		i.QuotedName(), i.Host)
	return repairing(problem, "nova-evac resets it to active.", resetCommand(i))
}

func beingStopped(i nova.Server) record.Message {
	return repairing(fmt.Sprintf("%s was stopped, and its evacuation has started it on %s.", i.QuotedName(), i.Host),
		"nova-evac stops it again.", serverCommand(i, "stop"))
}

func beingStartedElsewhere(i nova.Server) record.Message {
	return repairing(offProblem(i), "nova-evac starts it.", serverCommand(i, hardReboot))
}

func offProblem(i nova.Server) string {
	return fmt.Sprintf("%s ran when its host failed, and is stopped on %s.", i.QuotedName(), i.Host)
}

func offThoughItRan(i nova.Server) record.Message {
	return record.Message{Reason: record.ReasonInstancesDown, Problem: offProblem(i), Next: notStartedByUs,
		Action: "If it should run, " + restoreCommand(i, false)}
}

func runsThoughStopped(i nova.Server, host string) record.Message {
	m := record.AsConfigured(record.ReasonInstancesDown,
		fmt.Sprintf("%s runs on %s, although its user had stopped it.", i.QuotedName(), i.Host),
		"nova-evac does not stop it, because it may be in use.")
	m.Action = record.Steps("to "+restoreCommand(i, true), "Or end this warning: nova-evac forget "+host)
	return m
}

func mayBeBusy(i nova.Server) record.Message {
	return record.NoActionNeeded(record.ReasonInstancesDown, fmt.Sprintf("%s %s.", i.QuotedName(), stateOf(i)),
		"nova-evac waits, because Nova may still be working on it.",
	).Unless(transitTime, record.Steps("check its last operation: openstack server event list "+i.ID,
		"If that is dead: "+resetCommand(i)))
}

func unexplained(i nova.Server, wasStopped bool) record.Message {
	return record.Message{Reason: record.ReasonInstancesDown,
		Problem: fmt.Sprintf("After a migration or an evacuation, %s %s.", i.QuotedName(), stateOf(i)),
		Next:    notRepaired, Action: restoreSteps(i, wasStopped)}
}

// staleGuest reports an instance for which a stale request may have started a second guest on host.
func staleGuest(i nova.Server, host string, wasStopped bool) record.Message {
	m := mayRunOn(i, host, wasStopped)
	if !wasStopped {
		m.Action = record.Steps(destroyGuestStep(i, host), "Then: "+resetCommand(i))
	}
	m.Next = notRepaired
	return m
}

// shelvedInError advises SQL, because Nova's API can reset an instance only to active or error.
func shelvedInError(i nova.Server, host string) record.Message {
	return record.Message{Reason: record.ReasonInstancesDown, Problem: i.QuotedName() + " " + ShelvedInError,
		Next: "Nova cannot unshelve it.",
		Action: record.Steps(fmt.Sprintf("In the database of its cell: "+
			"UPDATE instances SET vm_state='shelved_offloaded', task_state=NULL WHERE uuid='%s';", i.ID),
			"Or end this warning: nova-evac forget "+host)}
}

func notChecked(i nova.Server, err error) record.Message {
	return record.NoActionNeeded(record.ReasonInstancesDown,
		fmt.Sprintf("nova-evac cannot check %s after its migration or evacuation (%s).", i.QuotedName(), nova.MessageOf(err)),
		"It retries.").Unless(transitTime, "check its state: openstack server show "+i.ID)
}

// repairFailed reports a leftover that is still there after its remedy. err is Nova's response to that request.
func repairFailed(i Instance, err error) record.Message {
	m := i.Why.Requiring("Run: " + i.Why.Action)
	if m.Next = "Its repair has had no effect."; err != nil {
		m.Next = fmt.Sprintf("Nova refuses its repair (%s).", nova.MessageOf(err))
	}
	return m
}
