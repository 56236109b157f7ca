package evacuate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Nova is the part of the OpenStack API that an evacuation uses. *nova.Client implements it.
type Nova interface {
	Cinder
	// Ready gets a token and Nova's version, so that the next request can be sent immediately.
	Ready(ctx context.Context) error
	// Services may return one list to several callers, so none may modify it.
	Services(ctx context.Context) ([]nova.Service, error)
	Conductors(ctx context.Context) ([]nova.Service, error)
	ForceDown(ctx context.Context, service nova.Service, reason string) error
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Rebuilding(ctx context.Context, host string) ([]string, error)
	Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error)
	EvacuationsOf(ctx context.Context, id string) ([]nova.Migration, error)
	LiveMigrations(
		ctx context.Context, host string, servers []nova.Server, died time.Time,
	) (map[string]nova.Migration, error)
	Evacuate(ctx context.Context, id, dest string) error
	EvacuateWithDisk(ctx context.Context, id string) error
	CanEvacuateStopped(ctx context.Context) (bool, error)
	EvacuateStopped(ctx context.Context, id, dest string) error
	Reset(ctx context.Context, id, vmState string) error
	Server(ctx context.Context, id string) (nova.Server, error)
	LastResize(ctx context.Context, id string) (nova.Resize, error)
	ConfirmResize(ctx context.Context, id string) error
	Actions(ctx context.Context, id string) ([]nova.Action, error)
	Stop(ctx context.Context, id string) error
	AllocatedHosts(ctx context.Context, id string) ([]string, error)
	RebuildEvents(ctx context.Context, id string, created time.Time) (nova.RebuildEvents, error)
	Hypervisor(ctx context.Context, host string) (nova.Hypervisor, error)
	Aggregates(ctx context.Context) ([]nova.Aggregate, error)
	Image(ctx context.Context, id string) (nova.Image, error)
	RootOnVolume(ctx context.Context, server nova.Server) (bool, error)
	CheckPlacement(ctx context.Context) error
	CheckNeutron(ctx context.Context) error
	VolumeStatuses(ctx context.Context, volumes []string) (map[string]nova.VolumeStatus, error)
	Skew() nova.Skew
}

// Progress is the state of an evacuation. It is reported after every poll, and after submissions between polls.
type Progress struct {
	record.Counts
	InFlight int
	// Messages are the status messages for the operator, the most important first.
	Messages []record.Message
	// AlertAt is when the first of the failing instances has been failing for five minutes; zero if none is failing.
	AlertAt time.Time
	// Held counts the instances that are not submitted because they may be running on the host, and Source is the power
	// state that causes this. Begun is true if other instances were submitted in this generation.
	Held   int
	Source SourceState
	Begun  bool
	// NoCapacity counts the instances that are still waiting after the scheduler found no host for them.
	NoCapacity int
	// Unanswered counts the submitted instances that Nova does not show as in progress yet. Unconfirmed counts those
	// that may have been submitted: a response was lost, or an earlier owner died.
	Unanswered, Unconfirmed int
	// Instances are the verdicts on the instances that are still on the host.
	Instances []Verdict
	// Why explains, by instance id, why an instance is not in progress.
	Why map[string]record.Message
}

