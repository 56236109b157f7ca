// Package evacuate moves the instances of one dead compute host to other hosts.
//
// Package history says what a look at Nova means. From that, the pure function Decide makes
// a plan. The loop Engine.Run asks Nova and sends the requests. It remembers only its
// own requests: a new owner needs the host's record and a look at Nova, nothing else.
package evacuate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Nova is what an evacuation asks of Nova. *nova.Client is one.
type Nova interface {
	// Ready prepares the next request, so that it can be sent at once: it gets a token and Nova's version.
	Ready(ctx context.Context) error
	Services(ctx context.Context) ([]nova.Service, error)
	ForceDown(ctx context.Context, service nova.Service, reason string) error
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Rebuilding(ctx context.Context, host string) ([]string, error)
	Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error)
	EvacuationsOf(ctx context.Context, id string) ([]nova.Migration, error)
	LiveMigrations(ctx context.Context, host string, died time.Time) (map[string]string, error)
	Evacuate(ctx context.Context, id, dest string) error
	CanEvacuateStopped(ctx context.Context) (bool, error)
	EvacuateStopped(ctx context.Context, id, dest string) error
	Reset(ctx context.Context, id, vmState string) error
	Actions(ctx context.Context, id string) ([]nova.Action, error)
	Stop(ctx context.Context, id string) error
	AllocatedHosts(ctx context.Context, id string) ([]string, error)
	RebuildEvents(ctx context.Context, id string, created time.Time) (nova.RebuildEvents, error)
	Aggregates(ctx context.Context) ([]nova.Aggregate, error)
	Image(ctx context.Context, id string) (nova.Image, error)
	RootOnVolume(ctx context.Context, server nova.Server) (bool, error)
	Skew() nova.Skew
}

// Progress is what an evacuation reports after every look at Nova, and after it has sent more between two looks.
type Progress struct {
	record.Counts
	InFlight int
	// Messages is what an operator has to know, the most important first.
	Messages []record.Message
	// Held counts the instances that are not sent because they may run on the host, and
	// Source says why. Begun is true if other instances were sent in this generation.
	Held   int
	Source SourceState
	Begun  bool
	// NoCapacity counts the instances that still wait after the scheduler has found no host for them.
	NoCapacity int
	// Unanswered counts the instances that were sent and that Nova does not show as under way yet.
	// Unconfirmed counts those that may have been: an answer was lost, or an earlier owner has died.
	Unanswered, Unconfirmed int
	// Instances are the verdicts on the instances that are still on the host.
	Instances []Verdict
	// Why says, by instance, why an instance is not under way.
	Why map[string]record.Message
}

