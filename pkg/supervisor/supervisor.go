// Package supervisor watches the records of fenced hosts, claims those without a
// live owner, and runs one evacuation for each. One supervisor runs on every
// controller; a record's owner is decided by compare-and-swap.
package supervisor

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// Membership says who is alive in the cluster. cluster.Pacemaker and cluster.Local do.
type Membership interface {
	// View says who is a member, and who was fenced. With thousands of resources it takes seconds.
	View(ctx context.Context) (cluster.View, error)
	// Quorum says whether this node's partition may act. A supervisor with a claim asks every second.
	Quorum(ctx context.Context) (bool, error)
}

// Nova is what a supervisor asks of Nova. *nova.Client is one.
type Nova interface {
	evacuate.Nova
	ForceUp(ctx context.Context, service nova.Service) error
	Enable(ctx context.Context, service nova.Service) error
	Disown(ctx context.Context, service nova.Service) error
	HoldInReserve(ctx context.Context, service nova.Service) error
	MissingServices(ctx context.Context) ([]string, error)
	Hypervisor(ctx context.Context, host string) (nova.Hypervisor, error)
	IsGuestRunning(ctx context.Context, id string) (bool, error)
	Reboot(ctx context.Context, id string) error
	Server(ctx context.Context, id string) (nova.Server, error)
	StaleBindings(ctx context.Context, server nova.Server) (nova.StaleBindings, error)
	AllocationsOn(ctx context.Context, host string) ([]string, error)
	PendingActions(ctx context.Context, id, host string) ([]string, error)
	EvacuateActions(ctx context.Context, id string, since time.Time) ([]nova.EvacuateAction, error)
}

// Observer keeps an account of evacuations for people. Its methods must not wait.
type Observer interface {
	// OnRecords is given all records each time they are read.
	OnRecords(records []cib.Stored)
	// OnProgress is given the evacuation's progress after each look at Nova.
	OnProgress(r record.Record, p evacuate.Progress)
	// Unfenced is given a host that is lost or fenced and has no record, each time its state changes. old is true if that was its state
	// already when the supervisor started.
	Unfenced(h status.Host, old bool)
	// Unprotected is given a host that would not be evacuated under the cluster's configuration, once for each cause.
	Unprotected(h status.Host)
}

// Settings are what an operator may choose about the work of supervisors. A parameter in the table of package config
// fills each field.
type Settings struct {
	Policy evacuate.Policy
	Guard  Guard
	// EvacuateDelay is the time from a host's fencing to the start of its evacuation.
	EvacuateDelay time.Duration
	// ManualReturn leaves it to operators to let evacuated hosts return to service.
	ManualReturn bool
	// Flapping leaves the return to operators only for hosts that were fenced again and again.
	Flapping Flapping
	// HealthyDelay is how long a host has to be ready before it returns to service.
	HealthyDelay time.Duration
	// KeepOff leaves it to operators to power evacuated hosts on.
	KeepOff bool
	// Refence fences a host once more if it is on before its instances have left.
	Refence bool
	// Reserve is the aggregate of the hosts that stand by (see package rules). Optional.
	Reserve string
	// Domain is the DNS domain of the compute hosts' names in Nova, if the cluster uses short ones.
	Domain string
}

// Options are what a supervisor works with.
type Options struct {
	Settings
	// Owner is the name under which the supervisor claims records. The process has to hold the presence of that name
	// (cluster.Announce). So if a record names this owner already, an earlier process has claimed it, and is dead.
	Owner   string
	Records cib.Records
	Members Membership
	Nova    Nova
	// LoginRefused returns an error while Keystone refuses the login. Optional.
	LoginRefused func() error
	// Disarmings are the maintenance windows of operators. Optional.
	Disarmings cib.Disarmings
	// Commands are the operator's own, which run before and after an evacuation.
	Commands Commands
	// Power controls the power of the hosts. Optional.
	Power Power
	// Probe asks the machine at an address whether it is on. Optional.
	Probe func(ctx context.Context, address string) cluster.ProbeResult
	// Machine names this machine, whose clock Now is (see record.Record.StampedBy).
	Machine string
	// Only restricts the work to some hosts. Optional.
	Only func(host string) bool
	// ShellGone returns whether no nova-evac command works in a shell of this node any more. Optional.
	ShellGone func() bool
	// Fencings returns the cluster's fencing history. Optional.
	Fencings func(ctx context.Context) ([]cluster.Fencing, error)
	// Coverage returns how the cluster's configuration has hosts recorded.
	// Optional: without Coverage, the supervisor does not look after hosts that have no record.
	Coverage func(ctx context.Context) (cluster.Coverage, error)
	// Observer is optional.
	Observer Observer
	Now      func() time.Time
	Log      *logrus.Entry
}

