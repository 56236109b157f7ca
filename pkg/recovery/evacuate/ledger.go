package evacuate

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Ledger tracks the requests that this process has submitted for the instances of one host. It is the sole authority on
// whether a slot is free and whether an instance may be submitted.
//
// Open requests remain in the ledger when an evacuation ends, for the next evacuation of the same host. If the process
// dies, the ledger is lost, and the next owner waits (see Situation.InFlight). Only one evacuation at a time may use a
// ledger.
type Ledger struct {
	attempts map[string]Attempt        // by instance
	sent     map[string]bool           // all submitted instances, including those that have moved
	slots    map[string]time.Time      // submission time of each slot's instance; zero if another process submitted it
	limit    int                       // number of slots at the last poll
	wave     wave                      // as of the last poll
	newest   map[string]int            // newest evacuation record id of each instance at the last poll
	leftAPI  map[string]history.Answer // see history.Snapshot.Answered
	queue    []Send                    // what may be submitted before the next poll, in order
	answers  chan reply
	pending  int  // requests without a response
	refused  bool // a request has failed since the last poll
	// typicalDuration is a moving average of how long an instance holds its slot.
	typicalDuration time.Duration
}

// reply is the result of an evacuation request.
type reply struct {
	id      string
	dest    string // the destination that the request named, if any
	request string // Nova's request id; empty if there was no response
	guestOn string // the host whose domain of the instance has kept the request from being sent, if any
	// isAllocated is true if an allocation that Nova does not explain has kept the request from being sent.
	isAllocated bool
	err         error
}

// NewLedger returns an empty ledger sized for p.MaxInFlight.
func NewLedger(p settings.Policy) *Ledger {
	return &Ledger{attempts: map[string]Attempt{}, sent: map[string]bool{}, slots: map[string]time.Time{},
		leftAPI: map[string]history.Answer{}, answers: make(chan reply, p.MaxInFlight)}
}

// Open reports whether any request may still be in flight.
func (l *Ledger) Open() bool {
	for _, a := range l.attempts {
		if a.open() {
			return true
		}
	}
	return l.pending > 0
}

// open reports whether the request is pending, or may still take effect after its response was lost.
func (a Attempt) open() bool { return a.Pending || a.Lost.Open() }

// begin prepares the ledger for another evacuation. It drops finished requests, which a new owner would not know about
// either.
func (l *Ledger) begin() {
	l.slots, l.queue, l.refused = map[string]time.Time{}, nil, false
	maps.DeleteFunc(l.attempts, func(_ string, a Attempt) bool { return !a.open() })
}

// observePlan rebuilds, from a poll and its plan, the occupied slots and the queue of instances to submit as slots
// become free.
func (l *Ledger) observePlan(plan Plan, s Situation) {
	before, router := l.slots, newRouter(plan, s)
	l.slots, l.newest, l.refused, l.limit = map[string]time.Time{}, map[string]int{}, false, plan.Slots
	l.queue, l.wave = make([]Send, 0, plan.Count(record.InstanceWaiting)), newWave(plan, s)
	for id, a := range l.attempts {
		if a.open() {
			l.slots[id] = before[id]
		}
	}
	for _, send := range plan.Send {
		l.slots[send.ID] = before[send.ID]
	}
	for n, i := range plan.Instances {
		inst := s.History.Instances[n]
		if len(inst.Evacuations) > 0 {
			l.newest[i.ID] = inst.NewestRecordID()
		}
		_, taken := l.slots[i.ID]
		switch {
		case states[i.State].holdsSlot:
			l.slots[i.ID] = before[i.ID]
		case !i.isReady(), taken, !plan.hasTurn(i), !plan.MaySend:
		case l.firstAttempt(i) && !mayHaveBeenStopped(inst) && !isResized(inst.Server) &&
			!inst.MayBeStoppedByCrash() && inst.Queries(history.Submit).IsZero():
			l.queue = append(l.queue, router.route(Send{ID: i.ID, Stopped: i.Decision.Stopped}, i, inst))
		}
	}
	// Slot polls cannot time rebuilds that end together. Without a queue there are none, and the end is noticed late.
	ended := slices.Sorted(maps.Keys(before))
	if len(l.queue) > 0 && !slices.ContainsFunc(ended, s.History.HasInstance) {
		for _, id := range ended {
			l.noteDuration(before[id], s.History.Began)
		}
	}
}