// Engine evacuates one host. Its fields are set before Run.
type Engine struct {
	// Host is Nova's name of the host, as package hostname has found it.
	Host string
	// Marker and Doubt are those of the host's record, as claimed. Prior is the claim that the record had before.
	Marker      record.NovaMarker
	PriorClaim  string
	Unconfirmed bool

	// Fenced returns when the host was fenced, by Nova's clock. told is the witness
	// in Nova's service of the host. nil: this machine has stamped Witness.Since.
	Fenced func(clock history.Clock, told record.NovaMarker) history.FencingTime

	Nova   Nova
	Policy Policy
	// PollInterval returns the least pause between two looks at Nova while something is under way.
	// Run asks before each pause: a supervisor that evacuates many hosts looks less often.
	PollInterval func() time.Duration
	// Now returns the time by this machine's clock.
	Now func() time.Time
	// CheckQuorum is asked before every request that changes something. An error holds the request back and says why.
	CheckQuorum func() error
	// BeforeFirstRequest is called once, before the first instance is sent, and
	// may take long. nil: there is nothing to do first.
	BeforeFirstRequest func()
	// Source returns what is known of the host's power, given what the heartbeats of its nova-compute say. It
	// is asked at every look and before every request, so it must not wait. nil: only the heartbeats tell.
	Source func(history.Liveness) SourceState
	// Slots returns how many instances of the host may be under way now, if so many
	// hosts take instances. A lower number than before ends nothing that is under
	// way. Policy.MaxInFlight is the upper bound, and the number if Slots is nil.
	Slots func(destinations int) int
	// FencedHosts returns which hosts were fenced, for Look.PoweredOn and Look.MaybeRunning. nil: no such host is known.
	FencedHosts func([]nova.Service) (back, living map[string]bool)
	// CanReturn reports whether the host can be powered on after the evacuation. nil: it cannot.
	CanReturn func() bool
	// MachineOff reports whether the host's machine was asked and does not answer. nil: nobody can ask it.
	MachineOff func() bool
	// AdmitRequested and UnsupportedHypervisor are as in Situation.
	AdmitRequested        bool
	UnsupportedHypervisor string
	// OnProgress is called with all progress.
	OnProgress func(Progress)
	// MarkUnconfirmed is called if Nova names a claim that the record has lost: its owner may have sent
	// instances. Nothing is sent until MarkUnconfirmed returns nil, which means that the record has the doubt.
	MarkUnconfirmed func(ctx context.Context) error
	// Ledger has the requests that this process has sent for the host; nil: none.
	Ledger *Ledger
	Log    *logrus.Entry

	messages            func(Plan, Situation) []record.Message // Words, or a test's function that makes none
	fencing             history.FencingTime
	writes              history.WriteTracker   // to Nova's database
	inFlight            history.InFlightWindow // what an earlier owner may have sent
	liveMigrations      map[string]string      // where instances were being live-migrated to; nil: not asked yet
	events              map[int]fetchedEvents  // by the ids of evacuation records
	queryFailures       map[query]queryFailure
	aggregates          []nova.Aggregate      // of the host
	aggregatesFetchedAt time.Time             // when Nova has told the aggregates; zero: it has not
	images              map[string]nova.Image // the images that rules look at, by id
	rootOnVolume        map[string]bool       // by instance
	usable              map[string]bool
	capacitySince       time.Time // when Run began, or a compute host last became usable
	forceDownSent       bool      // Nova was told that the host is down, and our claim
	forcedDownConfirmed bool      // both were read back
	heartbeats          history.Heartbeats
	heartbeat           history.Liveness
	tiersBegun          map[int]bool
	closeUntil          time.Time // until then Run waits for Nova to mark all evacuations done
	heardUntil          time.Time // until then it is open whether the host's next heartbeat comes; zero before the first look
	lateUntil           time.Time // until then a request of ours may still move the stamp of the host's service, as a heartbeat does
	powerUnknownUntil   time.Time // until then it is unclear whether the host has run since its fencing
	compared            bool      // the witness in Nova was compared with the claim
	lastError           string    // the last message about looks that fail
	last                Progress
	// sending is the context of the requests that are on their way.
	// It outlives Run's context, and ends when abandon is called.
	sending     context.Context
	abandon     context.CancelFunc
	arrived     map[string]bool  // instances that have left the host and are to be stopped
	stopKnown   map[string]bool  // instances of other senders of which it is known whether they are to be stopped
	stopUnknown int              // how many there are of which that is not known yet
	orphaned    []record.Message // about deleted instances whose guest may still run on the destination
}

// fetchedEvents is what the events of an evacuation said at a moment.
type fetchedEvents struct {
	events nova.RebuildEvents
	at     time.Time
	failed bool // its record or its events say so
}

// final reports whether the events say how the evacuation has ended, so that they do not change any more.
func (t fetchedEvents) final() bool {
	return t.events.Failed || !t.events.Ended.IsZero() || t.failed && t.events.Err != ""
}

// query is a question about one instance, or about the host.
type query struct {
	instance string
	kind     queryKind
}

type queryKind int

const (
	queryAllocations queryKind = iota
	queryEvents
	queryActions
	queryRecords
	queryAggregates
	queryImage
	queryRootDisk
)

// queryFailure is the last failure of a question.
type queryFailure struct {
	err   error
	at    time.Time
	since time.Time // when it failed first
}

// Bounds of the loop.
const (
	// queryRetryInterval is the least time between two questions for the events of
	// one evacuation, and before a question that failed is asked again.
	queryRetryInterval = 15 * time.Second
	// idlePollInterval is the pause between two looks while all remaining instances wait for
	// their pauses to end. It is short, so that new capacity is noticed within seconds.
	idlePollInterval = 3 * time.Second
	// finalizeTimeout is how long Run waits at the end for Nova to mark all evacuations done. That takes moments,
	// or half a minute on a busy destination. An end that Nova's database has missed stays open for ever.
	finalizeTimeout = time.Minute
	// maxErrorBackoff is the longest pause between two looks that fail.
	maxErrorBackoff = 10 * time.Second
	// drainTimeout is how long a stopped evacuation waits for the answers to its requests.
	// It has to fit into the agent's stop, which has 20 seconds in the field.
	drainTimeout = 8 * time.Second
	// cancelTimeout is how long the evacuation then waits for the requests that it cancels.
	cancelTimeout = time.Second
)

// ErrUnanswered is part of Run's error if requests are still without
// an answer: the next owner must expect that they take effect.
var ErrUnanswered = errors.New("requests are still without an answer")

// SupersededError is Run's error if Nova names a later fencing or another owner's claim, which the record has lost.
type SupersededError struct {
	Host  string
	Found record.NovaMarker
}