const (
	// claimTick is the pause between two rounds of the loop while this supervisor has claims, retryTick the one
	// after a failure.
	claimTick = time.Second
	retryTick = 500 * time.Millisecond
	// minRoundInterval is the least pause between two rounds, however much happens.
	minRoundInterval = 100 * time.Millisecond
	// beatTick is how often the loop shows that it is alive while it waits.
	beatTick = 10 * time.Second
	// progressWriteInterval is the least pause between two writes of one host's progress. With many claims the pause is writeShare
	// for each claim, because the cluster computes a transition after every write.
	progressWriteInterval = 5 * time.Second
	writeShare            = 500 * time.Millisecond
	// writeTimeout bounds each write under a claim. A supervisor that stops still makes such writes.
	writeTimeout = 5 * time.Second
	// pollMin is the least pause between two looks of an evacuation at Nova. With many claims the pause is pollShare
	// for each claim, so that Nova gets no more requests for many hosts than for some.
	pollMin   = time.Second
	pollShare = 50 * time.Millisecond
)

// Supervisor is made with New and run once.
type Supervisor struct {
	Options

	began time.Time
	// running ends when the supervisor stops: quit ends it.
	running context.Context
	quit    context.CancelFunc
	// wake begins the next round of the loop at once.
	wake wakeup
	// lastBeat is when the loop last showed that it is alive, in nanoseconds since 1970.
	lastBeat atomic.Int64

	lease    quorumLease
	cluster  viewCache
	probes   probeHistory
	cache    *recordCache
	claims   claims
	ledgers  ledgers
	takeover takeover
	// stormed is when the guard last saw too many hosts down, in nanoseconds since 1970; 0: never.
	stormed atomic.Int64
	// aliveComputes are the hosts of held records whose nova-compute was alive at the watch's last look, by Nova's names.
	aliveComputes atomic.Pointer[map[string]bool]
	// unfenced are the hosts that are lost and have no record, and unprotected those that would get none, as status
	// shows them.
	unfenced, unprotected atomic.Pointer[[]status.Host]
	// fencingEnded wakes watchUnfenced when a fencing is over, whether or not it has succeeded.
	fencingEnded wakeup
	// clusterChanged wakes watchUnfenced after any other change. coverageStale is true until it has read the configuration.
	clusterChanged wakeup
	coverageStale  atomic.Bool

	quorum       *sharedQuery[bool]
	views        *sharedQuery[cluster.View]
	guardResults *sharedQuery[guardResult]
	// queryCtx is the context of the shared questions, cancelQueries ends it, and questions counts the open questions.
	queryCtx      context.Context
	cancelQueries context.CancelFunc
	queries       sync.WaitGroup
}

// New makes a supervisor.
func New(o Options) *Supervisor {
	s := &Supervisor{
		Options:        o,
		began:          o.Now(),
		wake:           make(wakeup, 1),
		fencingEnded:   make(wakeup, 1),
		clusterChanged: make(wakeup, 1),
		lease:          quorumLease{refusal: errNotSeenYet},
		probes:         probeHistory{silences: map[string]silence{}, off: map[fencing]time.Time{}},
		cache:          newRecordCache(),
		claims:         claims{byHost: map[string]*claim{}},
		ledgers:        ledgers{byHost: map[string]*evacuate.Ledger{}, taken: map[string]bool{}},
	}
	s.running, s.quit = context.WithCancel(context.Background())
	s.queryCtx, s.cancelQueries = context.WithCancel(context.Background())
	s.aliveComputes.Store(&map[string]bool{})
	s.unfenced.Store(&[]status.Host{})
	s.unprotected.Store(&[]status.Host{})
	s.takeover = takeover{s: s, noted: map[string]record.Status{}}
	s.quorum = share(s, s.queryQuorum)
	s.views = share(s, s.queryView)
	s.guardResults = share(s, s.evaluateGuard)
	s.Records = quorateRecords{o.Records, s, share(s, o.Records.Query)}
	s.Nova = sharedNova{o.Nova, share(s, o.Nova.Services)}
	s.beat()
	return s
}

