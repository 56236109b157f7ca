package evacuate

import (
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// This file says what nova-evac does about leftover guests, and why it leaves some to an operator.

// healingMessage is the message of an instance whose leftover guest nova-evac replaces.
func healingMessage(i Verdict, s Situation) record.Message {
	problem := fmt.Sprintf("Nova has lost the result of the rebuild of %s, whose guest runs on %s.",
		displayName(i), i.HealsOn)
	switch why := whyWaiting(i, s); {
	case i.IsInterrupted:
		return record.NoActionNeeded(record.ReasonInstancesFailed,
			fmt.Sprintf("The leftover guest of %s on %s is shut down.", displayName(i), i.HealsOn),
			"nova-evac rebuilds the instance there, with its disks.")
	case why != "":
		return record.NoActionNeeded(record.ReasonInstancesFailed, problem,
			fmt.Sprintf("nova-evac does not restart it while %s.", why))
	}
	return record.NoActionNeeded(record.ReasonInstancesFailed, problem,
		"Nova cannot adopt that guest, so nova-evac shuts it down and rebuilds the instance there.")
}

// healingSummary reports all instances whose leftover guests nova-evac replaces. It returns the zero Message if there is
// none.
func healingSummary(plan Plan, s Situation) record.Message {
	var healing []Verdict
	interrupted, why := 0, ""
	for _, i := range plan.Instances {
		if i.HealsOn == "" {
			continue
		}
		healing = append(healing, i)
		if i.IsInterrupted {
			interrupted++
		} else if why == "" {
			why = whyWaiting(i, s)
		}
	}
	switch len(healing) {
	case 0:
		return record.Message{}
	case 1:
		return healingMessage(healing[0], s)
	}
	next := "nova-evac shuts their guests down and rebuilds them: one first, and the others once that has worked."
	if interrupted > 0 {
		next += fmt.Sprintf(" %s being restarted now.", screen.Plural(interrupted, "is", "are"))
	}
	if why != "" {
		next += fmt.Sprintf(" Some wait while %s.", why)
	}
	return record.NoActionNeeded(record.ReasonInstancesFailed,
		fmt.Sprintf("Nova has lost the results of %d rebuilds whose guests had started.", len(healing)), next,
	).WithCommand("see all", record.InstancesCommand(s.History.Host))
}

// whyWaiting returns a clause that says why an instance's guest is not removed yet, or "" if it only awaits its turn.
func whyWaiting(i Verdict, s Situation) string {
	switch host := s.Leftovers.Sightings[i.ID].Host; i.Kept {
	case KeepForVeto:
		return fmt.Sprintf("%s is left alone (%s)", host, s.Leftovers.Vetoes[host].Against(permit.RemoveGuest))
	case KeepForDisk:
		return fmt.Sprintf("the monitor of %s does not find its disk", host)
	case KeepForFailure:
		return "another instance fails after the removal of its guest"
	}
	return ""
}

// whyNotRemoved returns a sentence that says why an operator has to see to an instance's leftover guest. It is empty if no
// monitor was asked.
func whyNotRemoved(i Verdict, s Situation) string {
	guest, isSighted := s.Leftovers.Sightings[i.ID]
	why := whyWaiting(i, s)
	switch {
	case !isSighted, i.Kept == KeepUnasked:
		return ""
	case i.Kept == KeepForSilence:
		why = fmt.Sprintf("the monitor of %s does not show the guest (%s)", guest.Host, record.Foreign(guest.Err.Error()))
	case i.Kept == KeepForRefusal:
		why = fmt.Sprintf("the monitor of %s keeps the guest (%s)", guest.Host, record.Foreign(guest.Refusal.Explain()))
	case i.Kept == KeepForeign:
		why = "Nova shows no rebuild that has started that guest for nova-evac"
	case i.Kept == KeepForRelapses:
		why = fmt.Sprintf("more than %d of its rebuilds have been lost", maxRemovals)
	case why == "":
		why = "its own attempts have stalled"
	}
	return "nova-evac leaves that to you, because " + why + "."
}
