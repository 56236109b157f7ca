package supervisor

import (
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// unfencedHost is what is known about a compute host that the cluster has lost or fenced, and that may lack a record.
type unfencedHost struct {
	// name is the host's node name, and plug the name under which the hook records it.
	name, plug string
	// fencings are the node's fencings since it was last seen alive, newest first.
	fencings []cluster.Fencing
	node     cluster.Node
	// probe is the latest probe result. unreachable is true if several consecutive probes have failed.
	probe       cluster.ProbeResult
	unreachable bool
	// record is the host's record, or nil.
	record *cib.Stored
	// nova is the host in Nova. novaAnswered is false if listing the services failed.
	nova         hostname.Match
	novaAnswered bool
	clock        history.Clock
	now          time.Time

	// cover describes how the cluster's configuration would get the host recorded.
	cover cluster.Cover
	// lost describes when the cluster lost the node; zero if no loss was observed.
	lost loss
	// reachableAfterFencing is true if the machine has responded to a probe since its last fencing.
	reachableAfterFencing bool
	// othersAlive is true if Nova has stored several heartbeats of another host since this host's last one.
	othersAlive bool
	quorum      bool
}

// loss is when the cluster was first seen without a node. fencingOff is true if fencing has been disabled at any time
// since; enabling it again does not recover the host's instances.
type loss struct {
	at         time.Time
	fencingOff bool
}

// unfenced is the state of an unfencedHost.
type unfenced int

const (
	// notUnfenced: the host was fenced after all, is online again, or has a record of this outage.
	notUnfenced unfenced = iota
	// unconfirmed: fencing failed, and no operator has confirmed that the host is off. With unconfirmedReachable, its
	// machine is also reachable.
	unconfirmed
	unconfirmedReachable
	// confirmedReachable: an operator has confirmed that the host is off, but its machine is reachable.
	confirmedReachable
	// confirmedHeartbeat: the host is confirmed off, but Nova has a heartbeat from after the failed fencing.
	confirmedHeartbeat
	// confirmedUnprobeable: the host is confirmed off, but there is no address at which to probe it.
	confirmedUnprobeable
	// confirmedNovaUnavailable: the host is confirmed off, but Nova does not report its last heartbeat.
	confirmedNovaUnavailable
	// confirmedEarly: the host is confirmed off, but has not been unreachable for long enough.
	confirmedEarly
	// confirmedOff: the host is confirmed off, and all other evidence agrees.
	confirmedOff

	// awaited: the host is being fenced or recorded, or has not been unreachable for long enough. It is not reported
	// yet.
	awaited
	// lostWithoutFencing and lostWithoutQuorum: the cluster has lost the host, and does not fence it.
	lostWithoutFencing
	lostWithoutQuorum
	// notRecorded: a fencing has succeeded, and no hook was called.
	notRecorded
	// resetAlive: the watchdog timeout has expired, but the machine has since been reachable or sent a heartbeat.
	resetAlive
	// resetUnproven: the watchdog timeout has expired, but the machine cannot be probed, or Nova is unavailable or has
	// the host up.
	resetUnproven
	// resetOff: the watchdog timeout has expired, and all other evidence agrees.
	resetOff
	// rebooted: the host is online again without a record, and its guests are off.
	rebooted
)

// judge classifies the host. Evacuating a running host causes split brain, and no success in the fencing history proves
// that it is off (see cluster.Fencing). So confirmedOff requires all evidence to agree: an operator confirmed the
// fencing after it failed, the machine is unreachable, and Nova's last heartbeat predates the failure.
func (u unfencedHost) judge() unfenced {
	novaKnows := u.novaKnows()
	lastBeat := history.Stamp(u.nova.Service.Updated)
	_, confirmed := u.failureAndConfirmation(u.fencings)
	failedSince, confirmedSince := u.failureAndConfirmation(slices.DeleteFunc(slices.Clone(u.fencings), func(f cluster.Fencing) bool {
		return !novaKnows || u.clock.LocalFencing(f.Completed).PossiblyBefore(lastBeat)
	}))
	if !failedSince.IsZero() { // a failure since the last heartbeat voids older confirmations
		confirmed = confirmedSince
	}
	switch {
	case u.online(), u.recorded():
		return notUnfenced
	case u.failed().IsZero():
		return u.judgeUnrecorded()
	case confirmed.IsZero() && u.probe.On():
		return unconfirmedReachable
	case confirmed.IsZero():
		return unconfirmed
	case u.probe.On():
		return confirmedReachable
	case u.probe == cluster.NotProbed:
		return confirmedUnprobeable
	case !novaKnows:
		return confirmedNovaUnavailable
	case confirmedSince.IsZero():
		return confirmedHeartbeat
	case !u.looksDead():
		return confirmedEarly
	}
	return confirmedOff
}

// novaKnows reports whether Nova has provided the host's last heartbeat.
func (u unfencedHost) novaKnows() bool {
	return u.novaAnswered && u.nova.State == hostname.Unique && !u.nova.Service.Partial
}

// looksDead reports whether the machine is unreachable, and Nova has had no heartbeat from the host for a minute.
func (u unfencedHost) looksDead() bool {
	return u.unreachable && !u.nova.Service.Up && u.clock.Time(u.now).Sub(history.Stamp(u.nova.Service.Updated)) >= history.HeartbeatTimeout
}

// off reports whether a host in this state is to be recorded.
func (u unfenced) off() bool { return u == confirmedOff || u == resetOff }

// failed returns when a fencing first failed after the last success of a device, or the zero time.
func (u unfencedHost) failed() time.Time {
	failed, _ := u.failureAndConfirmation(u.fencings)
	return failed
}

// failureAndConfirmation examines the fencings after the last success of a device. failed is when one first failed, and
// confirmed is when an operator last confirmed after that failure that the host is off. Either may be zero.
func (u unfencedHost) failureAndConfirmation(fencings []cluster.Fencing) (failed, confirmed time.Time) {
	for _, f := range slices.Backward(fencings) { // oldest first
		switch {
		case u.record != nil && f.Completed.Before(u.record.Updated): // the record covers this fencing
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
func (u unfencedHost) online() bool { return u.node.Live() && (!u.node.Remote || u.probe.On()) }

// recorded reports whether the host's record already covers this outage. While the record has the host off, another
// fencing is only a retry by Pacemaker.
func (u unfencedHost) recorded() bool {
	return u.record != nil && (u.record.Err != nil || u.record.Unfinished() || u.record.Power == record.PowerOff)
}

// message returns the status for a host in this state: the problem, what happens next, and what an operator can do.
// node is the host's name in the cluster, and host its name in Nova. instances is its number of instances, or negative
// if unknown.
func (u unfenced) message(node, host string, instances int) blocker {
	count, all := fmt.Sprintf("%d instances are on it", instances), fmt.Sprintf("its %d instances", instances)
	switch {
	case instances < 0:
		count, all = "It may have instances", "its instances"
	case instances == 1:
		count, all = "1 instance is on it", "its instance"
	}
	failed, confirmed := "The cluster could not power off "+node, "An operator has confirmed that "+node+" is off"
	off := "Power it off manually, and verify that it is off: an instance still running there would run on two hosts and can corrupt its disk. " +
		"Then run: stonith_admin --confirm=" + node
	manualAction := "If its power is off, run: nova-evac host --i-have-powered-it-off " + host
	remain := fmt.Sprintf("nova-evac leaves %s there, because a guest may still be running.", all)
	switch u {
	case unconfirmed:
		return blocker{
			Reason:  record.ReasonFencingFailed,
			Problem: failed + ". " + count + ".",
			Next:    "nova-evac evacuates it once it is confirmed off.",
			Action:  off,
		}
	case unconfirmedReachable:
		return blocker{Reason: record.ReasonFencingFailed,
			Problem: failed + ", and the machine still responds.", Next: remain, Action: off}
	case confirmedReachable:
		return blocker{Reason: record.ReasonFencingFailed,
			Problem: confirmed + ", but it still responds.", Next: remain, Action: off}
	case confirmedHeartbeat:
		return blocker{
			Reason:  record.ReasonFencingFailed,
			Problem: confirmed + ", but Nova has received a heartbeat from it since its fencing failed.",
			Next:    remain,
			Action:  manualAction,
		}
	case confirmedUnprobeable:
		return blocker{Reason: record.ReasonFencingFailed,
			Problem: confirmed + ", but nova-evac has no way to probe the machine.", Next: remain, Action: manualAction}
	case confirmedNovaUnavailable:
		return blocker{
			Reason:  record.ReasonFencingFailed,
			Problem: confirmed + ", but Nova does not report its last heartbeat.",
			Next:    "nova-evac waits for Nova.",
			Action:  manualAction,
		}
	case confirmedEarly, confirmedOff:
		return record.NoActionNeeded(record.ReasonFencingFailed, confirmed+".", fmt.Sprintf("nova-evac evacuates %s when it has been unreachable for a minute.", all))
	}
	return u.unrecordedMessage(node, host, count)
}