// Engine evacuates one host. Set its exported fields before calling Run.
type Engine struct {
	// Host is Nova's name of the host, as resolved by package hostname.
	Host string
	// Marker and Unconfirmed come from the host's record, as claimed. PriorClaim is the record's previous claim.
	Marker      record.NovaMarker
	PriorClaim  string
	Unconfirmed bool

	// Fenced returns when the host was fenced, on Nova's clock. marker is the one on the host's service in Nova. If
	// Fenced is nil, Marker.Since must be a time of this machine.
	Fenced func(clock history.Clock, marker record.NovaMarker) history.FencingTime

	Nova Nova
	// Queues purges the RPC queues of dead destinations. If it is nil, none is purged.
	Queues Queues
	Policy settings.Policy
	// PollInterval returns the minimum interval between polls while evacuations are in progress. Run calls it before
	// each wait, so that a supervisor that evacuates many hosts can poll less often.
	PollInterval func() time.Duration
	// Now returns the time by this machine's clock.
	Now func() time.Time
	// CheckQuorum is called before every request that changes something. An error blocks the request.
	CheckQuorum func() error
	// Listed is the latest list of services that the owner has requested since it wrote its claim, or zero. If it is
	// recent, it serves to write that claim to Nova. Run then clears it, to free its memory.
	Listed ServiceList
	// BeforeFirstPoll, if not nil, is called once after that. It may wait for what Source and OnPoll are to return.
	BeforeFirstPoll func()
	// BeforeFirstRequest, if not nil, is called once before the first instance is submitted. It may take a long time.
	BeforeFirstRequest func()
	// Source returns the host's power state, given the liveness of its nova-compute. It is called at every poll and
	// before every request, concurrently, and must not block. If nil, the state is derived from heartbeats alone.
	Source func(history.Liveness) SourceState
	// Share returns how many evacuations from the host may be in flight now, given the number of usable destinations, and
	// the host's share of Burst. Lowering them cancels nothing. Policy.MaxInFlight and Burst are the upper limits, and
	// the values if Share is nil.
	Share func(destinations int) (slots, burst int)
	// OnPoll receives the services of each poll before anything is decided. The owner may update its own state then, or
	// end the evacuation. It returns what the cluster knows about fenced hosts. If OnPoll is nil, that is nothing.
	OnPoll func([]nova.Service) FencedHosts
	// Forecast returns the forecast for the instances of a host, or nil if there is none. It is called in the background,
	// until Run's context ends, and may be nil.
	Forecast func(ctx context.Context, host string) (Forecast, error)
	// Monitors asks the other hosts for their disks and guests. It is nil without instance monitors.
	Monitors instancemonitor.Monitors
	// Disks is what is known of the host's storage besides their answers.
	Disks Disks
	// Guests is how leftover guests are removed.
	Guests Guests
	// AbandonedUpTo returns the value of history.Snapshot's field. It may be nil.
	AbandonedUpTo func() int
	// LostHosts returns Situation.LostHosts. It is called before every request, so it must not block. It may be nil.
	LostHosts func([]nova.Service) []string
	// Gap returns Situation.Gap, and is called like LostHosts. It may be nil.
	Gap func([]nova.Service) history.Gap
	// CanReturn reports whether the host can be powered on after the evacuation. If nil, it cannot.
	CanReturn func() bool
	// MachineOff reports whether the host's machine was probed and is unreachable. It is nil if it cannot be probed.
	MachineOff func() bool
	// AdmitRequested is as in Situation.
	AdmitRequested bool
	// OnProgress receives every progress report.
	OnProgress func(Progress)
	// StoreProgress, if not nil, returns once the latest report is where operators see it, or that has failed.
	StoreProgress func(ctx context.Context)
	// MarkUnconfirmed is called if the Nova marker names a claim that the record has lost, whose owner may have
	// submitted requests. It must set Unconfirmed in the record. Nothing is submitted until it returns nil.
	MarkUnconfirmed func(ctx context.Context) error
	// Ledger holds the requests that this process has submitted for the host. If nil, Run creates an empty one.
	Ledger *Ledger
	// Throttle is shared by all evacuations of this process. If nil, Run creates one for this evacuation alone.
	Throttle *Throttle
	Log      *logrus.Entry

	messages            func(Plan, Situation) []record.Message // Messages, or a stub in tests
	services            []nova.Service                         // as of the last poll
	fencing             history.FencingTime
	writes              history.WriteTracker   // to Nova's database
	inFlight            history.InFlightWindow // for an earlier owner's requests
	poweredOnSince      map[string]time.Time   // see history.Snapshot
	liveMigrations      fetchedMigrations
	events              map[int]fetchedEvents    // by the ids of evacuation records
	powers              map[string]fetchedPower  // by instance
	resizes             map[string]fetchedResize // by instance
	hasRefusal          bool                     // a destination has refused a disk
	queryFailures       map[query]queryFailure
	cloud               rules.CloudFacts
	aggregatesFetchedAt time.Time // zero until the aggregates are fetched
	hypervisor          nova.Hypervisor
	forecast            Forecast
	forecasting         *forecastQuery      // the latest; nil before the first
	capacityGrew        bool                // a compute host has become usable, and the backoffs have yet to end
	capacitySince       time.Time           // when Run began, or a compute host last became usable
	obstacles           map[string]Obstacle // by instance; nil before the first check
	nextObstacleCheck   time.Time
	placementFailedAt   time.Time
	unhealthy           []string // see Situation
	forceDownSent       bool     // forced_down and our claim were written to Nova
	forcedDownConfirmed bool     // both were read back
	heartbeats          history.Heartbeats
	heartbeat           history.Liveness
	tiersBegun          map[int]bool
	closeUntil          time.Time // deadline for Nova to mark all evacuations done
	heardUntil          time.Time // until then the host's next heartbeat may still come; zero before the first poll
	lateUntil           time.Time // until then a request of ours may advance the service's updated_at, like a heartbeat
	powerUnknownUntil   time.Time // until then it is unclear whether the host has run since its fencing
	compared            bool      // the Nova marker was compared with the claim
	lastError           string    // the last message about failing polls
	last                Progress
	projects            map[string]string // their IDs, by instance
	tally               tally
	isNarrowed          bool // Situation.Width limited the last poll
	// sending is the context of the requests in flight. It outlives Run's context, and is canceled by abandon.
	sending context.Context
	abandon context.CancelFunc
	// sharedHeartbeat is a copy of heartbeat for the goroutines of those requests.
	sharedHeartbeat *atomic.Int32
	// looker is nil unless the monitors are asked. looking is the context of its questions, which end with Run.
	looker        *looker
	looking       context.Context
	hasNoteFailed bool // the last call of Disks.Note
	known         knownGroup
	// silences is Situation.Silences. Unless timesSilences, each counts as having lasted for long.
	silences      map[string]time.Time
	timesSilences bool
	// sighter is nil unless leftover guests are removed. sighting is the context of its requests, which end with Run.
	sighter     *sighter
	sighting    context.Context
	proofs      Proofs
	interrupted map[string]bool // whether each has a volume, by instance; see Verdict.IsInterrupted
	// domainAsker is nil unless the monitors are asked.
	domainAsker *domainAsker
	// purging is the context of the purges of queues, which end with Run. purges has the last one, by host.
	purging context.Context
	purges  map[string]*purge
	dropped map[history.QueuedRebuild]bool

	arrived     map[string]bool  // moved instances that must be stopped
	stopKnown   map[string]bool  // instances moved by other processes whose wanted power state is known
	stopUnknown int              // number of those whose wanted power state is not known yet
	orphaned    []record.Message // about deleted instances whose guest may still run on the destination
}

