package remedy

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file decides when a start that has failed, ours or Nova's own, is tried again. After a blackout, the storage or
// the network may come up later than the compute hosts. Nova's actions count the attempts, so all supervisors agree.

// RetryStep is how long an instance waits after its first failed start. Each further failure adds as much.
const RetryStep = time.Minute

// failedStarts returns how often an instance in error has been rebooted since the outage, if nothing else has been
// requested for it since. A hard reboot that fails sets that state (nova/compute/manager.py, _reboot_instance).
func (in Inspection) failedStarts(i nova.Server, actions []nova.Action) (n int) {
	if !in.AllGuests || i.VMState != "error" {
		return 0
	}
	for n < len(actions) && actions[n].Name == "reboot" && in.mayFollowAnOutage(actions[n].Started) {
		n++
	}
	return n
}

// mayResume reports whether an instance is to be started because Nova has failed to resume its guest.
func (in Inspection) mayResume(i nova.Server, actions []nova.Action) bool {
	due := in.First || in.RetryNow || !in.Fencing.CertainlyBeforeBy(history.RecentBoot, in.Now())
	return in.AllGuests && due && history.FailedToResume(i, actions, in.Fencing) &&
		history.ReadPower(actions, in.Fencing).Wanted == history.Running && !wasInTransition(i, actions)
}

// wasInTransition reports whether the outage may have found an instance rescued, resized, or without a complete disk.
// Its error state hides that, and only its user knows how to proceed.
func wasInTransition(i nova.Server, actions []nova.Action) bool {
	if len(actions) == 0 {
		return false
	}
	last := actions[0]
	spawns := slices.Contains([]string{"create", "rebuild", "evacuate", "unshelve"}, last.Name)
	return spawns && i.Launched.Before(last.Started) ||
		slices.Contains([]string{"rescue", "resize", "migrate", "shelve"}, last.Name)
}

// afterFailedStarts returns an instance whose start has failed, with the remedy that is due now.
func (in Inspection) afterFailedStarts(i nova.Server, failures int) Instance {
	next := history.Stamp(i.Updated).Add(time.Duration(failures) * RetryStep)
	retries := !in.Fencing.CertainlyBeforeBy(history.RecentBoot, next) &&
		!in.Fencing.CertainlyBeforeBy(history.RecentBoot, in.Now())
	down := Instance{Server: i, Remedy: ByOperator, Why: startFailed(i, retries), FailedStarts: failures}
	if in.RetryNow || retries && !in.Now().Before(next) {
		down.Remedy = ByReboot
	}
	return down
}

// HasJustFailed reports whether the instance's start has failed less than RetryStep before now.
func (i Instance) HasJustFailed(now history.Time) bool {
	return i.FailedStarts > 0 && now.Sub(history.Stamp(i.Updated)) < RetryStep
}
