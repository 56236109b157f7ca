package remedy

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file tells the guests that an outage has left off from those that have shut themselves down. Nova records both
// alike, and a record may be kept for months, for example for an instance in error.

// mayFollowAnOutage reports whether one of Nova's timestamps may be later than the first outage that the record covers.
func (in Inspection) mayFollowAnOutage(t time.Time) bool {
	return in.Fencing.WithEarlierOutages().FirstPossiblyBefore(history.Stamp(t))
}

// power returns the power state of an instance. One that was paused at an earlier outage still waits for its user. So does
// one whose pause follows the outage only by a clock that may have been behind.
func (in Inspection) power(actions []nova.Action) history.Power {
	earlier := history.ReadPower(actions, in.Fencing.WithEarlierOutages())
	if earlier.StoppedByCrash && earlier.Wanted == history.Paused {
		return earlier
	}
	if n := slices.IndexFunc(actions, func(a nova.Action) bool { return a.Name == "pause" }); n >= 0 {
		unassumed := history.ReadPower(actions, in.recorded)
		if unassumed.Wanted == history.Paused && !in.recorded.PrecedesByAnyClock(history.Stamp(actions[n].Started)) {
			return unassumed
		}
	}
	return history.ReadPower(actions, in.Fencing)
}

// isStoppedTwice returns the value of offInstance.stoppedTwice. actions are ordered newest first.
func (in Inspection) isStoppedTwice(actions []nova.Action) bool {
	last := slices.IndexFunc(actions, history.SetsPower)
	return history.StoppedLast(actions) && in.power(actions[last+1:]).StaysStopped()
}

// hasRun reports whether a guest that seems to have been off since the outage has run in between: it has arrived from
// another host, was started right after the boot, or Nova has resumed it. The first inspection follows the boot too
// closely for that to matter.
func (in Inspection) hasRun(i offInstance, actions []nova.Action) (bool, error) {
	remedy, _ := i.decide()
	if in.First || remedy != ByReboot || i.TaskState != "" || i.VMState == "error" {
		return false, nil
	}
	if i.requested { // its own evacuation from this host is no arrival
		return history.MovedSince(actions, history.FencedAt(in.lastEvacuationOf(i.ID))), nil
	}
	if history.MovedSince(actions, in.Fencing) || history.StartedAsItEnded(actions, in.Fencing) {
		return true, nil
	}
	wentOff := in.Now()
	if i.VMState == "stopped" {
		wentOff = history.LastStopByNova(actions)
	}
	// A guest that an operator has started with virsh also looks resumed, so that alone is no proof for the others.
	if !in.Fencing.CertainlyBeforeBy(timing.MaxBoot, wentOff) {
		return false, nil
	}
	return in.resumed()
}

// lastEvacuationOf returns when the last evacuation of an instance from the host was requested.
func (in Inspection) lastEvacuationOf(id string) history.Time {
	var last time.Time
	for _, m := range in.evacuations[id] {
		last = timing.Later(last, m.Created)
	}
	return history.Stamp(last)
}

// hasSurvivor reports whether one of the guests runs although nothing has started it since the outage.
func (in Inspection) hasSurvivor(ctx context.Context, servers []nova.Server) (bool, error) {
	for _, i := range servers {
		if i.VMState != "active" || i.TaskState != "" {
			continue
		}
		actions, err := in.Nova.Actions(ctx, i.ID)
		if err != nil {
			return false, err
		}
		if !history.Survived(i, actions, in.Fencing) {
			continue
		}
		if runs, err := in.Nova.IsGuestRunning(ctx, i.ID); runs || err != nil {
			return runs, err
		}
	}
	return false, nil
}