// Run watches and works until ctx ends; then it stops its evacuations, releases
// its claims and returns nil.
func (s *Supervisor) Run(ctx context.Context) error {
	s.Log.Infof("supervisor of %s has started", s.Owner)
	defer s.queries.Wait()
	defer s.cancelQueries()
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { s.watchHosts(ctx) })
	if s.Only == nil {
		watching.Go(func() { s.watchMarkers(ctx) })
	}
	if s.Only == nil && s.Fencings != nil && s.Coverage != nil && s.Power != nil {
		watching.Go(func() { s.watchUnfenced(ctx) })
	}
	if s.Only == nil && s.Reserve != "" {
		watching.Go(func() { s.keepReserve(ctx) })
	}
	acting, done := context.WithCancel(context.WithoutCancel(ctx)) // a supervisor that stops needs the permit, too
	defer done()
	watching.Go(func() { s.renewLease(acting) })
	watching.Go(func() { s.Records.Subscribe(ctx, s.onRecordsChanged) })
	for s.awaitWakeup(ctx, s.round(ctx)) {
	}
	s.stop()
	s.Log.Infof("supervisor of %s has stopped", s.Owner)
	return nil
}

// round reads the records and does what they call for. It returns the pause until the next round, unless the loop is
// woken before.
func (s *Supervisor) round(ctx context.Context) time.Duration {
	defer s.beat()
	select {
	case <-s.wake: // this round sees what happened
	default:
	}
	// Quorum comes first: this node's CIB may be out of date if it was read without quorum.
	if s.claims.count() > 0 && s.ensureQuorum(ctx) != nil {
		return retryTick
	}
	asked := s.Now()
	records, err := s.Records.Query(ctx)
	if err != nil {
		s.revokeLease(ctx, err)
		return retryTick
	}
	records = s.cache.update(records, asked, s.Now())
	if s.Observer != nil {
		s.Observer.OnRecords(records)
	}
	for _, c := range s.claims.all() {
		c.follow(cib.Find(records, c.host))
	}
	pause := s.takeover.consider(ctx, slices.DeleteFunc(slices.Clone(records), func(r cib.Stored) bool {
		return !s.evacuates(r) || s.claims.of(r.Host) != nil
	}))
	if s.claims.count() > 0 {
		pause = min(pause, claimTick)
	}
	return pause
}

// awaitWakeup waits until the pause is over or the loop is woken. It returns false if the supervisor has to stop.
func (s *Supervisor) awaitWakeup(ctx context.Context, pause time.Duration) bool {
	if !sleep(ctx, minRoundInterval) {
		return false
	}
	end := s.Now().Add(pause - minRoundInterval)
	for s.Now().Before(end) {
		s.beat()
		select {
		case <-ctx.Done():
			return false
		case <-s.wake:
			return ctx.Err() == nil
		case <-time.After(min(end.Sub(s.Now()), beatTick)):
		}
	}
	return ctx.Err() == nil
}

func (s *Supervisor) beat() { s.lastBeat.Store(s.Now().UnixNano()) }

func (s *Supervisor) reread() { s.wake.signal() }

// onRecordsChanged notes what the store reports: whether the records have changed since its last report.
func (s *Supervisor) onRecordsChanged(changed bool) {
	s.cache.onNotification(changed, s.Now())
	if changed {
		s.changed()
		s.reread()
	}
}

// evacuates returns whether this supervisor would evacuate the host of a record. If nobody knows which host that is, it
// would not: watchHosts handles such records.
func (s *Supervisor) evacuates(r cib.Stored) bool {
	nameless := r.Hold == record.HeldByName && r.Owner == ""
	return r.Err == nil && r.Unfinished() && !nameless && (s.Only == nil || s.Only(r.Host))
}

// stop ends the work under all claims at the same time, and waits until it has ended.
func (s *Supervisor) stop() {
	s.quit()
	held := s.claims.all()
	for _, c := range held {
		c.cancel(errStopping)
	}
	for _, c := range held {
		<-c.ended
	}
}

// novaPoll is how long an evacuation waits between two looks at Nova.
func (s *Supervisor) novaPoll() time.Duration {
	return max(pollMin, time.Duration(s.claims.count())*pollShare)
}
