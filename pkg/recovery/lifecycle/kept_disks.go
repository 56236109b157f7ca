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

// instancesOfHostThatStaysOff returns Step.IfOff. It asks Nova only after an attempt has failed, so that it delays no
// boot.
func (h *State) instancesOfHostThatStaysOff() blocker {
	hasFailed := h.Status.Reason == record.ReasonPowerOn && h.InstancesWait()
	if hasFailed && h.judgedInstances().KeepDisks > 0 {
		return waitForDisks(h.Record, h.judgedInstances().KeepDisks)
	}
	return InstancesWait(h.Record)
}

// waitForDisks reports that n instances are down, because they keep their disks on a host that has not returned.
func waitForDisks(r record.Record, n int) blocker {
	b := blocker{
		Reason:  record.ReasonInstancesSkipped,
		Problem: fmt.Sprintf("%s for %s.", screen.Plural(n, "instance waits", "instances wait"), r.Host),
		Next:    "No disk that may be local is evacuated.",
		Action:  evacuate.WaysOut(r.Host, r.Storage.HasMarked()),
	}
	if r.Power != record.PowerOff { // only another fencing proves that no guest runs there
		b.Action = record.Steps("Wait if it is booting. "+ifSwitchedOff(r.Host), b.Action,
			"After either, to evacuate it: nova-evac host --fence "+r.Host)
	}
	return b
}
