package evacuate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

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

// Engine evacuates one host. It has a reader observe, calls Decide, and executes the plan. Set its exported fields before
// calling Run.
type Engine struct {
	// Host is Nova's name of the host, as resolved by package hostname.
	Host string
	// Marker, Unconfirmed and AdmitRequested come from the host's record, as claimed. PriorClaim is its previous claim.
	Marker         record.NovaMarker
	PriorClaim     string
	Unconfirmed    bool
	AdmitRequested bool
	// Earlier is what earlier owners have learned about the host's disks.
	Earlier DiskHistory
	// Listed is the latest list of services that the owner has requested since it wrote its claim, or zero. If it is
	// recent, it serves to write that claim to Nova. Run then clears it, to free its memory.
	Listed ServiceList

	Owner Owner
	Nova  Nova
	// Monitors asks the other hosts for their disks and guests. It is used if AsksMonitors, which is the parameter
	// instance_monitor. RemovesGuests then lets them remove leftover guests.
	Monitors                    instancemonitor.Monitors
	AsksMonitors, RemovesGuests bool
	Policy                      settings.Policy
	// Ledger holds the requests that this process has submitted for the host.
	Ledger *Ledger
	// Throttle is shared by all evacuations of this process.
	Throttle *Throttle
	// Now returns the time by this machine's clock.
	Now func() time.Time
	Log *logrus.Entry

	novaClaim
	reader     *reader
	log        instanceLog
	writes     history.WriteTracker   // to Nova's database
	inFlight   history.InFlightWindow // for an earlier owner's requests
	liveness   *liveness
	capacity   capacity
	arrivals   arrivals
	purger     *purger
	forecaster forecaster
	tally      tally
	tiersBegun map[int]bool
	closeUntil time.Time // deadline for Nova to mark all evacuations done
	once       onceOnly
	logged     logged
	last       Progress
	messages   func(Plan, Situation) []record.Message // Messages, or a stub in tests
	// sending is the context of the requests in flight. It outlives Run's context, and is canceled by abandon.
	sending context.Context
	abandon context.CancelFunc
}

// onceOnly says which of the Owner's methods have had their one call.
type onceOnly struct{ beforeFirstRequest, awaitMark bool }

// logged is the trouble that the log has last reported, so that it is not repeated at every poll.
type logged struct {
	pollError     string
	isNarrowed    bool // Situation.Width limits the evacuation
	hasNoteFailed bool // the last call of Owner.NoteMark
}

// Intervals and timeouts of the loop.
const (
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
	defer e.begin(ctx)()
	e.claimEarly(ctx)
	e.Listed = ServiceList{}
	e.Owner.BeforeFirstPoll()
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
			delay = max(min(e.Owner.PollInterval()<<min(failed, 8), maxErrorBackoff), e.Owner.PollInterval())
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

// begin prepares a run. Calling end abandons its questions and requests.
func (e *Engine) begin(ctx context.Context) (end func()) {
	if e.messages == nil {
		e.messages = Messages
	}
	e.Ledger.begin()
	e.log = newInstanceLog(e.Log)
	e.reader = newReader(subject{host: e.Host, nova: e.Nova, cluster: e.Owner, monitors: e.Monitors,
		asksMonitors: e.AsksMonitors, policy: e.Policy, now: e.Now, log: e.log}, e.Earlier)
	e.reader.timesSilences = true
	e.liveness, e.arrivals, e.capacity = newLiveness(), newArrivals(), capacity{since: e.Now()}
	e.tally, e.tiersBegun = tally{}, map[int]bool{}
	e.writes, e.inFlight = history.WriteTracker{}, history.InFlightWindow{}
	if e.Unconfirmed {
		e.inFlight.Since = e.Now()
	}
	e.sending, e.abandon = context.WithCancel(context.WithoutCancel(ctx))
	e.purger = newPurger(ctx, e.Owner.PurgeQueues, e.Now)
	endQuestions, endHealing := e.reader.beginQuestions(ctx, ctx), e.beginHealing(ctx)
	return func() {
		endHealing()
		endQuestions()
		e.purger.end()
		e.abandon()
		e.Throttle.leave(e.Host)
	}
}

// InFlightWindowClosed reports whether no request of an earlier owner can take effect any more.
func (e *Engine) InFlightWindowClosed() bool { return !e.inFlight.Open() }

// step polls once and executes the resulting plan. It returns the delay until the next poll, and whether the evacuation
// is finished.
func (e *Engine) step(ctx context.Context) (delay time.Duration, done bool, err error) {
	began := e.Now()
	snapshot, err := e.reader.pollServices(ctx)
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
	e.reader.addLeftovers(&s)
	plan := Decide(s, e.Policy)
	e.log.noteProjects(plan)
	if plan.ReadyToEnable {
		return 0, false, fmt.Errorf("evacuate host %s: %w", e.Host, ErrReturned)
	}
	if !e.forcedDownConfirmed && plan.Service.ForcedDown && !plan.ForceDown {
		e.forcedDownConfirmed = true
		e.liveness.heartbeats = history.Heartbeats{} // our own requests may have advanced updated_at until now
	}
	if plan.MaySend && plan.Count(record.InstanceWaiting) > 0 && !e.once.beforeFirstRequest {
		e.once.beforeFirstRequest = true
		if e.Owner.BeforeFirstRequest() {
			return 0, false, nil // that may have taken long, so the plan is stale
		}
	}
	e.purger.purge(plan, s.History)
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
	return e.nextPollDelay(plan, e.Now().Sub(began)), e.finished(plan.Finished && len(e.arrivals.toStop) == 0, s.History), nil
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
	return h.UnfinalizedCount+e.arrivals.stopUnknown == 0 || !e.Now().Before(e.closeUntil)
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
	if len(e.arrivals.orphaned) > 0 {
		p.Messages = append(p.Messages, orphans(e.arrivals.orphaned))
	}
	if n := s.History.UnfinalizedCount; n > 0 && plan.Finished {
		p.Messages = append(p.Messages, finalizingMessage(n))
	}
	if n := len(e.arrivals.toStop); n > 0 {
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
	e.Owner.OnProgress(p)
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
	if text != e.logged.pollError {
		e.logged.pollError = text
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
	delay := max(e.Owner.PollInterval(), took)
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
		delay = min(delay, max(plan.ChangesAt.Sub(e.Now()), e.Owner.PollInterval()))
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
		case <-e.reader.lookNews():
			return ctx.Err() == nil
		case <-e.reader.sightingNews():
			return ctx.Err() == nil
		case <-ctx.Done():
			return false
		}
	}
}

// answered records and logs the response to a request.
func (e *Engine) answered(response reply) {
	e.Ledger.answered(response, e.Policy, e.Now())
	log := e.log.about(response.id)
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
