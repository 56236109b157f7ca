package evacuate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// A rebuild whose result Nova's database has lost leaves a guest on its destination. Every retry fails there until
// that guest is removed. If nova-evac cannot do that (see removals.go), an operator has to. This file has the advice to do
// so, and decides when that is safe.

// removalCost warns that such a guest may be serving its users.
const removalCost = "Removing a guest is a power cut of up to 5 minutes, until the next retry."

func probablyRuns(name, host string) string {
	return fmt.Sprintf("The guest of %s probably runs on %s, but Nova has the instance in error: it already exists there.",
		name, host)
}

// guestRetryMessage keeps the alert for a leftover guest up during a retry, while the advice to remove it is withdrawn.
func guestRetryMessage(plan Plan, s Situation) record.Message {
	for n, i := range plan.Instances {
		guest := s.guest(s.History.Instances[n])
		if i.State != record.InstanceFailed && i.State != record.InstanceSkipped && !i.Overdue && guest.Exists &&
			guest.MayRun() && i.HealsOn == "" {
			return record.Message{
				Reason:  record.ReasonInstancesFailed,
				Problem: probablyRuns(displayName(i), guest.Host),
				Next:    "nova-evac is retrying, which succeeds only if that guest was removed.",
				Action:  "Remove no guest until the retry has ended: nova-evac status --watch",
			}
		}
	}
	return record.Message{}
}

// removeLeftoverGuests returns the steps for an instance whose destination has found a guest of it. That one comes last:
// until it is gone, it keeps a retry from starting a guest beside those on other hosts.
func removeLeftoverGuests(i Verdict, inst history.Instance, s Situation) string {
	if i.Kept == KeepForRefusal && s.Leftovers.Sightings[i.ID].Refusal == instancemonitor.BlockDevice {
		return "Remove the guest and its block devices. " + followProcedure
	}
	var steps []string
	caution := nova.CautionBeforeRemoval(inst.Server)
	if isOlderThanRecords(inst) && len(inst.Server.Volumes) > 0 { // the retry would fail for a duplicate connector
		steps = append(steps, "With iSCSI, FC or a restored database, read 'Leftover guests' in the manual first.")
		caution = ""
	}
	for _, host := range append(inst.OtherGuestHosts(inst.Last.Dest), inst.Last.Dest) {
		on := "On"
		if len(steps) > 0 {
			on = "Only then, on"
		}
		steps = append(steps, fmt.Sprintf("%s %s, remove the leftover guest: %s",
			on, host, nova.RemoveGuestCommand(inst.Server.ID)))
	}
	return record.Steps(caution, record.Steps(steps...))
}

// isOlderThanRecords reports whether an instance's guest was there before its first evacuation that Nova remembers.
func isOlderThanRecords(inst history.Instance) bool {
	return !slices.ContainsFunc(inst.Evacuations, func(e history.Evacuation) bool {
		return e.Open() || e.Events.Exception.Guest == nova.MayHaveStartedGuest
	})
}

// hasLeftoverGuest reports whether a guest on Last.Dest, and on no other host, may keep an instance from being rebuilt.
// A rebuild that has failed after its spawn counts before a retry has found the guest. That retry could only fail, and a
// hold comes too early for some of a whole host's instances.
func hasLeftoverGuest(i Verdict, inst history.Instance, s Situation) bool {
	if i.State != record.InstanceFailed || i.Reason != RebuildFailed || i.GuestAt != "" || isLockedBySource(inst, s) {
		return false
	}
	guest, dest := s.guest(inst), inst.Last.Dest
	isLeftBehind := inst.Guest.Exists || inst.MayHaveStartedGuest()
	isOnlyGuest := guest.MayRun() && guest.Host == dest && len(inst.OtherGuestHosts(dest)) == 0
	return isLeftBehind && isOnlyGuest && dest != inst.MigratedTo
}

// leftovers are the instances that the manual's procedure covers. It leaves out those with guests on more than one host,
// whose order matters.
type leftovers struct {
	// hosts has, by instance, the host on which its last rebuild has failed, and has found or may have left a guest.
	hosts map[string]string
	// isConfirmed is true if a hypervisor has found one of those guests that nova-evac does not remove itself.
	isConfirmed bool
	// retried counts the instances that have another attempt on the host of their guest.
	retried int
}

func findLeftovers(plan Plan, s Situation) leftovers {
	l := leftovers{hosts: map[string]string{}}
	for n, i := range plan.Instances {
		inst := s.History.Instances[n]
		isTried := i.State == record.InstanceWaiting || i.State == record.InstanceSent ||
			i.State == record.InstanceRebuilding && !i.Overdue
		switch {
		case hasLeftoverGuest(i, inst, s):
			l.hosts[i.ID], l.isConfirmed = inst.Last.Dest, l.isConfirmed || inst.Guest.Exists && i.HealsOn == ""
		case isTried && hasLeftGuest(inst, s):
			l.retried++
		}
	}
	return l
}

