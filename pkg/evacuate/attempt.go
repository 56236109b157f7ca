package evacuate

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
)

// Attempt is what this process knows of its requests for one instance. If the
// process dies that is lost, and the next owner waits (see Situation.InFlight).
type Attempt struct {
	// Pending is true while the request has no answer.
	Pending bool
	// Answered is when this process noticed the last answer, or its loss.
	Answered time.Time
	// Lost is not zero if the answer was lost and the request may still take effect.
	Lost history.InFlightWindow
	// LastRecord is the highest id among the instance's evacuation records when
	// the request was sent. A record with a higher id belongs to the request.
	LastRecord int
	// GuestOn is the host on which a hypervisor has found a guest of the instance that Nova does not know
	// of. Nova may forget that: a host that takes up an old message overwrites the instance's fault.
	GuestOn string
	// NoGuest is the evacuation whose destination has looked for a guest of the instance,
	// and has found none. Nor is there one of an earlier evacuation to that host.
	NoGuest history.Evacuation
	// Stop is true if the instance has to be stopped once it has arrived.
	Stop bool
	// Finished is true once what came of the request is known.
	Finished bool
	// Failures counts failed attempts that are over.
	Failures int
	// NotBefore is when the instance may be sent again.
	NotBefore time.Time
	// Refused is true if the last answer was anything but a yes, and Err is that answer,
	// in Nova's words. Declined is true if Nova has understood the request and said no.
	Refused, Declined bool
	Err               string
	// Conflict is true once Nova has refused a request because of the instance's state or task.
	Conflict bool
	// RejectedHosts are the hosts that requests have named as the destination and that Nova did not take.
	RejectedHosts []string
}

// newerThan reports whether a look that began at the given time cannot show
// what came of the request: the answer came later, or has not come yet.
func (a Attempt) newerThan(began time.Time) bool { return a.Pending || !a.Answered.Before(began) }

// lost reports whether the request may still be under way: its answer was lost, and Nova shows no record of it.
func (a Attempt) lost(of history.Instance) bool {
	return a.Lost.Open() && !of.HasEvacuationAfter(a.LastRecord)
}

// UpdateAttempts returns the attempts, completed by what a new look at Nova shows of them. If an instance is
// still on the host with nothing under way, its attempt has failed, and the next one has to wait for
// a pause. If only the destination has died, the attempt counts as no failure, and there is no pause.
func UpdateAttempts(s Situation, p Policy) map[string]Attempt {
	learned := map[string]Attempt{}
	for _, i := range s.History.Instances {
		if a, tried := s.Attempts[i.Server.ID]; tried {
			learned[i.Server.ID] = a.update(i, s, p)
		}
	}
	for id, a := range s.Attempts {
		if !s.History.HasInstance(id) && a.newerThan(s.History.Began) {
			learned[id] = a
		}
	}
	return learned
}

// update returns the attempt, completed by what a look shows of its instance.
func (a Attempt) update(i history.Instance, s Situation, p Policy) Attempt {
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
	if i.HasEvacuationAfter(a.LastRecord) && i.DestinationRejected() && i.Guest.State == history.NoGuest && a.GuestOn == "" {
		return a // nova-evac has chosen an unfit host: that is no failure of the instance
	}
	if !i.HasEvacuationAfter(a.LastRecord) || i.Failed || i.Last.Events.Err != "" {
		a.Failures++
		a.NotBefore = s.Now.Add(p.Backoff(a.Failures))
	}
	return a
}

// guestOn returns the host on which a hypervisor has found a guest of the instance, or nothing.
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
