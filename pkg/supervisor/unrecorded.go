package supervisor

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// This file classifies hosts that have no record although no fencing has failed. failed_fencing.go has the other cases.

const (
	// recordTime is how long after a fencing its record may still be unread. The hook writes it before the fencing ends.
	recordTime = 10 * time.Second
	// resetTime is how long after a watchdog fencing the host is not reported yet. Nova has a host up for a minute
	// after its last heartbeat, and the cluster's monitor and the watchdog have used up part of that.
	resetTime = 45 * time.Second
)

// fenced returns the host's last successful fencing. found is false if there is none, or the record already covers it.
func (u unfencedHost) fenced() (last cluster.Fencing, found bool) {
	for _, f := range u.fencings {
		if !f.Failed {
			return f, u.record == nil || !f.Completed.Before(u.record.Updated)
		}
	}
	return last, false
}

// heartbeatAfter reports whether Nova may have received a heartbeat from the host after the fencing f.
func (u unfencedHost) heartbeatAfter(f cluster.Fencing) bool {
	return u.novaKnows() && u.clock.LocalFencing(f.Completed).PossiblyBefore(history.Stamp(u.nova.Service.Updated))
}

// handledByOperator reports whether an operator has forced the host down, or has run forget for it.
func (u unfencedHost) handledByOperator() bool {
	return u.record == nil && u.novaKnows() && u.nova.Service.ForcedDown
}

// judgeUnrecorded classifies a host that is offline, and whose fencing has not failed.
func (u unfencedHost) judgeUnrecorded() unfenced {
	f, fenced := u.fenced()
	switch {
	case u.handledByOperator():
		return notUnfenced
	case fenced && u.cover.Watchdog && !f.Confirmed:
		return u.judgeReset(f)
	case fenced && f.MayRun && !f.Confirmed && u.probe.On(): // it was spared
		return notUnfenced
	case fenced && u.now.Sub(f.Completed) < recordTime:
		return awaited
	case fenced:
		return notRecorded
	case u.node.Unclean && !u.quorum:
		return lostWithoutQuorum
	case u.lost.fencingOff && (u.unreachable || u.novaKnows() && !u.nova.Service.Up):
		return lostWithoutFencing
	case u.node.Unclean, u.lost.fencingOff && !u.probe.On():
		return awaited
	}
	return notUnfenced
}

// judgeReset classifies a host whose watchdog timeout has expired. Pacemaker only assumes that the watchdog has reset
// the machine, so all other evidence must agree. Missing heartbeats count only while Nova stores those of other hosts:
// with a locked database or a stalled conductor, every host looks dead.
func (u unfencedHost) judgeReset(f cluster.Fencing) unfenced {
	state := resetUnproven
	switch {
	case u.probe.On(), u.reachableAfterFencing, u.heartbeatAfter(f):
		state = resetAlive
	case u.probe != cluster.NotProbed && u.novaKnows() && !u.node.Unclean && u.looksDead() && u.othersAlive:
		return resetOff
	}
	if u.now.Sub(f.Completed) < resetTime {
		return awaited
	}
	return state
}

// cause returns the cause that status and the metrics show for this state.
func (u unfenced) cause() status.Cause {
	switch u {
	case lostWithoutFencing:
		return status.FencingOff
	case lostWithoutQuorum:
		return status.NoQuorum
	case notRecorded:
		return status.NoHook
	case resetAlive, resetUnproven, resetOff:
		return status.Watchdog
	case rebooted:
		return status.Rebooted
	}
	return status.FencingFailed
}

// unrecordedMessage implements message for the states of this file. count is a sentence that gives the number of
// instances on the host.
func (u unfenced) unrecordedMessage(node, host, count string) blocker {
	manualAction := "Verify that it is off: an instance still running there would run on two hosts and can corrupt its disk. " +
		"Then run: nova-evac host --i-have-powered-it-off " + host
	const nothing = "nova-evac does not evacuate it automatically."
	assumed := "The cluster assumes that the watchdog has reset " + node
	switch u {
	case lostWithoutFencing:
		return blocker{Reason: record.ReasonNotRecorded,
			Problem: "The cluster has lost " + node + " while fencing was disabled. " + count + ".",
			Next:    nothing, Action: manualAction}
	case lostWithoutQuorum:
		return blocker{Reason: record.ReasonNotRecorded,
			Problem: "The cluster has lost " + node + ", and cannot fence it without quorum. " + count + ".",
			Next:    "It is fenced and evacuated when quorum is restored.", Action: "Start the controllers that are down. To list them: crm_mon -1"}
	case notRecorded:
		return blocker{Reason: record.ReasonNotRecorded,
			Problem: "The cluster considers " + node + " fenced, but no hook has recorded it. " + count + ".",
			Next:    nothing, Action: manualAction}
	case resetAlive:
		return blocker{Reason: record.ReasonNotRecorded,
			Problem: assumed + ", but the host has shown signs of life since. " + count + ".",
			Next:    "It has already booted, or was never reset. " + nothing, Action: manualAction}
	case resetUnproven, resetOff:
		return blocker{Reason: record.ReasonNotRecorded,
			Problem: assumed + ". " + count + ".",
			Next:    "nova-evac evacuates it when it is unreachable, and Nova receives heartbeats from other hosts but not from this one.", Action: manualAction}
	}
	return blocker{}
}

// fencingIsOff reports that no host is evacuated because fencing is disabled. option is the name of stonith-enabled.
func fencingIsOff(option string) blocker {
	return blocker{
		Reason:  record.ReasonUnprotected,
		Problem: "Fencing is disabled (" + option + "=false).",
		Next:    "A host that fails is not evacuated.",
		Action:  "To review what is missing and enable fencing, run: nova-evac setup --apply",
	}
}

// levelHasNoHook reports that fencing a node may not create a record.
func levelHasNoHook(node string, cover cluster.Cover) blocker {
	problem := fmt.Sprintf("Fencing level %d of %s does not record the host.", cover.Level, node)
	if cover.Level == 0 {
		problem = node + " has no fencing level with the hook."
	}
	return blocker{Reason: record.ReasonUnprotected,
		Problem: problem, Next: "If it fails, it may not be evacuated.", Action: "To see what is missing: nova-evac check"}
}
