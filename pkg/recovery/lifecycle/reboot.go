package lifecycle

import (
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// This file keeps the guests of a rebooted host off while an operator works on it. Its record remembers them.

// holdsGuestsBack reports whether the host has rebooted, and its guests may not be started yet.
func (h *State) holdsGuestsBack() bool {
	untried := h.IsReboot() && h.Failed == 0 && !h.admitRequested()
	needsAdmit := h.ComputeAlive && (h.Settings.ManualReturn || h.hasWaitedTooLong())
	return untried && (needsAdmit || !h.vetoes().Allow(permit.StartGuests))
}

// hasWaitedTooLong reports whether the users of the guests may have found another solution.
func (h *State) hasWaitedTooLong() bool { return h.Now.Sub(h.BootedAt) > history.RecentBoot }

// planGuestsWait reports the guests that wait. If there are none, because somebody has started them, it ends the wait.
func (h *State) planGuestsWait() Step {
	if h.ComputeAlive && !h.resultOf(QueryDownInstances).OK {
		s := h.planRestart()
		s.Next.Failed = 0 // or the guests would count as tried, and be started once Nova has finished stopping them
		return s
	}
	veto := h.vetoes().Against(permit.StartGuests)
	return h.wait(h.withWindow(guestsWait(h.Record, veto, h.Settings.ManualReturn), veto))
}

// withWindow adds the reason of a maintenance window to a result of guestsWait, and the command that ends the window.
// Status shows the host's record in place of the window's own entry.
func (h *State) withWindow(b blocker, veto permit.Vetoes) blocker {
	window, covered := hostname.Disarmed(h.Disarmed, h.Record, h.Match.Service.Host)
	if !covered || veto != permit.Disarmed {
		return b
	}
	if _, inMaintenance := hostname.Maintenance(h.Disarmed, h.Record, h.Match.Service.Host); inMaintenance {
		b.Next, b.Action = "nova-evac starts them after the maintenance.", "" // admit refuses, and status names the end
		return b
	}
	entry := window.Message()
	b.Problem = entry.Problem + " " + b.Problem
	b.Action = record.Steps(entry.Action, "To start the guests now: nova-evac admit "+h.Host)
	return b
}

// guestsWait reports that a boot has left guests off. Without a veto, they wait for admit.
func guestsWait(r record.Record, veto permit.Vetoes, manualReturn bool) blocker {
	b, because := vetoed(r, veto), veto.String()
	if veto == permit.None {
		b.Reason, because = record.ReasonInstancesDown, "the boot was more than an hour ago"
		if manualReturn {
			because = "manual_return is set"
		}
	}
	b.Problem = "Guests of " + r.Host + " have been down since it booted."
	b.Next = "nova-evac does not start them, because " + because + "."
	b = b.WithCommand("start them", "nova-evac admit "+r.Host)
	if b.NeedsOperator() {
		b.Action = record.Steps(b.Action, "To leave them off: nova-evac forget "+r.Host)
	}
	return b
}
