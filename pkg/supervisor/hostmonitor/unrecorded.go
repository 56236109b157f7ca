package hostmonitor

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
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
func (h host) fenced() (last cluster.Fencing, found bool) {
	for _, f := range h.fencings {
		if !f.Failed {
			return f, h.record == nil || !f.Completed.Before(h.record.Updated)
		}
	}
	return last, false
}

// firstFencedAt returns the end of the first successful fencing that no record covers. Pacemaker fences a dead remote node
// again after each attempt to connect.
func (h host) firstFencedAt() (first time.Time) {
	for _, f := range h.fencings {
		if !f.Failed && (h.record == nil || !f.Completed.Before(h.record.Updated)) {
			first = f.Completed
		}
	}
	return first
}

// heartbeatAfter reports whether Nova may have received a heartbeat from the host after the fencing f.
func (h host) heartbeatAfter(f cluster.Fencing) bool {
	return h.novaKnows() && h.clock.LocalFencing(f.Completed).PossiblyBefore(history.Stamp(h.nova.Service.Updated))
}

// handledByOperator reports whether an operator has forced the host down, or has run forget for it.
func (h host) handledByOperator() bool {
	return h.record == nil && h.novaKnows() && h.nova.Service.ForcedDown
}

// judgeUnrecorded classifies a host that is offline, and whose fencing has not failed.
func (h host) judgeUnrecorded() condition {
	f, fenced := h.fenced()
	switch {
	case h.handledByOperator(), h.isSpared() && !f.Confirmed:
		return noFencingProblem
	case fenced && h.cover.Watchdog && !f.Confirmed:
		return h.judgeReset(f)
	case fenced && f.MayRun && !f.Confirmed && h.probe.On(): // it was spared
		return noFencingProblem
	case fenced && !f.Confirmed && h.isOutOfService() && h.lastSparing.Equal(f.Completed): // its record follows its return
		return noFencingProblem
	case fenced && h.now.Sub(h.firstFencedAt()) < recordTime:
		return awaited
	case fenced && h.cover.RemoteWatchdog:
		return h.judgeFailure()
	case fenced:
		return notRecorded
	case h.node.Unclean && !h.quorum:
		return lostWithoutQuorum
	case h.lost.fencingOff && (h.unreachable() || h.novaKnows() && !h.nova.Service.Up):
		return lostWithoutFencing
	case h.node.Unclean, h.lost.fencingOff && !h.probe.On():
		return awaited
	}
	return noFencingProblem
}

// judgeReset classifies a full member whose watchdog timeout has expired. Pacemaker only assumes that the watchdog has
// reset the machine, so all other evidence must agree. Missing heartbeats count only while Nova stores those of other
// hosts: with a locked database or a stalled conductor, every host looks dead.
func (h host) judgeReset(f cluster.Fencing) condition {
	state := resetUnproven
	switch {
	case h.probe.On(), h.reachableAfterFencing, h.heartbeatAfter(f):
		state = resetAlive
	case h.probe != cluster.NotProbed && h.novaKnows() && !h.node.Unclean && h.looksDead() && h.othersAlive:
		return resetOff
	}
	if h.now.Sub(h.firstFencedAt()) < resetTime {
		return awaited
	}
	return state
}
