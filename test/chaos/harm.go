package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- harm, and the event that has caused it

// The kinds of harm besides those of novasim, such as novasim.SplitBrain.
const (
	guestsFenced  = "guests_fenced"  // a supervisor has powered a host off on which guests ran
	guestRebooted = "guest_rebooted" // a supervisor has rebooted a guest that ran
	unreported    = "unreported"     // an instance was down for long, and status did not say so

	// How an instance is at the end, when all hosts have returned and operators have followed all advice.
	leftInError   = "left_in_error"
	leftInTask    = "left_in_task"
	leftStopped   = "left_stopped"    // it ran when its host failed
	leftRunning   = "left_running"    // its user had stopped it
	leftDown      = "left_down"       // in any other way
	leftTwoGuests = "left_two_guests" // and status does not name it
)

// cause is the kind of event that has caused harm.
type cause string

const (
	unexplained cause = "unexplained"

	// A starting nova-compute did it. harm.start tells which.
	queuedRequest cause = "a user's queued request"
	queuedRebuild cause = "a queued rebuild"
	earlyBoot     cause = "nova-compute's start"

	otherEvacuator cause = "another evacuator"
	// A supervisor's request or power-on did it, because of what another evacuator had done.
	metEvacuator        cause = "our step after another evacuator's"
	overdueMetEvacuator cause = "our overdue request after another evacuator's"

	userRequest     cause = "a user's request"
	bootInFlight    cause = "a boot while a request was in flight"
	overdueRequest  cause = "a request that outlived api_timeout"
	operatorRetry   cause = "retry of a live rebuild"
	droppedRequest  cause = "a dropped request"
	droppedRevert   cause = "a dropped revert"
	newRecord       cause = "a forgotten or replaced record"
	userRebuild     cause = "a user's rebuild"
	stopInterrupted cause = "a fault before the stop"
	justStarted     cause = "a guest that had just started"
	lostPowerOn     cause = "a rollback of the CIB during a boot"
	noFailover      cause = "a stopped nova-compute"
)

// harm is something that nova-evac exists to prevent, whoever is to blame.
type harm struct {
	kind, instance, what string
	cause                cause
	// event is the request or the start of nova-compute that did it. other is the one that it has collided with.
	event, other novasim.Cause
	// start is the start of nova-compute behind event, if there is one.
	start computeStart
	// executedAfter is the last start of the nova-compute that has started a second guest for a user.
	executedAfter computeStart
	// loggedAsShelved: the instance is shelved, and a supervisor has logged how to repair it.
	loggedAsShelved bool
	// afterKnownLimit: an exemption covers the split brain that has left two guests, and the site has no instance monitors.
	afterKnownLimit bool
	// isOfGuardedDisk: the instance has a disk that is no volume, at a site with just the recommended configuration.
	isOfGuardedDisk bool
}

func (h harm) String() string {
	return fmt.Sprintf("%s: %.8s: %s; by %s (%v; other event: %v)", h.kind, h.instance, h.what, h.origin(), h.event, h.other)
}

// origin names the cause, and who has started the nova-compute behind it.
func (h harm) origin() string {
	if h.start.host == "" {
		return string(h.cause)
	}
	return fmt.Sprintf("%s, after %v", h.cause, h.start)
}

// request is what the simulation knows of an evacuation that a supervisor has requested.
type request struct {
	cluster *world
	// inFlight is how long it took until Nova accepted it.
	inFlight time.Duration
	// blind: a neighbour had sent the instance after the list on which the request rests.
	blind bool
	// fencing is the fencingOf the source then.
	fencing string
}

// isOverdue reports whether the request has outlived api_timeout.
func (r request) isOverdue() bool {
	return r.cluster != nil && r.inFlight > r.cluster.config.apiTimeout()
}

// ledger holds a run's harm, and the events that can explain it. Its times are by Nova's clock.
type ledger struct {
	mu           *sync.Mutex
	harms        []harm
	starts       []computeStart
	requests     map[string]request     // by id
	retried      map[string][]time.Time // when operators ran retry, by instance
	forgot       map[string]time.Time   // when an operator last ran forget, by host
	userRequests map[string][]string    // the requests of users, by instance
	// loggedAsShelved are the instances for which a supervisor has logged remedy.ShelvedInError.
	loggedAsShelved map[string]bool
	operatorActions map[string]bool // what operators had to do
}

func newLedger() ledger {
	return ledger{mu: &sync.Mutex{}, requests: map[string]request{}, retried: map[string][]time.Time{}, forgot: map[string]time.Time{},
		userRequests: map[string][]string{}, loggedAsShelved: map[string]bool{}, operatorActions: map[string]bool{}}
}

func (l *ledger) update(change func(*ledger)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(l)
}

// startOf returns the last start of a host's nova-compute up to a moment.
func (l *ledger) startOf(host string, until time.Time) computeStart {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range slices.Backward(l.starts) {
		if s.host == host && !s.at.After(until) {
			return s
		}
	}
	return computeStart{}
}

func (l *ledger) request(c novasim.Cause) request {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.requests[c.Request]
}

// retriedBetween reports whether an operator ran retry for an instance between two moments.
func (l *ledger) retriedBetween(id string, a, b time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.retried[id], func(at time.Time) bool { return at.After(a) != at.After(b) })
}

// forgottenSince reports whether an operator has run forget for one of some hosts since about a moment.
func (l *ledger) forgottenSince(hosts []string, since time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(hosts, func(host string) bool { return l.forgot[host].After(since.Add(-apiTime)) })
}

// userStarted reports whether a user has asked for an instance to run.
func (l *ledger) userStarted(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.userRequests[id], "start") || slices.Contains(l.userRequests[id], "reboot")
}

