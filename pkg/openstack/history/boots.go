package history

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file tells what an outage has done to a guest from what its user, or Nova, has done since. All actions must be
// ordered newest first.

// RecentBoot is how long after a boot its guests are started unasked. Later, their users may have found another
// solution.
const RecentBoot = time.Hour

// arrivals are the instance actions that bring an instance to a host.
var arrivals = []string{"create", "evacuate", "live-migration", "migrate", "resize", "revertResize", "unshelve"}

// IsMove reports whether an action can create a domain on another host than the one on which its instance was created.
func IsMove(a nova.Action) bool { return a.Name != "create" && slices.Contains(arrivals, a.Name) }

// MovedSince reports whether an instance has certainly been created or moved on request since an outage.
func MovedSince(actions []nova.Action, outage FencingTime) bool {
	return slices.ContainsFunc(actions, func(a nova.Action) bool {
		return slices.Contains(arrivals, a.Name) && outage.CertainlyBefore(Stamp(a.Started))
	})
}

// HandledSince reports whether an instance has certainly been started, stopped or moved on request since an outage.
func HandledSince(actions []nova.Action, outage FencingTime) bool {
	return ReadPower(actions, outage).SinceFencing || MovedSince(actions, outage)
}

// StartedAsItEnded reports whether an instance's last start followed the end of an outage, even if only by seconds.
// nova-compute may be up before the uptime has reached its first minute, and the outage then ends with that query.
func StartedAsItEnded(actions []nova.Action, outage FencingTime) bool {
	end := outage.to.Add(-minRebootTime - timing.ClockMargin)
	return ReadPower(actions, Outage(outage.first, end)).SinceFencing
}

// Survived reports whether a guest that runs does so although nothing can have started it on request since an outage.
// Then there was no boot, or Nova resumes guests after one. A starting nova-compute also repeats a start or a reboot that
// the outage has interrupted, without a new action (nova/compute/manager.py, _init_instance).
func Survived(i nova.Server, actions []nova.Action, outage FencingTime) bool {
	wasStarted := len(actions) > 0 && (actions[0].Name == "start" || actions[0].Name == "reboot")
	mayBeRepeated := wasStarted && outage.FirstPossiblyBefore(Stamp(i.Updated))
	return !mayBeRepeated && !HandledSince(actions, Outage(outage.first, outage.first))
}

// LeftOff reports whether the outage explains why the guest of an instance without a task is off, and nobody has
// handled the instance since.
func LeftOff(i nova.Server, actions []nova.Action, outage FencingTime) bool {
	switch {
	case HandledSince(actions, outage):
		return false
	case i.VMState == "stopped":
		return ReadPower(actions, outage).StoppedByCrash
	}
	return i.VMState == "active" || FailedToResume(i, actions, outage)
}

// FailedToResume reports whether a starting nova-compute has put an instance in error that was not stopped. It does so,
// with neither an action nor a fault, if it cannot resume the guest or plug an interface (nova/compute/manager.py,
// _resume_guests_state and _init_instance). In the second case the guest may run.
func FailedToResume(i nova.Server, actions []nova.Action, outage FencingTime) bool {
	requested := len(actions) > 0 && outage.FirstPossiblyBefore(Stamp(actions[0].Started))
	changed := outage.FirstPossiblyBefore(Stamp(i.Updated))
	return i.VMState == "error" && changed && !requested && !ReadPower(actions, outage).StaysStopped()
}

// LastStopByNova returns when Nova last stopped an instance because its guest was off. It is zero if it never has.
func LastStopByNova(actions []nova.Action) Time {
	for _, a := range actions {
		if a.Name == "stop" && a.ByNova {
			return Stamp(a.Started)
		}
	}
	return Time{}
}