// fetchedEvents holds the events of an evacuation, and when they were fetched.
type fetchedEvents struct {
	events  nova.RebuildEvents
	at      time.Time
	erredAt time.Time // the instance's updated_at then, if it was in error
	failed  bool      // according to its record or its events
}

// final reports whether the events show how the evacuation ended, and so will not change. Those of a doubled request
// never do: its rebuilds share one result.
func (t fetchedEvents) final() bool {
	hasRebuildEnded := t.events.Failed || !t.events.Ended.IsZero()
	hasConductorGivenUp := t.failed && t.events.Err != ""
	isDoubled := t.events.Conductors > 1 || t.events.Rebuilds > 1
	return (hasRebuildEnded || hasConductorGivenUp) && !isDoubled
}

// query identifies a supplementary query about one instance or about the host.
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
	queryResize
)

// queryFailure is the latest failure of a query.
type queryFailure struct {
	err   error
	at    time.Time
	since time.Time // when it failed first
}

// Intervals and timeouts of the loop.
const (
	// queryRetryInterval is the minimum interval between two fetches of an evacuation's events, and before a failed
	// query is retried.
	queryRetryInterval = 15 * time.Second
	// idlePollInterval is the poll interval while all remaining instances are in backoff. It is short, so that new
	// capacity is noticed within seconds.
	idlePollInterval = 3 * time.Second
	// maxFollowInterval limits followInterval. It is the most by which that delays the retry of a failed rebuild, the
	// stop of an instance that was stopped, and the end of the evacuation.
	maxFollowInterval = 5 * time.Second
	// finalizeTimeout is how long Run waits at the end for Nova to mark all evacuations done. That takes moments,
	// or half a minute on a busy destination. An end that Nova's database has missed stays open for ever.
	finalizeTimeout = time.Minute
	// maxErrorBackoff is the longest backoff between failing polls.
	maxErrorBackoff = 10 * time.Second
	// drainTimeout is how long a stopped evacuation waits for responses to its requests. It has to fit into the agent's
	// stop timeout, which is 20 seconds in the field.
	drainTimeout = 8 * time.Second
	// cancelTimeout is how long the evacuation then waits for the requests that it cancels.
	cancelTimeout = time.Second
)

