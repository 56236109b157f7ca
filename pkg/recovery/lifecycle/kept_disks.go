package lifecycle

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file calls an operator for the instances that wait for their disks on a host that stays dead. Only an operator
// knows whether the disks are shared, or worth the wait.

// ChoiceTimeout is how long after the power-on such instances may be down without an alert, unless somebody has chosen
// that they wait. The alert then fires within a normal boot, also if the supervisor whose turn it is has died.
const ChoiceTimeout = timing.NormalBoot - time.Minute

// isChoiceOverdue reports whether the host has not booted within ChoiceTimeout, and instances wait for it only because
// nobody has chosen.
func (h *State) isChoiceOverdue() bool {
	hasBooted := h.ComputeAlive || h.isLive() && h.UnreachableSince.IsZero()
	isLate := h.Power == record.PowerOn && !hasBooted && h.Now.Sub(h.RecordedOnAt) >= ChoiceTimeout
	return isLate && h.InstancesWait() && !h.vetoes().Has(permit.ChosenWait) && h.judgedInstances().NotChosen
}

// hasLateYes reports whether the evacuation has ended in a silence, and a host has since said that it has a disk.
func (h *State) hasLateYes() bool { return h.Silent > 0 && h.judgedInstances().HasLateYes }

// reopenForLateYes keeps the status, so that the alert lasts until the owner has that yes too.
func (h *State) reopenForLateYes() Step {
	next := h.Reopened(h.Now)
	next.Status = h.Status
	return Step{Next: next, Log: "a host has now found the disks: the evacuation continues"}
}

// awaitsWordOnSilence reports whether the evacuation has ended in a silence, and the monitors have not been asked
// since. Until then the status stays as the owner has left it.
func (h *State) awaitsWordOnSilence() bool {
	return h.Silent > 0 && h.InstancesWait() && !h.ComputeAlive && h.judgesInstances() && !h.resultOf(QueryStranded).OK
}

// instancesOfHostThatStaysOff returns Step.IfOff. It asks Nova only after an attempt has failed, so that it delays no
// boot.
func (h *State) instancesOfHostThatStaysOff() blocker {
	hasFailed := h.Status.Reason == record.ReasonPowerOn && h.InstancesWait()
	switch {
	case h.Silent > 0 && h.judgedInstances().Message.NeedsOperator():
		return h.judgedInstances().Message
	case h.awaitsWordOnSilence():
		return waitForDisks(h.Record, evacuate.Stranded{KeepDisks: h.Missed(), MayBeShared: true})
	case hasFailed && h.judgedInstances().KeepDisks > 0:
		return waitForDisks(h.Record, h.judgedInstances())
	}
	return InstancesWait(h.Record)
}

// waitForDisks reports that instances are down, because they keep their disks on a host that has not returned.
func waitForDisks(r record.Record, found evacuate.Stranded) blocker {
	b := blocker{
		Reason:  record.ReasonInstancesSkipped,
		Problem: fmt.Sprintf("%s for %s.", screen.Plural(found.KeepDisks, "instance waits", "instances wait"), r.Host),
		Next:    "No disk that may be local is evacuated.",
		Action:  evacuate.WaysOut(r.Host, r.Storage.HasMarked(), !found.MayBeShared),
	}
	if found.MayBeShared {
		b.Next = "No host can take their disks."
	}
	if r.Power != record.PowerOff { // only another fencing proves that no guest runs there
		after := "After either"
		if found.MayBeShared {
			after = "Once a host finds them"
		}
		b.Action = record.Steps("Wait if it is booting. "+ifSwitchedOff(r.Host), b.Action,
			after+", to evacuate it: nova-evac host --fence "+r.Host)
	}
	return b
}
