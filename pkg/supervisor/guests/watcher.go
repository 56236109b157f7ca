package guests

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hangs"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

const (
	// roundInterval is how often each monitor is asked.
	roundInterval = 10 * time.Second
	// maxReportAge is how long after the reports have arrived a round may still query Nova, and start a guest.
	maxReportAge = 2 * roundInterval
	// maxWaitForFirstRound is how long after the Watcher's creation a start waits for it. There may be no host to ask.
	maxWaitForFirstRound = 1 * time.Minute
	// askConcurrency is how many monitors are asked at once. One that is off takes two seconds.
	askConcurrency = 64
)

// State is what a Watcher shares with its supervisor.
type State interface {
	// Hosts returns the compute hosts, ordered by node. It sends no query.
	Hosts() []hostmonitor.HostState
	// MayRestart reports whether this supervisor has quorum and is the first of the live ones, and the vetoes allow
	// permit.RestartGuest on a host. It reads all of that afresh.
	MayRestart(ctx context.Context, h hostmonitor.HostState) (bool, error)
}

// Observer receives what happens to guests, to report it to operators. Its methods must not block.
type Observer interface {
	// OnCrash receives each crash of an instance's guest on the host where Nova has it.
	OnCrash(status.Crash)
	// OnRestart receives a crash after which Nova has accepted this supervisor's start.
	OnRestart(status.Crash)
	// OnHang receives each hang of a guest that hang_rules selects.
	OnHang(status.Crash)
}

// Options are the dependencies of a Watcher.
type Options struct {
	State State
	// Monitors has to find the nodes that Watcher.Locate finds.
	Monitors instancemonitor.Monitors
	Nova     Nova
	Rules    rules.Restarts
	// HangRules select the guests that are watched for hangs.
	HangRules rules.Hangs
	// MayLackMonitors is true if no operator has asked for monitors. No host is then named until some monitor answers.
	MayLackMonitors bool
	// BetterSupervisor returns a controller whose supervisor reaches a monitor while this one reaches none, or "". It is
	// optional.
	BetterSupervisor func() string
	// OnStart receives each start that Nova may have accepted, with the host's name in Nova. It must not block.
	OnStart func(host, instance string)
	// DeleteMarks receives the result of disks.View.Abandoned, and deletes the marks of the hosts that are gone.
	DeleteMarks func(ctx context.Context, abandoned map[string][]string) error
	Observer    Observer
	Now         func() time.Time
	Log         *logrus.Entry
}

// Watcher watches the guests. Create one with New, and call Run once.
type Watcher struct {
	Options
	memory   memory
	hangs    *hangs.Watcher
	findings atomic.Pointer[Findings]
	// locate finds the hosts of the latest round.
	locate   atomic.Pointer[instancemonitor.Locate]
	failures loop.FailureLog
	// awaitedUntil is when AwaitFirstRound gives up. firstRound is closed once a round has published its findings.
	awaitedUntil  time.Time
	firstRound    chan struct{}
	endFirstRound func()
}

// New returns a Watcher that is ready to Run.
func New(o Options) *Watcher {
	w := &Watcher{Options: o, memory: newMemory(), awaitedUntil: o.Now().Add(maxWaitForFirstRound),
		firstRound: make(chan struct{})}
	w.memory.hasMonitors = !o.MayLackMonitors
	w.hangs = hangs.New(hangs.Options{Rules: o.HangRules, Nova: o.Nova, Monitors: o.Monitors, Now: o.Now, Log: o.Log})
	w.endFirstRound = sync.OnceFunc(func() { close(w.firstRound) })
	w.findings.Store(&Findings{})
	w.locate.Store(new(instancemonitor.Among(nil)))
	return w
}

// Findings returns the result of the last round. The caller must not modify it.
func (w *Watcher) Findings() *Findings { return w.findings.Load() }

// Locate implements instancemonitor.Locate for the hosts of the latest round, also while Nova is unavailable.
func (w *Watcher) Locate(ctx context.Context, host string) instancemonitor.Node {
	return (*w.locate.Load())(ctx, host)
}

// AwaitFirstRound returns when Findings has the monitors' reports, when ctx ends, or a minute after New at the latest.
// Call it before you start a guest: a supervisor that has just started knows nothing of the second guests.
func (w *Watcher) AwaitFirstRound(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, w.awaitedUntil.Sub(w.Now()))
	defer cancel()
	select {
	case <-w.firstRound:
	case <-ctx.Done():
	}
}

// Run runs a round every ten seconds, watches for hangs, and searches for abandoned marks every hour, until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { w.retireMarks(ctx) })
	background.Go(func() { w.hangs.Run(ctx) })
	for range loop.Every(ctx, roundInterval, loop.Immediately) {
		if ctx.Err() != nil { // after a long round, the next one is due too
			return
		}
		w.Round(ctx)
	}
}

func (w *Watcher) retireMarks(ctx context.Context) {
	var earlier disks.View
	var failures loop.FailureLog
	for range loop.Every(ctx, time.Hour, loop.AfterInterval) {
		view := disks.NewView(w.Findings().Marks)
		if abandoned := view.Abandoned(earlier); len(abandoned) > 0 {
			failures.Observe(w.DeleteMarks(ctx, abandoned), w.Log, "delete the marks of hosts that Nova no longer lists")
		}
		earlier = view
	}
}