// ErrUnanswered is wrapped in Run's error if requests still have no response. The next owner must expect them to take
// effect.
var ErrUnanswered = errors.New("some requests are still unanswered")

// SupersededError is returned by Run if the Nova marker names a later fencing or another owner's claim, which the
// record has lost.
type SupersededError struct {
	Host  string
	Found record.NovaMarker
}

// Error names the generation and the claim that Nova has.
func (e *SupersededError) Error() string {
	return fmt.Sprintf("evacuate host %s: according to Nova, generation %d was claimed as %s, "+
		"but the record has lost that claim", e.Host, e.Found.Gen, e.Found.Claim)
}

// ErrReturned is returned by Run if the host came back up before forced_down was set, or was returned to service
// meanwhile. The host only has to be enabled.
var ErrReturned = errors.New("the host is up, and nothing is left to evacuate")

// Run evacuates the host, and returns nil when nothing remains to be done. It retries indefinitely, and ends early only
// with ErrReturned, with a SupersededError, or when ctx is done.
func (e *Engine) Run(ctx context.Context) error {
	if e.messages == nil {
		e.messages = Messages
	}
	if e.Ledger == nil {
		e.Ledger = NewLedger(e.Policy)
	}
	e.Ledger.begin()
	if e.Throttle == nil {
		e.Throttle = new(Throttle)
	}
	e.tally = tally{}
	defer e.Throttle.leave(e.Host)
	e.sending, e.abandon = context.WithCancel(context.WithoutCancel(ctx))
	defer e.abandon()
	e.sharedHeartbeat = new(atomic.Int32)
	defer e.beginPurges(ctx)()
	defer e.beginLooks(ctx)()
	e.silences, e.timesSilences = nil, true
	defer e.beginSightings(ctx, maxSilence)()
	defer e.beginDomainQuestions(ctx)()
	e.heartbeats, e.arrived, e.queryFailures = history.Heartbeats{}, map[string]bool{}, map[query]queryFailure{}
	e.tiersBegun, e.stopKnown, e.capacitySince = map[int]bool{}, map[string]bool{}, e.Now()
	if e.writes, e.inFlight = (history.WriteTracker{}), (history.InFlightWindow{}); e.Unconfirmed {
		e.inFlight.Since = e.Now()
	}
	e.claimEarly(ctx)
	e.Listed = ServiceList{}
	if e.BeforeFirstPoll != nil {
		e.BeforeFirstPoll()
	}
	failed := 0
	for {
		delay, done, err := e.step(ctx)
		var superseded *SupersededError
		switch {
		case errors.As(err, &superseded), errors.Is(err, ErrReturned):
			return errors.Join(err, e.drained())
		case ctx.Err() != nil:
			return e.stopped(ctx)
		case done:
			return nil
		case err != nil:
			delay = max(min(e.PollInterval()<<min(failed, 8), maxErrorBackoff), e.PollInterval())
			failed++
			e.reportError(err)
		default:
			failed = 0
			e.reportError(nil)
			delay = e.fillSlots(ctx, delay)
		}
		if !e.wait(ctx, delay) {
			return e.stopped(ctx)
		}
	}
}

