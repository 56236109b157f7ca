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

// unfencedHost is what is known of a compute host that the cluster has lost or fenced, and that may lack a record.
type unfencedHost struct {
	// name is the cluster's name of the host, and plug the one under which the hook records it.
	name, plug string
	// fencings are the fencings of its node since the node was last seen alive, the last one first.
	fencings []cluster.Fencing
	node     cluster.Node
	// answer is what its machine has answered. silent is true if the machine has not answered several times in a row.
	answer cluster.ProbeResult
	silent bool
	// record is the host's record; nil: it has none.
	record *cib.Stored
	// nova is the host in Nova. asked is false if Nova did not answer.
	nova         hostname.Match
	novaAnswered bool
	clock        history.Clock
	now          time.Time

	// cover is how the cluster's configuration has the host recorded.
	cover cluster.Cover
	// lost is how the cluster has lost the node; zero: it was not seen to.
	lost loss
	// answered is true if its machine has answered after its last fencing.
	answered bool
	// othersHeard is true if Nova has stored several heartbeats of another host since this host's last one.
	othersHeard bool
	quorum      bool
}

// loss is when the cluster was first seen to be without a node. fencingOff is true if fencing has been off since.
// Switching it on does not bring the host's instances back.
type loss struct {
	at         time.Time
	fencingOff bool
}

// unfenced is the state of an unfencedHost.
type unfenced int

const (
	// notUnfenced: the host was fenced after all, or is back, or its record tells of its death.
	notUnfenced unfenced = iota
	// unconfirmed: no operator has confirmed that the host is off. In unconfirmedAnswers its machine answers, too.
	unconfirmed
	unconfirmedAnswers
	// confirmedAnswers: an operator has confirmed that the host is off, but its machine answers.
	confirmedAnswers
	// confirmedHeard: the host is confirmed to be off, but Nova has heard from it since its fencing failed.
	confirmedHeard
	// confirmedUnprobeable: the host is confirmed to be off, but nobody knows how to ask its machine.
	confirmedUnprobeable
	// confirmedNovaUnavailable: the host is confirmed to be off, but Nova does not say when it last heard from it.
	confirmedNovaUnavailable
	// confirmedEarly: the host is confirmed to be off, but has not been silent for long enough.
	confirmedEarly
	// confirmedOff: the host is confirmed to be off, and everything else agrees.
	confirmedOff

	// awaited: the host is being fenced or recorded, or has not been silent for long enough. Nothing is said yet.
	awaited
	// lostWithoutFencing and lostWithoutQuorum: the cluster has lost the host, and does not fence it.
	lostWithoutFencing
	lostWithoutQuorum
	// notRecorded: a fencing has succeeded, and no hook was called.
	notRecorded
	// resetAlive: the watchdog's time is over, but the machine has answered since, or Nova has heard from the host.
	resetAlive
	// resetUnproven: the watchdog's time is over, but the machine or Nova cannot be asked, or Nova has the host up.
	resetUnproven
	// resetOff: the watchdog's time is over, and everything else agrees.
	resetOff
	// rebooted: the host is back without a record, and its guests are off.
	rebooted
)

// judge returns the state of a host. Evacuating a host that runs does the worst harm that there is. No success in the
// fencing history proves that it is off: see cluster.Fencing. So everything has to agree. After its fencing failed, an
// operator has confirmed that it is off. Its machine is silent, and Nova has heard nothing from it since before the
// failure.
func (u unfencedHost) judge() unfenced {
	told := u.novaKnows()
	heard := history.Stamp(u.nova.Service.Updated)
	_, confirmed := u.failureAndConfirmation(u.fencings)
	failedSince, confirmedSince := u.failureAndConfirmation(slices.DeleteFunc(slices.Clone(u.fencings), func(f cluster.Fencing) bool {
		return !told || u.clock.LocalFencing(f.Completed).PossiblyBefore(heard)
	}))
	if !failedSince.IsZero() { // it has failed again since Nova heard from the host: older confirmations do not count
		confirmed = confirmedSince
	}
	switch {
	case u.online(), u.recorded():
		return notUnfenced
	case u.failed().IsZero():
		return u.judgeUnrecorded()
	case confirmed.IsZero() && u.answer.On():
		return unconfirmedAnswers
	case confirmed.IsZero():
		return unconfirmed
	case u.answer.On():
		return confirmedAnswers
	case u.answer == cluster.NotProbed:
		return confirmedUnprobeable
	case !told:
		return confirmedNovaUnavailable
	case confirmedSince.IsZero():
		return confirmedHeard
	case !u.quiet():
		return confirmedEarly
	}
	return confirmedOff
}

