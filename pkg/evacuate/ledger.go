package evacuate

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Ledger has the requests that this process has sent for the instances of one
// host. It alone says whether a slot is free and whether an instance may be sent.
//
// An evacuation that ends leaves its open requests in the ledger, for the next
// evacuation of the same host. If the process dies, the ledger is lost, and the next
// owner waits (see Situation.InFlight). Only one evacuation at a time uses a ledger.
type Ledger struct {
	attempts map[string]Attempt   // by instance
	sent     map[string]bool      // all instances that were sent, also those that have left
	slots    map[string]time.Time // when this process has sent each instance that has a slot; zero: another process has
	limit    int                  // how many slots there were at the last look
	newest   map[string]int       // the newest evacuation record of each instance at the last look
	queue    []Send               // what may be sent before the next look, in order
	answers  chan reply
	pending  int  // requests without an answer
	refused  bool // since the last look, an answer was not a yes
	// typicalDuration is how long an instance stays in its slot, smoothed.
	typicalDuration time.Duration
}

// reply is what came of a request.
type reply struct {
	id      string
	dest    string // the host that the request named; empty: none
	request string // Nova's id of the request; empty: there was no answer
	err     error
}

// NewLedger returns an empty ledger for evacuations by a policy.
func NewLedger(p Policy) *Ledger {
	return &Ledger{attempts: map[string]Attempt{}, sent: map[string]bool{}, slots: map[string]time.Time{},
		answers: make(chan reply, p.MaxInFlight)}
}

// Open reports whether a request may still be under way.
func (l *Ledger) Open() bool {
	for _, a := range l.attempts {
		if a.open() {
			return true
		}
	}
	return l.pending > 0
}

// open reports whether the request has no answer, or may be under way although its answer
// was lost.
func (a Attempt) open() bool { return a.Pending || a.Lost.Open() }

// begin opens the ledger for another evacuation. It forgets the
// requests that are over, as a new owner knows nothing of them either.
func (l *Ledger) begin() {
	l.slots, l.queue, l.refused = map[string]time.Time{}, nil, false
	maps.DeleteFunc(l.attempts, func(_ string, a Attempt) bool { return !a.open() })
}

// observePlan takes in a look and its plan: which slots are taken, and what may be sent as soon as one is free.
func (l *Ledger) observePlan(plan Plan, s Situation) {
	before, router := l.slots, newRouter(plan, s)
	l.slots, l.newest, l.queue, l.refused, l.limit = map[string]time.Time{}, map[string]int{}, nil, false, plan.Slots
	for id, a := range l.attempts {
		if a.open() {
			l.slots[id] = before[id]
		}
	}
	for _, send := range plan.Send {
		l.slots[send.ID] = before[send.ID]
	}
	for n, i := range plan.Instances {
		of := s.History.Instances[n]
		l.newest[i.ID] = of.NewestRecordID()
		_, taken := l.slots[i.ID]
		switch {
		case states[i.State].holdsSlot:
			l.slots[i.ID] = before[i.ID]
		case i.State != Waiting, taken, !plan.hasTurn(i), !plan.MaySend:
		case l.firstAttempt(i) && !mayHaveBeenStopped(of) && !of.MayBeStoppedByCrash() && of.Queries(history.Submit).IsZero():
			l.queue = append(l.queue, router.route(Send{ID: i.ID, Stopped: i.Decision.Stopped}, i, of))
		}
	}
}

// firstAttempt reports whether a waiting instance has had no failure
// and needs no reset. Any other instance is sent only after a look.
func (l *Ledger) firstAttempt(i Verdict) bool {
	return l.attempts[i.ID].Failures == 0 && i.Reason == NoReason && i.Reset == ""
}

// observeRebuilding takes in which instances of the host Nova was rebuilding at a moment. Any other instance
// whose request was answered before has left its slot. The next look tells what became of it.
func (l *Ledger) observeRebuilding(rebuilding []string, at time.Time) {
	for _, id := range slices.Sorted(maps.Keys(l.slots)) {
		if a, tried := l.attempts[id]; slices.Contains(rebuilding, id) || tried && (a.newerThan(at) || a.open()) {
			continue
		}
		if sent := l.slots[id]; !sent.IsZero() {
			l.typicalDuration += (at.Sub(sent) - l.typicalDuration) / 8
		}
		delete(l.slots, id)
	}
}

// more reports whether anything may be sent before the next look.
func (l *Ledger) more() bool { return len(l.queue) > 0 && !l.refused }

// next takes the next instance to send now off the queue. found is false if there is none.
// rebuilding are the instances that Nova is rebuilding: another process may have sent them.
func (l *Ledger) next(rebuilding []string) (send Send, found bool) {
	for l.more() && len(l.slots) < l.limit {
		send, l.queue = l.queue[0], l.queue[1:]
		if !slices.Contains(rebuilding, send.ID) && l.maySend(send.ID) {
			return send, true
		}
	}
	return Send{}, false
}

// maySend reports whether this process knows of no open request for an instance.
func (l *Ledger) maySend(id string) bool { return !l.attempts[id].open() }

// send notes that a request is sent; its answer comes through answers.
// stop says whether the instance is to be stopped after its arrival.
func (l *Ledger) send(id string, stop bool, now time.Time) {
	a := l.attempts[id]
	l.attempts[id] = Attempt{Pending: true, LastRecord: l.newest[id], Failures: a.Failures, Stop: stop || a.Stop,
		Conflict: a.Conflict, RejectedHosts: a.RejectedHosts, GuestOn: a.GuestOn, NoGuest: a.NoGuest}
	l.slots[id], l.sent[id] = now, true
	l.pending++
}

// answered notes the answer to a request, and now as the time at which it was noticed.
func (l *Ledger) answered(got reply, p Policy, now time.Time) {
	l.pending--
	a := l.attempts[got.id]
	a.Pending, a.Answered = false, now
	if got.err != nil {
		a = a.refused(got.err, got.dest, p, now)
		l.refused = true
	}
	l.attempts[got.id] = a
}

// refused returns the attempt after an answer that was not a yes. dest is the host that the request
// named. Nova does not find a host of another cell or one that is not discovered yet, or fails over it.
func (a Attempt) refused(err error, dest string, p Policy, now time.Time) Attempt {
	a.Refused, a.Err = true, errorText(err)
	if nova.IsConflict(err) && !a.Conflict { // no pause: if a task is in the way, the next request ends it first
		a.Finished, a.Conflict = true, true
		return a
	}
	// A 404 may be about the named host. If it is about the instance, that is deleted and the next look does not list
	// it, or the user's role may list it and not touch it.
	unknownHost := errors.Is(err, nova.ErrNotFound) && dest != "" && !slices.Contains(a.RejectedHosts, dest)
	if dest != "" && (errors.Is(err, nova.ErrNotFound) || errors.Is(err, nova.ErrAnswered) ||
		errors.Is(err, nova.ErrRefused)) {
		a.RejectedHosts = append(slices.Clip(a.RejectedHosts), dest)
	}
	switch {
	case errors.Is(err, nova.ErrUnknownOutcome):
		a.Lost = history.InFlightWindow{Since: now}
	case errors.Is(err, nova.ErrAnswered): // the next look tells what came of it
	case unknownHost, errors.Is(err, nova.ErrNotSent), errors.Is(err, nova.ErrSourceInUse):
		// The instance is not at fault, so its pause does not grow.
		a.Finished, a.NotBefore = true, now.Add(p.RetryMin)
	default:
		a.Finished, a.Declined = true, true
		a.Failures++
		a.NotBefore = now.Add(p.Backoff(a.Failures))
	}
	return a
}