// InFlightWindowClosed reports whether no request of an earlier owner can take effect any more.
func (e *Engine) InFlightWindowClosed() bool { return !e.inFlight.Open() }

// step polls once and executes the resulting plan. It returns the delay until the next poll, and whether the evacuation
// is finished.
func (e *Engine) step(ctx context.Context) (delay time.Duration, done bool, err error) {
	began := e.Now()
	snapshot, err := e.pollServices(ctx)
	if err != nil {
		return 0, false, err
	}
	if sent, err := e.claim(ctx, snapshot); sent || err != nil {
		return 0, false, err // read back immediately
	}
	s, err := e.situation(ctx, snapshot)
	if err != nil {
		return 0, false, err
	}
	e.addWidth(&s)
	e.addLeftovers(&s)
	plan := Decide(s, e.Policy)
	e.noteProjects(plan)
	if plan.ReadyToEnable {
		return 0, false, fmt.Errorf("evacuate host %s: %w", e.Host, ErrReturned)
	}
	if !e.forcedDownConfirmed && plan.Service.ForcedDown && !plan.ForceDown {
		e.forcedDownConfirmed = true
		e.heartbeats = history.Heartbeats{} // our own requests may have advanced updated_at until now
	}
	if plan.MaySend && plan.Count(record.InstanceWaiting) > 0 && e.BeforeFirstRequest != nil {
		e.BeforeFirstRequest()
		e.BeforeFirstRequest = nil
		return 0, false, nil // the callback may have taken long, so the plan is stale
	}
	e.purgeQueues(plan, s.History)
	if plan.TierBegins.IsZero() {
		e.tiersBegun[plan.Tier] = true
	}
	e.withdrawAdvice(ctx, plan, s)
	e.Ledger.observePlan(plan, s)
	if err := e.act(ctx, plan); err != nil {
		return 0, false, err
	}
	isHastened := e.heal(plan, s)
	e.report(plan, s)
	if err := e.stopArrivals(ctx); err != nil {
		return 0, false, err
	}
	if plan.ForceDown && !e.forceDownSent {
		e.forceDownSent = true
		return 0, false, nil // read back immediately
	}
	if isHastened {
		return 0, false, nil
	}
	return e.nextPollDelay(plan, e.Now().Sub(began)), e.finished(plan.Finished && len(e.arrived) == 0, s.History), nil
}

// finished reports whether the evacuation is over. Once done is true, meaning that nothing remains to be done, Nova has
// finalizeTimeout to mark the evacuations done.
func (e *Engine) finished(done bool, h history.History) bool {
	switch {
	case !done:
		e.closeUntil = time.Time{}
		return false
	case e.closeUntil.IsZero():
		e.closeUntil = e.Now().Add(finalizeTimeout)
	}
	return h.UnfinalizedCount+e.stopUnknown == 0 || !e.Now().Before(e.closeUntil)
}

// report builds the Progress for a plan and emits it.
func (e *Engine) report(plan Plan, s Situation) {
	p := Progress{
		Done: s.History.MovedCount, Total: s.History.MovedCount + len(plan.Instances),
		Failed: plan.Count(record.InstanceFailed), Skipped: plan.Count(record.InstanceSkipped),
		Off:      plan.countFor(OffWithDisk) + plan.countFor(NeverRan),
		Silent:   countSilent(plan, s),
		InFlight: plan.Count(record.InstanceSent, record.InstanceRebuilding) + len(plan.Send),
		Messages: e.messages(plan, s), Instances: plan.Instances,
		Held: plan.Held, Source: s.Source, Begun: s.History.EvacuationStarted,
		Unanswered: plan.Count(record.InstanceSent), Why: instanceMessages(plan, s),
		NoCapacity:  countNoCapacity(plan, s.History),
		Unconfirmed: plan.Count(record.InstanceUnconfirmed),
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
	retried, alertAt := failing(plan, s)
	p.Failed, p.AlertAt = p.Failed+retried, alertAt
	e.emit(p)
}

// emit passes p to OnProgress. Instances submitted since the last poll are reported as Sent.
func (e *Engine) emit(p Progress) {
	p.Instances = slices.Clone(p.Instances)
	for n, i := range p.Instances {
		if i.State == record.InstanceWaiting && e.Ledger.attempts[i.ID].Pending {
			p.Instances[n].State = record.InstanceSent
			p.Unanswered++
		}
	}
	e.last = p
	e.OnProgress(p)
}

// reportError reports a failed poll as progress, and logs each distinct error once. A nil err logs the recovery.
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
			e.Log.Info("Nova is responding again")
		}
	}
}