// Error names the generation and the claim that Nova has.
func (e *SupersededError) Error() string {
	return fmt.Sprintf("evacuate host %s: Nova says that generation %d was claimed as %s: the record has lost that",
		e.Host, e.Found.Gen, e.Found.Claim)
}

// ErrReturned is Run's error if the host was on again before Nova was told that it
// is down, or if the host was let in meanwhile. The host only has to be enabled.
var ErrReturned = errors.New("the host is up, and nothing is left to evacuate")

// Run evacuates the host, and returns nil when nothing is left to do. It never gives a
// host up: it ends early only with ErrReturned, with a SupersededError, or when ctx ends.
func (e *Engine) Run(ctx context.Context) error {
	if e.messages == nil {
		e.messages = Messages
	}
	if e.Ledger == nil {
		e.Ledger = NewLedger(e.Policy)
	}
	e.Ledger.begin()
	e.sending, e.abandon = context.WithCancel(context.WithoutCancel(ctx))
	defer e.abandon()
	e.heartbeats, e.arrived, e.queryFailures = history.Heartbeats{}, map[string]bool{}, map[query]queryFailure{}
	e.tiersBegun, e.stopKnown, e.capacitySince = map[int]bool{}, map[string]bool{}, e.Now()
	if e.writes, e.inFlight = (history.WriteTracker{}), (history.InFlightWindow{}); e.Unconfirmed {
		e.inFlight.Since = e.Now()
	}
	failed := 0
	for {
		pause, settled, err := e.step(ctx)
		var superseded *SupersededError
		switch {
		case errors.As(err, &superseded), errors.Is(err, ErrReturned):
			return errors.Join(err, e.drained())
		case ctx.Err() != nil:
			return e.stopped(ctx)
		case settled:
			return nil
		case err != nil:
			pause = max(min(e.PollInterval()<<min(failed, 8), maxErrorBackoff), e.PollInterval())
			failed++
			e.reportError(err)
		default:
			failed = 0
			e.reportError(nil)
			pause = e.fillSlots(ctx, pause)
		}
		if !e.wait(ctx, pause) {
			return e.stopped(ctx)
		}
	}
}

// InFlightWindowClosed reports whether no request of an earlier owner can take effect any more.
func (e *Engine) InFlightWindowClosed() bool { return !e.inFlight.Open() }

// step looks once and acts on it. It returns the pause until the next look.
func (e *Engine) step(ctx context.Context) (pause time.Duration, settled bool, err error) {
	began := e.Now()
	s, err := e.situation(ctx)
	if err != nil {
		return 0, false, err
	}
	plan := Decide(s, e.Policy)
	if plan.ReadyToEnable {
		return 0, false, fmt.Errorf("evacuate host %s: %w", e.Host, ErrReturned)
	}
	if !e.forcedDownConfirmed && plan.Service.ForcedDown && !plan.ForceDown {
		e.forcedDownConfirmed = true
		e.heartbeats = history.Heartbeats{} // telling Nova may have moved updated_at until now
	}
	if plan.MaySend && plan.Count(Waiting) > 0 && e.BeforeFirstRequest != nil {
		e.BeforeFirstRequest()
		e.BeforeFirstRequest = nil
		return 0, false, nil // First may have taken long: the plan is old
	}
	if plan.TierBegins.IsZero() {
		e.tiersBegun[plan.Tier] = true
	}
	e.Ledger.observePlan(plan, s)
	if err := e.act(ctx, plan); err != nil {
		return 0, false, err
	}
	e.report(plan, s)
	if err := e.stopArrivals(ctx); err != nil {
		return 0, false, err
	}
	if plan.ForceDown && !e.forceDownSent {
		e.forceDownSent = true
		return 0, false, nil // read back at once
	}
	return e.nextPollDelay(plan, e.Now().Sub(began)), e.finished(plan.Finished && len(e.arrived) == 0, s.History), nil
}

// finished reports whether the evacuation is over. settled says that nothing
// is left to do: then Nova has finalizeTimeout to mark the evacuations done.
func (e *Engine) finished(settled bool, h history.History) bool {
	switch {
	case !settled:
		e.closeUntil = time.Time{}
		return false
	case e.closeUntil.IsZero():
		e.closeUntil = e.Now().Add(finalizeTimeout)
	}
	return h.UnfinalizedCount+e.stopUnknown == 0 || !e.Now().Before(e.closeUntil)
}