// firstAttempt reports whether a waiting instance has had no failure and needs no reset. Any other instance is
// submitted only after a full poll.
func (l *Ledger) firstAttempt(i Verdict) bool {
	return l.attempts[i.ID].Failures == 0 && i.Reason == NoReason && i.Reset == ""
}

// observeRebuilding frees slots, given the instances that Nova was rebuilding at the given time. Any other instance
// whose request was answered before then releases its slot. The next poll shows its result.
func (l *Ledger) observeRebuilding(rebuilding []string, at time.Time) {
	for _, id := range slices.Sorted(maps.Keys(l.slots)) {
		if a, tried := l.attempts[id]; slices.Contains(rebuilding, id) || tried && (a.newerThan(at) || a.open()) {
			continue
		}
		l.noteDuration(l.slots[id], at)
		delete(l.slots, id)
	}
}

// noteDuration adds to typicalDuration that an instance has released its slot. sent is as in slots.
func (l *Ledger) noteDuration(sent, released time.Time) {
	if !sent.IsZero() {
		l.typicalDuration += (released.Sub(sent) - l.typicalDuration) / 8
	}
}

// more reports whether anything may be submitted before the next poll.
func (l *Ledger) more() bool { return len(l.queue) > 0 && !l.refused }

// awaitsProgress reports whether a slot stays free while requests wait for a destination or for Cinder, as of the last
// poll. It takes a full poll to see how far they have come.
func (l *Ledger) awaitsProgress() bool {
	inFlight := l.inFlight()
	return len(inFlight) < l.limit && l.wave.headroom(inFlight) <= 0 && l.wave.count(inFlight, progress.takesBurst) > 0
}

// inFlight returns the instances that hold a slot.
func (l *Ledger) inFlight() []string { return slices.Collect(maps.Keys(l.slots)) }

// sinceLastRequest returns how long ago this process last filled one of the occupied slots, or 0 if it filled none.
func (l *Ledger) sinceLastRequest(now time.Time) time.Duration {
	var last time.Time
	for _, sent := range l.slots {
		last = timing.Later(last, sent)
	}
	return now.Sub(cmp.Or(last, now))
}

// next dequeues the next instance to submit; found is false if none may be submitted now. It skips the instances in
// rebuilding, which another process may have submitted.
func (l *Ledger) next(rebuilding []string) (send Send, found bool) {
	for l.more() && len(l.slots) < l.limit && l.wave.headroom(l.inFlight()) > 0 {
		send, l.queue = l.queue[0], l.queue[1:]
		if !slices.Contains(rebuilding, send.ID) && l.maySend(send.ID) {
			return send, true
		}
	}
	return Send{}, false
}

// maySend reports whether this process knows of no open request for an instance.
func (l *Ledger) maySend(id string) bool { return !l.attempts[id].open() }

// mayHaveForgottenRebuild reports whether an instance's allocation on another host may belong to a rebuild in progress,
// whose record a restore of Nova's database has lost. A leaked allocation looks the same, so the doubt ends when such a
// rebuild would be overdue.
func (l *Ledger) mayHaveForgottenRebuild(id string, now time.Time) bool {
	return l.newest[id] == 0 && now.Sub(cmp.Or(l.attempts[id].AllocatedSince, now)) < history.MinOverdue
}