// novaKnows reports whether Nova has said when it last heard from the host.
func (u unfencedHost) novaKnows() bool {
	return u.novaAnswered && u.nova.State == hostname.Unique && !u.nova.Service.Partial
}

// quiet reports whether the host's machine is silent, and Nova has not heard from the host for a minute.
func (u unfencedHost) quiet() bool {
	return u.silent && !u.nova.Service.Up && u.clock.Time(u.now).Sub(history.Stamp(u.nova.Service.Updated)) >= history.HeartbeatTimeout
}

// off reports whether a host in this state is to be recorded.
func (u unfenced) off() bool { return u == confirmedOff || u == resetOff }

// failed returns when a fencing first failed after the last success of a device; zero: none has.
func (u unfencedHost) failed() time.Time {
	failed, _ := u.failureAndConfirmation(u.fencings)
	return failed
}

// failureAndConfirmation returns what came after the last success of a device. failed is when a fencing first failed. confirmed is when
// an operator last confirmed after that failure that the host is off.
func (u unfencedHost) failureAndConfirmation(fencings []cluster.Fencing) (failed, confirmed time.Time) {
	for _, f := range slices.Backward(fencings) { // the last one stands first
		switch {
		case u.record != nil && f.Completed.Before(u.record.Updated): // the record tells of this fencing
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

// online reports whether the host is a live member again. A remote node has to answer, too: Pacemaker shows even a dead
// one as online while it tries to connect to it.
func (u unfencedHost) online() bool { return u.node.Live() && (!u.node.Remote || u.answer.On()) }

// recorded reports whether the host's record tells of its death already. While the record says that the host is off,
// another fencing is only Pacemaker's next try.
func (u unfencedHost) recorded() bool {
	return u.record != nil && (u.record.Err != nil || u.record.Unfinished() || u.record.Power == record.PowerOff)
}

// message says what is wrong with a host, what becomes of it, and what an operator can do. node is the cluster's name of
// the host, and host is Nova's. instances is how many it has; negative: nobody knows.
func (u unfenced) message(node, host string, instances int) blocker {
	there, all := fmt.Sprintf("%d instances are on it", instances), fmt.Sprintf("its %d instances", instances)
	switch {
	case instances < 0:
		there, all = "It may have instances", "its instances"
	case instances == 1:
		there, all = "1 instance is on it", "its instance"
	}
	failed, said := "The cluster could not cut the power of "+node, "An operator has confirmed that "+node+" is off"
	off := "Cut its power yourself, and check that it is off: an instance that still runs there would run twice. " +
		"Then run: stonith_admin --confirm=" + node
	byHand := "If its power is off, run: nova-evac host --i-have-powered-it-off " + host
	stay := fmt.Sprintf("nova-evac leaves %s there, since they may run.", all)
	switch u {
	case unconfirmed:
		return blocker{
			Reason:  record.ReasonFencingFailed,
			Problem: failed + ". " + there + ".",
			Next:    "nova-evac evacuates it once it is off for sure.",
			Action:  off,
		}
	case unconfirmedAnswers:
		return blocker{Reason: record.ReasonFencingFailed,
			Problem: failed + ", and its machine answers.", Next: stay, Action: off}
	case confirmedAnswers:
		return blocker{Reason: record.ReasonFencingFailed,
			Problem: said + ", but it answers.", Next: stay, Action: off}
	case confirmedHeard:
		return blocker{
			Reason:  record.ReasonFencingFailed,
			Problem: said + ", but Nova has heard from it since its fencing failed.",
			Next:    stay,
			Action:  byHand,
		}
	case confirmedUnprobeable:
		return blocker{Reason: record.ReasonFencingFailed,
			Problem: said + ", but nobody knows how to ask its machine.", Next: stay, Action: byHand}
	case confirmedNovaUnavailable:
		return blocker{
			Reason:  record.ReasonFencingFailed,
			Problem: said + ", but Nova does not say when it has heard from it.",
			Next:    "nova-evac waits for that.",
			Action:  byHand,
		}
	case confirmedEarly, confirmedOff:
		return record.NoActionNeeded(record.ReasonFencingFailed, said+".", fmt.Sprintf("nova-evac evacuates %s when it has been silent for a minute.", all))
	}
	return u.unrecordedMessage(node, host, there)
}