// report reports what a plan means, in numbers and in words.
func (e *Engine) report(plan Plan, s Situation) {
	p := Progress{
		Counts: record.Counts{Done: s.History.MovedCount, Total: s.History.MovedCount + len(plan.Instances),
			Failed: plan.Count(Failed), Skipped: plan.Count(Skipped)},
		InFlight: plan.Count(Sent, Rebuilding) + len(plan.Send),
		Messages: e.messages(plan, s), Instances: plan.Instances,
		Held: plan.Held, Source: s.Source, Begun: s.History.EvacuationStarted, Unanswered: plan.Count(Sent), Why: instanceMessages(plan, s),
		NoCapacity: countNoCapacity(plan, s.History), Unconfirmed: plan.Count(Unconfirmed),
	}
	if len(e.orphaned) > 0 {
		p.Messages = append(p.Messages, orphans(e.orphaned))
	}
	if n := s.History.UnfinalizedCount; n > 0 && plan.Finished {
		p.Messages = append(p.Messages, finalizingMessage(n))
	}
	if n := len(e.arrived); n > 0 {
		p.Messages = append(p.Messages, stoppingMessage(n))
	}
	// An instance that failed and is sent again still counts as failed.
	for _, i := range plan.Instances {
		if i.State == Waiting && s.Attempts[i.ID].Failures > 0 {
			p.Failed++
		}
	}
	e.emit(p)
}

// emit reports progress. An instance that was sent after the last look counts as Sent.
func (e *Engine) emit(p Progress) {
	p.Instances = slices.Clone(p.Instances)
	for n, i := range p.Instances {
		if i.State == Waiting && e.Ledger.attempts[i.ID].Pending {
			p.Instances[n].State = Sent
			p.Unanswered++
		}
	}
	e.last = p
	e.OnProgress(p)
}

// reportError logs and reports why looks fail, once for each reason.
func (e *Engine) reportError(err error) {
	text := ""
	if err != nil {
		p := e.last
		p.Messages = []record.Message{ErrorMessage(err), writeStallMessage(e.writes)}
		text = record.Join(p.Messages...).String()
		e.emit(p)
	}
	if text != e.lastError {
		e.lastError = text
		if err != nil {
			e.Log.Warn(text)
		} else {
			e.Log.Info("Nova answers again")
		}
	}
}

// nextPollDelay returns how long to wait before the next look. It is at least as long
// as the last look took: a big host must not keep nova-api busy with lists.
func (e *Engine) nextPollDelay(plan Plan, took time.Duration) time.Duration {
	pause := max(e.PollInterval(), took)
	if !plan.Finished && e.Ledger.pending == 0 && plan.Count(Sent, Rebuilding) == 0 && len(plan.Send) == 0 {
		pause = max(pause, idlePollInterval)
	}
	if plan.Count(Waiting, Unconfirmed, Failed) == len(plan.Send) {
		// All remaining instances are under way, and none waits for a slot.
		pause = max(pause, min(e.Ledger.typicalDuration/2, idlePollInterval))
	}
	if !plan.ChangesAt.IsZero() {
		pause = min(pause, max(plan.ChangesAt.Sub(e.Now()), e.PollInterval()))
	}
	return pause
}

// wait takes in answers for the given time, and at least those
// that are there already. It returns false if ctx has ended.
func (e *Engine) wait(ctx context.Context, pause time.Duration) bool {
	for len(e.Ledger.answers) > 0 {
		e.answered(<-e.Ledger.answers)
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for {
		select {
		case got := <-e.Ledger.answers:
			e.answered(got)
		case <-timer.C:
			return ctx.Err() == nil
		case <-ctx.Done():
			return false
		}
	}
}

// answered notes and logs the answer to a request.
func (e *Engine) answered(got reply) {
	e.Ledger.answered(got, e.Policy, e.Now())
	log := e.Log.WithField("instance", got.id)
	if got.request != "" {
		log = log.WithField("request_id", got.request)
	}
	if got.err != nil {
		log.Warn(got.err)
		return
	}
	log.Info("evacuation accepted")
}

// stopped returns the error of an evacuation whose context has ended.
func (e *Engine) stopped(ctx context.Context) error {
	return errors.Join(fmt.Errorf("evacuate host %s: %w", e.Host, ctx.Err()), e.drained())
}

// drained waits for the answers to the requests for at most drain. Then it cancels the requests that are left.
func (e *Engine) drained() error {
	e.await(drainTimeout)
	e.abandon()
	e.await(cancelTimeout)
	if e.Ledger.Open() {
		return fmt.Errorf("some %w", ErrUnanswered)
	}
	return nil
}

// await waits for the missing answers, at most for the limit.
func (e *Engine) await(limit time.Duration) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for e.Ledger.pending > 0 {
		select {
		case got := <-e.Ledger.answers:
			e.answered(got)
		case <-timer.C:
			return
		}
	}
}