// hasLeftGuest reports whether a failed attempt has left a guest of an instance that may still run. During a retry, Nova
// no longer shows the fault, so an observer has only the events.
func hasLeftGuest(inst history.Instance, s Situation) bool {
	guest := s.guest(inst)
	return guest.Exists && guest.MayRun() || inst.Failures() > 0 && len(inst.OtherGuestHosts("")) > 0
}

func (l leftovers) count() int { return len(l.hosts) + l.retried }

// needHold reports whether the retries have to be paused before a guest is removed. A single instance has minutes
// between its retries, but among several, one is nearly always under way.
func (l leftovers) needHold() bool { return l.isConfirmed && l.count() > 1 }

// followProcedure names the section of docs/recovery.md.
const followProcedure = "Follow 'Leftover guests' in the manual."

// referToProcedure replaces the advice to remove a guest in the instances' messages.
func (l leftovers) referToProcedure(why map[string]record.Message) {
	for id := range l.hosts {
		why[id] = why[id].Requiring(followProcedure)
	}
}

// leftoverSummary reports the leftover guests of several instances, which the loss of a controller or of the database
// leaves together. It returns the zero Message unless there are several. covered has its instances.
func leftoverSummary(plan Plan, s Situation) (m record.Message, covered map[string]string) {
	l := findLeftovers(plan, s)
	if !l.needHold() {
		return record.Message{}, nil
	}
	why := ""
	for _, i := range plan.Instances {
		if l.hosts[i.ID] != "" && i.HealsOn == "" {
			why = cmp.Or(why, whyNotRemoved(i, s))
		}
	}
	return record.Message{
		Reason:  record.ReasonInstancesFailed,
		Problem: fmt.Sprintf("The guests of %d instances probably run, but Nova has them in error.", l.count()),
		Next:    strings.TrimSpace("Removing a guest is a power cut. " + why),
		Action: record.Steps("Pause the retries before you remove the leftover guests. "+followProcedure,
			"To see all: "+record.InstancesCommand(s.History.Host)),
	}, l.hosts
}

// removal returns the Removal for a host with the record r, which must have been read before Nova was polled.
func (l leftovers) removal(r record.Record, plan Plan, s Situation) record.Removal {
	marker, _ := record.ParseMarker(s.History.Service.DisabledReason)
	hasOtherClaim := marker.Claim != "" && marker.Claim != r.Claim // the record may have lost an owner
	switch {
	case !r.IsPausedByOperator() && l.needHold():
		return record.RemovalNeedsHold
	case !r.IsPausedByOperator(), l.count() == 0:
		return ""
	case r.Owner != "":
		return record.RemovalWaits
	case r.Unconfirmed, hasOtherClaim:
		return record.RemovalUnconfirmed
	case s.Gap.IsOpen(), !isSettled(plan, s):
		return record.RemovalWaits
	}
	return record.RemovalSafe
}

// isSettled reports whether Nova shows the result of every request. An overdue rebuild may never have one, and its
// instance is not among the leftovers.
func isSettled(plan Plan, s Situation) bool {
	lacksEvents := func(e history.Evacuation) bool { // they may show a guest on another host
		hasFailedThere := e.Source == s.History.Host && e.Status == nova.StatusFailed && e.Dest != ""
		return hasFailedThere && !e.BeforeFencing && !e.Events.Fetched
	}
	for n, i := range plan.Instances {
		inst := s.History.Instances[n]
		isBusy := states[i.State].holdsSlot && !i.Overdue
		hasNewTask := hasLeftoverGuest(i, inst, s) && inst.Server.TaskState != ""
		if isBusy || hasNewTask || slices.ContainsFunc(inst.Evacuations, lacksEvents) {
			return false
		}
	}
	return true
}

// withdrawAdvice has the progress stored before a plan is executed, if the stored one may advise the removal of a guest
// that is about to be rebuilt. An operator who followed that advice would destroy the new guest.
func (e *Engine) withdrawAdvice(ctx context.Context, plan Plan, s Situation) {
	for n, i := range plan.Instances {
		if i.State == record.InstanceFailed || !s.History.Instances[n].Guest.Exists {
			continue
		}
		wasFailed := func(before Verdict) bool { return before.ID == i.ID && before.State == record.InstanceFailed }
		if e.last.Instances == nil || slices.ContainsFunc(e.last.Instances, wasFailed) { // or the last owner gave it
			e.report(plan, s)
			e.Owner.StoreProgress(ctx)
			return
		}
	}
}