// userEnded reports whether a user's last request for an instance was to end its guest. A rebuild does not count,
// because Nova leaves a stopped instance stopped.
func (l *ledger) userEnded(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	asked := slices.DeleteFunc(slices.Clone(l.userRequests[id]), func(action string) bool { return action == "rebuild" })
	return len(asked) > 0 && slices.Contains([]string{"stop", "shelve", "delete"}, asked[len(asked)-1])
}

// noteHarm records harm, once for each kind, instance and cause.
func (w *world) noteHarm(h harm) {
	known := false
	w.env.ledger.update(func(l *ledger) {
		known = slices.ContainsFunc(l.harms, func(o harm) bool {
			return o.kind == h.kind && o.instance == h.instance && o.origin() == h.origin() && exemptionOf(o) == exemptionOf(h)
		})
		if !known {
			l.harms = append(l.harms, h)
		}
	})
	if !known {
		w.log("HARM: %v", h)
	}
}

// needsOperator notes that an operator had to do something before all was well.
func (w *world) needsOperator(what string) {
	w.env.ledger.update(func(l *ledger) { l.operatorActions[what] = true })
}

// allHarm returns the harm of a run. If operators have had their time, that includes the state in which instances are
// left, whether or not the schedule has finished.
func (w *world) allHarm(attended bool) (all []harm) {
	for _, b := range slices.Concat(w.cloud.Report().Breaches, w.cloud.EarlyDeletions()) {
		if b.Kind != novasim.Lost { // see damage
			what := fmt.Sprintf("%s, at %.3f s", b.What, b.At.Sub(w.novaBegan).Seconds())
			h := w.env.diagnose(b.Kind, b.Instance, what, b.Causes...)
			if h.by(userRequest) {
				h.executedAfter = w.env.ledger.startOf(b.Host, b.At)
			}
			w.noteHarm(h)
		}
	}
	// A schedule that does not finish ends before its hosts are to return.
	records, _ := w.records.Query(context.Background())
	for _, i := range w.cloud.State().Instances {
		if h, harmed := w.damage(i); harmed && (attended && !w.awaitsHost(i, records) || h.kind == novasim.Lost) {
			w.noteHarm(h)
		}
	}
	if attended {
		w.noteUnnamedGuests()
	}
	w.env.ledger.update(func(l *ledger) { all = slices.Clone(l.harms) })
	return all
}

// reactionTime is how long before its request a supervisor may have read the facts on which it rests.
const reactionTime = time.Minute

// diagnose finds the cause of harm. events are the event that did it and, if there is one, the event that had started
// the other guest or evacuation. Nothing else of the instance's past counts.
func (s *surroundings) diagnose(kind, instance, what string, events ...novasim.Cause) harm {
	events = append(slices.Clone(events), novasim.Cause{}, novasim.Cause{})
	h := harm{kind: kind, instance: instance, what: what, event: events[0], other: events[1]}
	// An evacuation has met what a starting nova-compute did too late for the sender to see it.
	if h.event.Action == "evacuate" && h.event.Host == "" && h.other.Host != "" && kind != novasim.SourceAlive &&
		h.other.Started.After(h.event.Accepted.Add(-reactionTime)) {
		h.event, h.other = h.other, h.event
	}
	if h.event.Host != "" {
		h.start = s.ledger.startOf(h.event.Host, h.event.Started)
	}
	if w := s.first; w != nil {
		h.isOfGuardedDisk = w.config == recommendedConfig && w.cloud.Instance(instance).HasHostDisk
	}
	h.cause = s.causeOf(h)
	return h
}

func (s *surroundings) causeOf(h harm) cause {
	ours, others := s.ledger.request(h.event), s.ledger.request(h.other)
	evacuations := h.event.Action == "evacuate" && h.other.Action == "evacuate"
	switch collision := s.collisionCause(h); {
	case collision != "":
		return collision
	case h.event.Action == "resetState" && s.ledger.retriedBetween(h.instance, h.event.Accepted.Add(-time.Second), h.event.Accepted):
		return operatorRetry
	case evacuations && h.event.Host == "" && s.ledger.retriedBetween(h.instance, h.event.Accepted, h.other.Accepted):
		return operatorRetry
	case ours.isOverdue() || others.isOverdue():
		return overdueRequest
	case s.bootedInFlight(h.event, h.other):
		return bootInFlight
	case h.is(novasim.SplitBrain) && h.event.Action == novasim.ComputeStart && h.event.Started.Before(h.other.Accepted) &&
		s.bootedInFlight(h.other, h.event): // diagnose has put the start first
		return bootInFlight
	case h.event.Host == "" && strings.HasPrefix(h.event.Request, "req-user-"):
		return userRequest
	case h.event.Host == "":
		return unexplained
	case h.event.Action == novasim.ComputeStart:
		return earlyBoot
	case h.event.Action == "evacuate":
		return queuedRebuild
	}
	return queuedRequest
}

// bootedInFlight reports whether the guest that a supervisor's request has met was started on a host without a gate that
// was powered on while the request was in flight, or too shortly before to be seen.
func (s *surroundings) bootedInFlight(evacuation, guest novasim.Cause) bool {
	r, start := s.ledger.request(evacuation), s.ledger.startOf(guest.Host, guest.Started)
	return r.cluster != nil && start.unsupervised() && start.poweredOn.After(evacuation.Accepted.Add(-r.inFlight-time.Second))
}

// clusterOf returns the cluster that a host belongs to.
func (s *surroundings) clusterOf(host string) *world {
	if s.second != nil && s.second.machines[host] != nil {
		return s.second
	}
	return s.first
}
