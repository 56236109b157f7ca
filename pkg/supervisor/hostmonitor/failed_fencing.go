package hostmonitor

import (
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
)

// This file classifies hosts whose fencing has failed. unrecorded.go has the other fencings that leave no record.

// judgeFencing classifies the host by its fencings.
func (h host) judgeFencing() condition {
	switch {
	case h.online(), h.recorded():
		return noFencingProblem
	case h.failed().IsZero() && !h.awaitsConfirmation():
		return h.judgeUnrecorded()
	case h.isGivenUp():
		return noFencingProblem
	case h.isJoining():
		return awaited
	}
	return h.judgeFailure()
}

// isGivenUp reports whether a failed fencing no longer matters, because an operator has had the host forgotten, and it
// does not answer. The failure stays in the history after forget has deleted the record that covered it.
//
// forget keeps an operator's own reason, and the host then looks as if somebody had only forced it down. That proves
// nothing about its instances, so they must have been counted since the failure.
func (h host) isGivenUp() bool {
	hasNoneDown := h.count.provesNoneDown() && h.count.at.After(h.failed())
	return h.wasForgotten() && !h.probe.On() && (h.nova.Service.WhyDisabled() == nova.ByForget || hasNoneDown)
}

// judgeFailure classifies a host whose power the cluster could not cut. Evacuating a running host causes split brain, and
// no success in the fencing history proves that it is off (see cluster.Fencing). So confirmedOff requires all evidence to
// agree: an operator confirmed the fencing after it failed, the machine is unreachable, and Nova's last heartbeat predates
// the failure.
func (h host) judgeFailure() condition {
	attempts := slices.Clone(h.fencings)
	lacksDevices := h.awaitsConfirmation()
	for n, f := range attempts { // a success without a record is the watchdog's, or a sparing
		cutNothing := h.cover.RemoteWatchdog || lacksDevices && f.Completed.After(h.lastWithDevices)
		attempts[n].Failed = f.Failed || cutNothing && !f.Confirmed
	}
	novaKnows := h.novaKnows()
	_, confirmed := h.failureAndConfirmation(attempts)
	failedSince, confirmedSince := h.failureAndConfirmation(
		slices.DeleteFunc(attempts, func(f cluster.Fencing) bool {
			return !novaKnows || h.clock.LocalFencing(f.Completed).PossiblyBefore(h.beatStamp())
		}),
	)
	if !failedSince.IsZero() { // a failure since the last heartbeat voids older confirmations
		confirmed = confirmedSince
	}
	switch {
	case confirmed.IsZero() && h.probe.On():
		return unconfirmedReachable
	case confirmed.IsZero() && h.cover.RemoteWatchdog:
		return unconfirmedReset
	case confirmed.IsZero():
		return unconfirmed
	case h.probe.On():
		return confirmedReachable
	case h.stillWrites():
		return confirmedWrites
	case h.probe == cluster.NotProbed:
		return confirmedUnprobeable
	case !novaKnows:
		return confirmedNovaUnavailable
	case confirmedSince.IsZero():
		return confirmedHeartbeat
	case !h.looksDead():
		return confirmedEarly
	}
	return confirmedOff
}

// looksDead reports whether the machine is unreachable, and Nova has had no heartbeat from the host for a minute.
func (h host) looksDead() bool {
	return h.unreachable() && !h.nova.Service.Up &&
		h.clock.Time(h.now).Sub(h.beatStamp()) >= history.HeartbeatTimeout
}

// off reports whether a host in this state is to be recorded.
func (c condition) off() bool { return c == confirmedOff || c == resetOff }

// failed returns when a fencing first failed after the last success of a device, or the zero time.
func (h host) failed() time.Time {
	failed, _ := h.failureAndConfirmation(h.fencings)
	return failed
}

// failureAndConfirmation examines the fencings after the last success of a device. failed is when one first failed, and
// confirmed is when an operator last confirmed after that failure that the host is off. Either may be zero.
func (h host) failureAndConfirmation(fencings []cluster.Fencing) (failed, confirmed time.Time) {
	for _, f := range slices.Backward(fencings) { // oldest first
		switch {
		case h.record != nil && f.Completed.Before(h.record.Updated): // the record covers this fencing
		case f.Failed && failed.IsZero():
			failed = f.Completed
		case f.Failed:
		case !f.Confirmed:
			failed, confirmed = time.Time{}, time.Time{}
		case !failed.IsZero():
			confirmed = f.Completed
		}
	}
	return failed, confirmed
}

// online reports whether the host is a live member again. A remote node must also be reachable, because Pacemaker shows
// even a dead one as online while it tries to connect.
func (h host) online() bool { return h.node.Live() && (!h.node.Remote || h.probe.On()) }

// recorded reports whether the host's record already covers this outage. While the record has the host off, another
// fencing is only a retry by Pacemaker.
func (h host) recorded() bool {
	return h.record != nil && (h.record.Err != nil || h.record.Unfinished() || h.record.Power == record.PowerOff)
}

// whyNotOff says why the host's fencings have cut no power, as a sentence without its period. A sparing stands for a
// failed fencing, and a member's is one, although no device was told to cut the power.
func (h host) whyNotOff() string {
	wasSpared := h.verdict.Outcome.LeavesUnreached() && (h.cover.Member || h.failed().IsZero())
	switch {
	case h.stillWrites():
		return h.name + " is cut off, and still writes to the shared storage: it is on, and the cluster cannot switch it off"
	case !wasSpared:
		return "The cluster could not power off " + h.name
	case h.verdict.Outcome == sparing.SparedNoDevice, h.verdict.Power == cluster.PowerSilent:
		return fmt.Sprintf("%s and its BMC fell silent at %s UTC: it may have lost its power. "+
			"The cluster has not tried to switch it off", h.name, h.verdict.Since.UTC().Format("15:04"))
	}
	return "The cluster has not tried to power off " + h.name
}