// send records that a request is being submitted; its response arrives on l.answers.
func (l *Ledger) send(send Send, now time.Time) {
	id, a := send.ID, l.attempts[send.ID]
	l.attempts[id] = Attempt{Pending: true, Dest: send.Dest, LastRecord: l.newest[id], Failures: a.Failures,
		Stop:     send.Stop || a.Stop,
		Conflict: a.Conflict, RejectedHosts: a.RejectedHosts, GuestOn: a.GuestOn, NoGuest: a.NoGuest,
		FirstSent: cmp.Or(a.FirstSent, now), Excused: a.Excused, Named: a.Named, Forbidden: a.Forbidden,
		AllocatedSince: a.AllocatedSince}
	l.slots[id], l.sent[id] = now, true
	l.pending++
}

// answered records the response to a request, noticed at now.
func (l *Ledger) answered(response reply, p settings.Policy, now time.Time) {
	l.pending--
	a := l.attempts[response.id]
	a.Pending, a.Answered, a.Forbidden = false, now, nova.IsEvacuationForbidden(response.err)
	a.GuestOn = cmp.Or(response.guestOn, a.GuestOn)
	if response.isAllocated {
		a.AllocatedSince = cmp.Or(a.AllocatedSince, now)
	}
	switch {
	case nova.HasLeftAPI(response.err):
		l.leftAPI[response.id] = history.Answer{LastRecord: a.LastRecord, IsUndelivered: response.err != nil}
	case hasHadNoEffect(response.err): // the answer to the request before still counts
	default:
		delete(l.leftAPI, response.id)
	}
	if response.dest != "" && !errors.Is(response.err, nova.ErrNotSent) && !slices.Contains(a.Named, response.dest) {
		a.Named = append(slices.Clip(a.Named), response.dest)
	}
	if response.err != nil {
		a = a.refused(response.err, response.dest, p, now)
		l.refused = true
	}
	l.attempts[response.id] = a
}

// hasHadNoEffect reports whether a request was not sent, or was refused before Nova did anything. Nova before 23.2.2,
// 24.2.0 and 25.1.0 refuses each retry of a lost request at first, because the instance still has its task.
func hasHadNoEffect(err error) bool {
	return errors.Is(err, nova.ErrNotSent) || errors.Is(err, nova.ErrRefused) || errors.Is(err, nova.ErrSourceInUse) ||
		errors.Is(err, nova.ErrNotFound)
}

// refused returns the attempt updated for a request that returned err. dest is the destination that the request named.
// Nova does not find a host of another cell or one that is not discovered yet, or returns an error for it.
func (a Attempt) refused(err error, dest string, p settings.Policy, now time.Time) Attempt {
	a.Refused, a.Err = true, errorText(err)
	if nova.IsConflict(err) && !a.Conflict { // no backoff: if a task blocks it, the next request clears it first
		a.Finished, a.Conflict = true, true
		return a
	}
	// A 404 may refer to the named host. If it refers to the instance, either the instance is deleted and the next poll
	// will not list it, or the user's role may list it but not modify it.
	notFound := errors.Is(err, nova.ErrNotFound) || nova.IsHostOfAnotherCell(err)
	unknownHost := notFound && dest != "" && !slices.Contains(a.RejectedHosts, dest)
	if dest != "" && (errors.Is(err, nova.ErrNotFound) || errors.Is(err, nova.ErrAnswered) ||
		errors.Is(err, nova.ErrRefused)) && !a.Forbidden {
		a.RejectedHosts = append(slices.Clip(a.RejectedHosts), dest)
	}
	switch {
	case errors.Is(err, nova.ErrUnknownOutcome):
		a.Lost = history.InFlightWindow{Since: now}
	case unknownHost, errors.Is(err, nova.ErrNotSent), errors.Is(err, nova.ErrSourceInUse):
		// The instance is not at fault, so its backoff does not grow.
		a.Finished, a.NotBefore = true, now.Add(p.RetryMin)
	case errors.Is(err, nova.ErrAnswered): // the next poll shows the result
	default:
		a.Finished, a.Declined = true, true
		return a.failed(p, now)
	}
	return a
}
