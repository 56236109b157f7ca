package evacuate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// A rebuild whose result Nova's database has lost leaves a guest on its destination. Every retry fails there until an
// operator has removed that guest. This file has the advice to do so.

// removalCost warns that such a guest may be serving its users.
const removalCost = "Removing a guest is a power cut of up to 5 minutes, until the next retry, and loses its local disks."

func probablyRuns(name, host string) string {
	return fmt.Sprintf("The guest of %s probably runs on %s, but Nova has the instance in error: it already exists there.",
		name, host)
}

// guestRetryMessage keeps the alert for a leftover guest up during a retry, while the advice to remove it is withdrawn.
func guestRetryMessage(plan Plan, s Situation) record.Message {
	for n, i := range plan.Instances {
		guest := s.guest(s.History.Instances[n])
		if i.State != Failed && i.State != Skipped && !i.Overdue && guest.Exists && guest.MayRun() {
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
func removeLeftoverGuests(inst history.Instance) string {
	var steps []string
	for _, host := range append(inst.OtherGuestHosts(inst.Last.Dest), inst.Last.Dest) {
		on := "On"
		if len(steps) > 0 {
			on = "Only then, on"
		}
		steps = append(steps, fmt.Sprintf("%s %s, remove the leftover guest: %s",
			on, host, nova.RemoveGuestCommand(inst.Server.ID)))
	}
	return record.Steps(steps...)
}

// hasLeftoverGuest reports whether the message about an instance advises the removal of a guest from Last.Dest.
func hasLeftoverGuest(i Verdict, inst history.Instance, s Situation) bool {
	return i.State == Failed && i.Reason == RebuildFailed && i.GuestAt == "" && inst.Guest.Exists &&
		inst.Last.Dest != "" && inst.Last.Dest != inst.MigratedTo && !isLockedBySource(inst, s)
}

// maxLeftoverList keeps the list of guests, and the command after it, from being cut off in the host's record.
const maxLeftoverList = 270

// leftoverSummary names the leftover guests of several instances, which an outage of the database leaves together. It
// returns the zero Message unless there are several. It leaves out instances with guests on more than one host, whose
// order matters. named has the instances that it covers.
func leftoverSummary(plan Plan, s Situation) (m record.Message, named map[string]bool) {
	byHost, named := map[string][]string{}, map[string]bool{}
	for n, i := range plan.Instances {
		if inst := s.History.Instances[n]; hasLeftoverGuest(i, inst, s) && len(inst.OtherGuestHosts(inst.Last.Dest)) == 0 {
			byHost[inst.Last.Dest], named[i.ID] = append(byHost[inst.Last.Dest], i.ID), true
		}
	}
	if len(named) < 2 {
		return record.Message{}, nil
	}
	steps := []string{"On each host, remove the leftover guests: " + nova.RemoveGuestCommand("ID")}
	room, listed := maxLeftoverList, 0
	for _, host := range slices.Sorted(maps.Keys(byHost)) {
		ids, on := byHost[host], "Guests on "+host+": "
		fitting := min((room-len(on)-len(record.Steps("", "")))/(len(ids[0])+1), len(ids))
		if fitting <= 0 {
			break
		}
		step := on + strings.Join(ids[:fitting], " ")
		steps, room, listed = append(steps, step), room-len(record.Steps("", step)), listed+fitting
	}
	if listed < len(named) {
		steps = append(steps, fmt.Sprintf("To see all: nova-evac status %s --instances", s.History.Host))
	}
	return record.Message{
		Reason:  record.ReasonInstancesFailed,
		Problem: fmt.Sprintf("The guests of %d instances probably run, but Nova has them in error.", len(named)),
		Next:    removalCost,
		Action:  record.Steps(steps...),
	}, named
}

// withdrawAdvice has the progress stored before a plan is executed, if the stored one may advise the removal of a guest
// that is about to be rebuilt. An operator who followed that advice would destroy the new guest.
func (e *Engine) withdrawAdvice(ctx context.Context, plan Plan, s Situation) {
	for n, i := range plan.Instances {
		if e.StoreProgress == nil || i.State == Failed || !s.History.Instances[n].Guest.Exists {
			continue
		}
		wasFailed := func(before Verdict) bool { return before.ID == i.ID && before.State == Failed }
		if e.last.Instances == nil || slices.ContainsFunc(e.last.Instances, wasFailed) { // or the last owner gave it
			e.report(plan, s)
			e.StoreProgress(ctx)
			return
		}
	}
}
