package supervisor

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// This file judges a host that has no record although no fencing of it has failed. unfenced.go has the others.

const (
	// recordTime is how long after a fencing its record may still be unread. The hook writes it before the fencing ends.
	recordTime = 10 * time.Second
	// resetTime is how long after a watchdog's fencing the host is not named. Nova has a host up for a minute after its
	// last heartbeat, and the cluster's monitor and the watchdog have taken a part of that.
	resetTime = 45 * time.Second
)

// fenced returns the host's last fencing that has succeeded, unless its record tells of that.
func (u unfencedHost) fenced() (last cluster.Fencing, found bool) {
	for _, f := range u.fencings {
		if !f.Failed {
			return f, u.record == nil || !f.Completed.Before(u.record.Updated)
		}
	}
	return last, false
}

// heardSince reports whether Nova may have heard from the host after a fencing.
func (u unfencedHost) heardSince(f cluster.Fencing) bool {
	return u.novaKnows() && u.clock.LocalFencing(f.Completed).PossiblyBefore(history.Stamp(u.nova.Service.Updated))
}

// takenCareOf reports whether an operator has forced the host down, or has had its record forgotten.
func (u unfencedHost) takenCareOf() bool {
	return u.record == nil && u.novaKnows() && u.nova.Service.ForcedDown
}

// judgeUnrecorded returns the state of a host that is not back, and whose fencing has not failed.
func (u unfencedHost) judgeUnrecorded() unfenced {
	f, fenced := u.fenced()
	switch {
	case u.takenCareOf():
		return notUnfenced
	case fenced && u.cover.Watchdog && !f.Confirmed:
		return u.judgeReset(f)
	case fenced && f.MayRun && !f.Confirmed && u.answer.On(): // it was spared
		return notUnfenced
	case fenced && u.now.Sub(f.Completed) < recordTime:
		return awaited
	case fenced:
		return notRecorded
	case u.node.Unclean && !u.quorum:
		return lostWithoutQuorum
	case u.lost.fencingOff && (u.silent || u.novaKnows() && !u.nova.Service.Up):
		return lostWithoutFencing
	case u.node.Unclean, u.lost.fencingOff && !u.answer.On():
		return awaited
	}
	return notUnfenced
}

// judgeReset returns the state of a host whose watchdog's time is over. Pacemaker only assumes that the watchdog has
// reset the machine, so everything else has to agree. Missing heartbeats count only while Nova stores those of other
// hosts: with a locked database or a stalled conductor, every host looks dead.
func (u unfencedHost) judgeReset(f cluster.Fencing) unfenced {
	state := resetUnproven
	switch {
	case u.answer.On(), u.answered, u.heardSince(f):
		state = resetAlive
	case u.answer != cluster.NotProbed && u.novaKnows() && !u.node.Unclean && u.quiet() && u.othersHeard:
		return resetOff
	}
	if u.now.Sub(f.Completed) < resetTime {
		return awaited
	}
	return state
}

// cause returns the cause of a state, as status and the metrics have it.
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

// unrecordedMessage is the part of words for the states of this file. there says how many instances the host has.
func (u unfenced) unrecordedMessage(node, host, there string) blocker {
	byHand := "Check that its power is off: an instance that still runs there would run twice. " +
		"Then run: nova-evac host --i-have-powered-it-off " + host
	const nothing = "nova-evac does not evacuate it by itself."
	assumed := "The cluster assumes that the watchdog has reset " + node
	switch u {
	case lostWithoutFencing:
		return blocker{Reason: record.ReasonNotRecorded,
			Problem: "The cluster has lost " + node + " while fencing was switched off. " + there + ".",
			Next:    nothing, Action: byHand}
	case lostWithoutQuorum:
		return blocker{Reason: record.ReasonNotRecorded,
			Problem: "The cluster has lost " + node + ", and cannot fence it without quorum. " + there + ".",
			Next:    "It is fenced and evacuated when there is quorum.", Action: "Start the controllers that are down; to see which: crm_mon -1"}
	case notRecorded:
		return blocker{Reason: record.ReasonNotRecorded,
			Problem: "The cluster takes " + node + " for fenced, but no hook has recorded it. " + there + ".",
			Next:    nothing, Action: byHand}
	case resetAlive:
		return blocker{Reason: record.ReasonNotRecorded,
			Problem: assumed + ", but the host has shown signs of life since. " + there + ".",
			Next:    "It has booted already, or was never reset. " + nothing, Action: byHand}
	case resetUnproven, resetOff:
		return blocker{Reason: record.ReasonNotRecorded,
			Problem: assumed + ". " + there + ".",
			Next:    "nova-evac evacuates it when its machine is silent, and Nova hears other hosts but not this one.", Action: byHand}
	}
	return blocker{}
}

// fencingIsOff says that no host is evacuated. option is the name of stonith-enabled.
func fencingIsOff(option string) blocker {
	return blocker{
		Reason:  record.ReasonUnprotected,
		Problem: "Fencing is switched off (" + option + "=false).",
		Next:    "No host that dies is evacuated.",
		Action:  "If every node has a power device, switch it on; to see what is missing: nova-evac setup",
	}
}

// levelHasNoHook says that a node's fencing may not lead to a record.
func levelHasNoHook(node string, cover cluster.Cover) blocker {
	problem := fmt.Sprintf("Fencing level %d of %s does not record the host.", cover.Level, node)
	if cover.Level == 0 {
		problem = node + " has no fencing level with the hook."
	}
	return blocker{Reason: record.ReasonUnprotected,
		Problem: problem, Next: "If it dies, it may not be evacuated.", Action: "To see what is missing: nova-evac check"}
}