// Round asks all monitors once, asks Nova about what is new, and starts at most one guest on each host. It must not run
// beside Run.
func (w *Watcher) Round(ctx context.Context) {
	m, states := &w.memory, w.State.Hosts()
	if len(states) == 0 && len(m.hosts) == 0 {
		return
	}
	m.setHosts(states, w.Now(), history.ClockOf(w.Nova.Skew()))
	var nodes []instancemonitor.Node
	for _, h := range m.hosts {
		nodes = append(nodes, h.MonitorNode())
	}
	w.locate.Store(new(instancemonitor.Among(nodes)))
	// Hosts without a connection are asked too. One that has survived its fencing is the likeliest to have a second guest.
	answers := make([]answer, len(m.hosts))
	parallel.Each(nodes, askConcurrency, func(n int, node instancemonitor.Node) {
		answers[n].Report, answers[n].err = w.Monitors.Report(ctx, node.Key())
	})
	if ctx.Err() != nil {
		return
	}
	for n, h := range m.hosts {
		m.observe(h, answers[n])
	}
	w.noteHangs()
	if w.BetterSupervisor != nil {
		m.betterSupervisor = w.BetterSupervisor()
	}
	current, cancel := context.WithTimeout(ctx, maxReportAge)
	defer cancel()
	err := w.querySuspects(current)
	m.judgeSuspects()
	parallel.Each(m.hostsWithCrashes(), novaConcurrency, func(n int, h *host) {
		if current.Err() != nil {
			return
		}
		if n < novaConcurrency {
			h.fullRoundAt = m.now
		}
		if c := w.nextToStart(current, h); c != nil && w.mayStart(current, h, c) {
			w.start(ctx, h, c)
		}
	})
	w.queryPauses(ctx)
	if ctx.Err() == nil {
		w.failures.Observe(err, w.Log, "compare the hosts' guests with Nova")
		w.publish(m.findings(w.Rules.SelectsAny()))
		w.endFirstRound()
	}
}

// nextToStart updates a host's crashes, and returns one whose guest may be started, or nil. The others have to wait, so
// that the next round shows whether the start has killed another guest.
func (w *Watcher) nextToStart(ctx context.Context, h *host) *crash {
	m := &w.memory
	for _, c := range w.queryCrashes(ctx, h) {
		if !c.preexisting {
			w.logAbout(h, c).Warn("the instance's guest has crashed")
		}
		w.Observer.OnCrash(describe(h, c))
	}
	for _, c := range h.openCrashes() {
		c.settled = c.isCurrent(m.now) && m.decide(h, c).outcome == settled
	}
	open := h.openCrashes()
	isReady := func(c *crash) bool { return c.isCurrent(m.now) && m.decide(h, c).outcome == ready }
	if n := slices.IndexFunc(open, isReady); n >= 0 {
		return open[n]
	}
	return nil
}

// mayStart reports whether a start is this supervisor's job, and the round still has time for it.
func (w *Watcher) mayStart(ctx context.Context, h *host, c *crash) bool {
	allowed, err := w.State.MayRestart(ctx, h.HostState)
	if err != nil && ctx.Err() == nil {
		w.logAbout(h, c).Warnf("check whether to %s: %v; retrying", permit.RestartGuest, err)
	}
	return allowed && ctx.Err() == nil
}

// start asks Nova to start a crashed guest. A request that may have reached Nova is not repeated, so the end of the
// round must not cut it off.
func (w *Watcher) start(ctx context.Context, h *host, c *crash) {
	ctx, cancel := context.WithTimeout(ctx, maxReportAge)
	defer cancel()
	log := w.logAbout(h, c)
	c.requestErr = w.Nova.Start(ctx, c.id)
	c.requested = !errors.Is(c.requestErr, nova.ErrNotSent)
	if c.requestErr == nil || errors.Is(c.requestErr, nova.ErrUnknownOutcome) {
		w.OnStart(h.name, c.id)
	}
	if c.requestErr != nil {
		log.Warnf("%s: %v", permit.RestartGuest, c.requestErr)
		return
	}
	log.Info("Nova restarts the crashed guest")
	w.Observer.OnRestart(describe(h, c))
}

func (w *Watcher) logAbout(h *host, c *crash) *logrus.Entry {
	return w.Log.WithFields(logrus.Fields{"host": h.name, "instance": c.id, "project": c.facts.server.Project})
}

func describe(h *host, c *crash) status.Crash {
	return status.Crash{
		Host: h.name, Node: h.Node, Instance: c.id, Name: c.facts.server.Name, Run: c.run, Preexisting: c.preexisting,
		Project: c.facts.server.Project,
	}
}

// publish logs the entries that are new, and makes f the latest result.
func (w *Watcher) publish(f *Findings) {
	logged := map[string]bool{}
	for _, e := range w.findings.Swap(f).Entries {
		logged[e.WaitingFor] = true
	}
	for _, e := range f.Entries {
		if !logged[e.WaitingFor] {
			logged[e.WaitingFor] = true
			w.Log.WithField("host", e.Host).Warn(e.WaitingFor)
		}
	}
}