// nextPollDelay returns how long to wait before the next poll. It is at least as long as the last poll took, so that a
// large host does not keep nova-api busy with lists.
func (e *Engine) nextPollDelay(plan Plan, took time.Duration) time.Duration {
	delay := max(e.PollInterval(), took)
	if !plan.Finished && e.Ledger.pending == 0 && plan.Count(record.InstanceSent, record.InstanceRebuilding) == 0 &&
		len(plan.Send) == 0 && !plan.Paused {
		delay = max(delay, idlePollInterval)
	}
	if plan.Count(record.InstanceWaiting, record.InstanceUnconfirmed, record.InstanceFailed) == len(plan.Send) {
		// All remaining instances are in progress, and none waits for a slot.
		delay = max(delay, min(e.Ledger.typicalDuration/2, idlePollInterval))
		if !slices.ContainsFunc(plan.Instances, func(i Verdict) bool { return i.NotBegun }) { // it may need a retry
			delay = max(delay, e.followInterval())
		}
	}
	if !plan.ChangesAt.IsZero() {
		delay = min(delay, max(plan.ChangesAt.Sub(e.Now()), e.PollInterval()))
	}
	return delay
}

// followInterval returns the least interval between polls that only follow requests. It grows with the age of the
// latest, because what has lasted long is unlikely to end within the next second.
func (e *Engine) followInterval() time.Duration {
	return min(e.Ledger.sinceLastRequest(e.Now())/2, maxFollowInterval)
}

// wait processes responses for the given time or until the monitors have news, and at least those that have already
// arrived. It returns false if ctx is done.
func (e *Engine) wait(ctx context.Context, delay time.Duration) bool {
	for len(e.Ledger.answers) > 0 {
		e.answered(<-e.Ledger.answers)
	}
	timer := time.NewTimer(delay)
	defer timer.Stop()
	for {
		select {
		case response := <-e.Ledger.answers:
			e.answered(response)
		case <-timer.C:
			return ctx.Err() == nil
		case <-e.lookNews():
			return ctx.Err() == nil
		case <-e.sightingNews():
			return ctx.Err() == nil
		case <-ctx.Done():
			return false
		}
	}
}

// answered records and logs the response to a request.
func (e *Engine) answered(response reply) {
	e.Ledger.answered(response, e.Policy, e.Now())
	log := e.logAbout(response.id)
	if response.request != "" {
		log = log.WithField("request_id", response.request)
	}
	if response.err != nil {
		log.Warn(response.err)
		return
	}
	log.Info("evacuation accepted")
}

// stopped returns the error of an evacuation whose context has ended.
func (e *Engine) stopped(ctx context.Context) error {
	return errors.Join(fmt.Errorf("evacuate host %s: %w", e.Host, ctx.Err()), e.drained())
}

// drained waits up to drainTimeout for pending responses, and then cancels the remaining requests. It returns
// ErrUnanswered if any may still take effect.
func (e *Engine) drained() error {
	e.await(drainTimeout)
	e.abandon()
	e.await(cancelTimeout)
	if e.Ledger.Open() {
		return ErrUnanswered
	}
	return nil
}

// await waits up to limit for the pending responses.
func (e *Engine) await(limit time.Duration) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for e.Ledger.pending > 0 {
		select {
		case response := <-e.Ledger.answers:
			e.answered(response)
		case <-timer.C:
			return
		}
	}
}
