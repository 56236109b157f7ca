package evacuate

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
)

// Attempt is the state of this process's evacuation requests for one instance. It is kept in memory only: if the
// process dies, the next owner waits instead (see Situation.InFlight).
type Attempt struct {
	// Pending is true while the request has no response.
	Pending bool
	// Dest is the host that the request names, or empty.
	Dest string
	// Answered is when this process noticed the last response, or its loss.
	Answered time.Time
	// Lost is open if the response was lost and the request may still take effect.
	Lost history.InFlightWindow
	// LastRecord is the highest id among the instance's evacuation records when the request was submitted. A record
	// with a higher id belongs to the request.
	LastRecord int
	// GuestOn is the host on which a hypervisor or a monitor found a guest that Nova does not know about. It is kept
	// here because a host that consumes an old message overwrites the instance's fault.
	GuestOn string
	// NoGuest is the evacuation whose destination checked for a guest of the instance and found none. That also rules
	// out guests of earlier evacuations to that host.
	NoGuest history.Evacuation
	// AllocatedSince is when placement first showed the instance on another host, although Nova has no evacuation of it.
	AllocatedSince time.Time
	// Stop is true if the instance has to be stopped once it has arrived.
	Stop bool
	// Finished is true once the result of the request is known.
	Finished bool
	// Failures counts the finished attempts that failed. Excused counts those of them that do not lengthen the backoff:
	// the cause may have been their destination's, and another host was yet to be tried.
	Failures, Excused int
	// FirstSent is when the first request was submitted. NotBefore is the earliest time for a retry. Cleared is when an
	// obstacle ended after the last request, or zero.
	FirstSent, NotBefore, Cleared time.Time
	// Refused is true if the last request returned any error, and Err is Nova's message for it. Declined is true if
	// Nova understood the request and rejected it.
	Refused, Declined bool
	Err               string
	// Forbidden is true if the last response was a refusal by Nova's policy.
	Forbidden bool
	// Conflict is true once Nova has refused a request because of the instance's state or task.
	Conflict bool
	// RejectedHosts are the named destinations that Nova's API did not accept.
	RejectedHosts []string
	// Named are the destinations that requests have named since the last failed rebuild. Usually each has rejected the
	// instance.
	Named []string
}

// maxExcused is how many hosts may fail an instance before its backoff grows. A fault does not show whether its cause is
// the destination's. But the more hosts have failed, the less likely that is, and each attempt moves ports and volumes.
const maxExcused = 16

// lockedDiskBackoff is the longest backoff while a disk is locked. Nothing in Nova shows that the lock has ended.
const lockedDiskBackoff = time.Minute

// failed returns the attempt with one more failure, and its backoff.
func (a Attempt) failed(p settings.Policy, now time.Time) Attempt {
	a.Failures++
	a.NotBefore = now.Add(p.Backoff(a.Failures - a.Excused))
	return a
}

// newerThan reports whether the response is pending or came after began, so that a poll that began then cannot show the
// request's result.
func (a Attempt) newerThan(began time.Time) bool { return a.Pending || !a.Answered.Before(began) }

// lost reports whether the request may still be in flight: its response was lost, and Nova shows no record of it.
func (a Attempt) lost(inst history.Instance) bool {
	return a.Lost.Open() && !inst.HasEvacuationAfter(a.LastRecord)
}

// UpdateAttempts returns s.Attempts updated from the latest snapshot. If an instance remains on the host with no
// evacuation in progress, its attempt has failed and the retry is delayed by a backoff. If only the destination died,
// no failure is counted and there is no backoff.
func UpdateAttempts(s Situation, p settings.Policy) map[string]Attempt {
	updated := map[string]Attempt{}
	for _, i := range s.History.Instances {
		if a, tried := s.Attempts[i.Server.ID]; tried {
			a = a.update(i, s, p)
			if i.WasDeclaredDead() && i.HasEvacuationAfter(a.LastRecord) { // an operator has asked for the retry
				a.NotBefore = time.Time{}
			}
			updated[i.Server.ID] = a
		}
	}
	for id, a := range s.Attempts {
		if !s.History.HasInstance(id) && a.newerThan(s.History.Began) {
			updated[id] = a
		}
	}
	return updated
}

// update returns the attempt updated from the snapshot of its instance.
func (a Attempt) update(i history.Instance, s Situation, p settings.Policy) Attempt {
	if a.newerThan(s.History.Began) || a.Finished || i.Server.Partial {
		return a
	}
	a.Lost = a.Lost.Advance(s.Writes, s.Now, p.APITimeout)
	if i.InProgress || a.lost(i) {
		return a
	}
	a.Finished, a.Lost = true, history.InFlightWindow{}
	a.GuestOn = a.guestOn(i)
	if none := i.NoGuestProof(); none != nil && none.Dest == i.Guest.Host && i.HasEvacuationAfter(a.LastRecord) {
		a.NoGuest = *none
	}
	recorded, mayMoveOn := i.HasEvacuationAfter(a.LastRecord), !a.guest(i, s.History).MayRun()
	if recorded && i.RebuildFailed() {
		a.Named = nil
	}
	switch {
	case !recorded:
		return a.failed(p, s.Now)
	case mayMoveOn && i.DestinationRejected(): // nova-evac chose an unsuitable host, which is not the instance's failure
	case mayMoveOn && i.RebuildFailed() && a.Excused < maxExcused && s.hasUntriedHost(i):
		a.Failures, a.Excused, a.NotBefore = a.Failures+1, a.Excused+1, s.Now.Add(p.RetryMin)
	case mayMoveOn && i.RebuildFailed() && history.IsDiskLocked(i.Server):
		a = a.failed(p, s.Now)
		a.NotBefore = slices.MinFunc([]time.Time{a.NotBefore, s.Now.Add(lockedDiskBackoff)}, time.Time.Compare)
	case i.Failed, i.Last.Events.Err != "":
		return a.failed(p, s.Now)
	}
	return a
}

// guestOn returns the host on which a hypervisor has found a guest of the instance, or "".
func (a Attempt) guestOn(i history.Instance) string {
	none := i.NoGuestProof()
	switch {
	case i.Guest.Exists && i.Guest.Host != "":
		return i.Guest.Host
	case none != nil && none.Dest == a.GuestOn && i.HasEvacuationAfter(a.LastRecord):
		return ""
	}
	return a.GuestOn
}
