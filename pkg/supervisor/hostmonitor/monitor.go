package hostmonitor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks/finder"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/remedy"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/lifesign"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// State is what a Monitor shares with the other loops. *facts.Facts implements it.
type State interface {
	// CachedRecords returns the records as they were last read. Reread has them read again.
	CachedRecords() []record.Stored
	Reread()
	// View returns a view of the cluster that is no older than maxAge, and newer than the last alert.
	View(ctx context.Context, maxAge time.Duration) (cluster.View, error)
	// ReceivesAlerts reports whether the cluster's alerts reach this process.
	ReceivesAlerts() bool
	// Directory resolves names against Nova's services.
	Directory(services []nova.Service) hostname.Directory
	// FencingTime returns the time of a record's outage, as the return to service takes it.
	FencingTime(r record.Record, service nova.Service) history.FencingTime
	// Probe probes machines concurrently. nodes maps each node to its name in Nova, or to "".
	Probe(ctx context.Context, nodes map[string]string) (map[string]cluster.ProbeResult, error)
	// OnFencings receives the cluster's history at each poll, and ControllerLoss returns the value for Facts.
	OnFencings(all []cluster.Fencing, coverage cluster.Coverage)
	ControllerLoss() history.ControllerLoss
	// EnsureQuorum returns an error unless this node has quorum.
	EnsureQuorum(ctx context.Context) error
	// Rank returns how many live supervisors come before this one.
	Rank(view cluster.View) int
}

// Nova is the part of the Nova API that a Monitor uses. It changes nothing.
type Nova interface {
	remedy.Nova
	Hypervisor(ctx context.Context, host string) (nova.Hypervisor, error)
	// Uptime returns for how long a host's machine has run.
	Uptime(ctx context.Context, host string) (time.Duration, error)
}

// Cluster is the part of Pacemaker that a Monitor watches. Its lists have the answers to the gates that report a boot.
type Cluster interface {
	cluster.Lists
	Fencings(ctx context.Context) ([]cluster.Fencing, error)
	Coverage(ctx context.Context) (cluster.Coverage, error)
	// Attribute returns the values of a transient node attribute, by node.
	Attribute(ctx context.Context, name string) (map[string]string, error)
}

// Observer receives the named hosts, to report them to operators. Its methods must not block. Several hosts that share
// a message are reported together, as the host record.AllHosts.
type Observer interface {
	// Unfenced receives a host whose instances may be down and that has no record, each time its condition changes. old
	// is true if its fencing had already failed when the supervisor started.
	Unfenced(h status.Host, old bool)
	// Unprotected receives a host that is not proven to be protected, once for each cause.
	Unprotected(h status.Host)
	// OnSpared receives a host that was back before the wait that began at since had ended.
	OnSpared(host, node string, since time.Time)
	// OnCensus receives the census after each poll.
	OnCensus(c status.Census)
}

// Options are the dependencies of a Monitor.
type Options struct {
	State State
	// Unparked returns the value of Facts.Unparked.
	Unparked func() []string
	// GuardHolds reports whether a new evacuation would be held.
	GuardHolds func(ctx context.Context) (bool, error)
	// GuardWouldHold is like GuardHolds, if a host that is up were down. host is its name in Nova.
	GuardWouldHold func(ctx context.Context, host string) (bool, error)
	// Fence has a node fenced, and returns when it is off and recorded.
	Fence func(ctx context.Context, node string) error
	// Ban keeps the cluster from connecting to a node that is off.
	Ban func(ctx context.Context, node string) error
	// Records must refuse to write without quorum.
	Records store.Store
	// Nova must pass each result of Services, whoever asked for it, to OnServices.
	Nova Nova
	Cluster
	Health settings.Health
	// WhyNotMovable returns why fencing a running host would lose an instance or a disk.
	WhyNotMovable func(ctx context.Context, host string, unhealthy []string) (string, error)
	// FindDisks is finder.Finder.Find.
	FindDisks func(context.Context, finder.Request) (finder.Findings, error)
	// Marks returns what the hosts' instance monitors report, or nil without instance_monitor.
	Marks func(ctx context.Context, hosts []HostState, isSurvey bool) disks.Reports
	// LastWrites returns the value of Facts.LastWrites.
	LastWrites func() map[string]lifesign.Write
	// WatchesDisks is true if WatchDisks will run. No host counts as protected before its verdict then.
	WatchesDisks bool
	// Recovery is nil in a survey, which only names hosts.
	Recovery Recovery
	// AbsenceTimeout is the parameter absence_timeout.
	AbsenceTimeout time.Duration
	Observer       Observer
	// Machine is the name of this machine, whose clock Now reads.
	Machine string
	Now     func() time.Time
	Log     *logrus.Entry
}

// The intervals between polls. A change of the cluster or of Nova's services also starts one.
const (
	// minInterval applies however many alerts arrive, and for timing.AlertSettling after the end of a fencing, which the
	// cluster may not show yet.
	minInterval = 500 * time.Millisecond
	// urgentInterval applies while instances may be down, or evidence is awaited.
	urgentInterval = 5 * time.Second
	// busyInterval applies after a change, and if this node may get no alert of one. It is also the maximum age of the
	// cluster's view.
	busyInterval = 10 * time.Second
	// watchInterval applies while a host is offline or silent, but no instance is down.
	watchInterval = 30 * time.Second
	// idleInterval matters only if a notification was lost, or went to another controller.
	idleInterval = 5 * time.Minute
	// refreshTime is how long Refresh usually waits.
	refreshTime = time.Second
	// MaxRefreshTime is how long it waits while a host is in maintenance. If that has just ended, the last result would
	// call the host's outage intended. It covers a poll that is in progress and the next, each with a probe that times out.
	MaxRefreshTime = 2*cluster.DialTime + refreshTime
)

// Monitor keeps the account of the compute hosts, reports its changes, and recovers the hosts that it safely can.
// Create one with New, and call Run or Survey once.
type Monitor struct {
	Options
	// urgent starts a poll immediately, and changed within busyInterval.
	urgent, changed chan struct{}
	// fencingEnded is set by an alert. coverageStale is true until the configuration is read again.
	fencingEnded, coverageStale atomic.Bool
	// hasObserved is the result of HasObserved.
	hasObserved atomic.Bool
	// changes counts the calls of OnChange.
	changes atomic.Uint64
	// powerQueries has an element for each query of power devices that is running.
	powerQueries chan struct{}
	// disks is the latest result of FindDisks.
	disks atomic.Pointer[finder.Findings]

	mu      sync.Mutex
	listing listing
	account Account
	// polledAt is when the poll of account began, and polled is closed when the next one has ended.
	polledAt time.Time
	polled   chan struct{}
	// polledChanges is the value of changes when the poll of account began.
	polledChanges uint64

	// Only the goroutine of Run or Survey uses the following fields.

	facts                      Facts
	coverageReadAt, viewReadAt time.Time
	failingSince               time.Time
	// lastFencings has the end of each node's last fencing, as of the history that was read before the view.
	lastFencings map[string]time.Time
	// changesBeforePoll is the value of changes when the latest poll began.
	changesBeforePoll uint64
	// background tracks the requests to fence a host, and the queries of power devices.
	background sync.WaitGroup
	// reported has the entries of the last poll by host; nil before the first poll.
	reported map[string]report
	// logged has the condition of each node as the log has it.
	logged map[string]condition
}

// listing is the latest result of listing Nova's services. failedAt is when the current series of errors began.
type listing struct {
	services     []nova.Service
	err          error
	at, failedAt time.Time
}

// New returns a Monitor that is ready to run.
func New(o Options) *Monitor {
	m := &Monitor{
		Options: o, urgent: make(chan struct{}, 1), changed: make(chan struct{}, 1),
		powerQueries: make(chan struct{}, queryConcurrency),
		account:      Account{Census: status.Census{Starting: true}}, polled: make(chan struct{}),
		facts: Facts{Began: o.Now(), Memory: map[string]*Memory{}, Acts: o.Recovery != nil,
			WatchesDisks:   o.WatchesDisks,
			HealthSettings: o.Health, AbsenceTimeout: o.AbsenceTimeout, Machine: o.Machine},
	}
	m.disks.Store(&finder.Findings{})
	return m
}

func signal(wakeup chan struct{}) {
	select {
	case wakeup <- struct{}{}:
	default:
	}
}

// OnFencingEnded handles an alert that a fencing has ended, whether or not it has succeeded.
func (m *Monitor) OnFencingEnded() {
	m.fencingEnded.Store(true)
	signal(m.urgent)
}

// OnChange signals that the cluster's configuration or membership may have changed.
func (m *Monitor) OnChange() {
	m.coverageStale.Store(true)
	m.changes.Add(1)
	signal(m.changed)
}

// OnServices takes a result of listing Nova's services. If more than heartbeats has changed, a poll follows soon.
func (m *Monitor) OnServices(services []nova.Service, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	same := func(a, b nova.Service) bool { a.Updated = b.Updated; return a == b }
	before := m.listing
	m.listing = listing{services: services, err: err, at: m.Now(), failedAt: before.failedAt}
	if before.err == nil {
		m.listing.failedAt = m.Now()
	}
	if !before.at.IsZero() && ((err == nil) != (before.err == nil) || !slices.EqualFunc(services, before.services, same)) {
		m.OnChange()
	}
}

// Account returns the latest result. The caller must not modify it.
func (m *Monitor) Account() Account {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.account
}

// HasObserved reports whether the last poll could read the cluster. Otherwise Account is out of date.
func (m *Monitor) HasObserved() bool { return m.hasObserved.Load() }

// AwaitFirstPoll returns when there is a result, or with the error of ctx.
func (m *Monitor) AwaitFirstPoll(ctx context.Context) error {
	m.mu.Lock()
	starting, polled := m.account.Census.Starting, m.polled
	m.mu.Unlock()
	if !starting {
		return nil
	}
	select {
	case <-polled:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Refresh is like Account, but first waits a moment for a poll if the result is old, or a change has followed it.
// Only the controller that holds a remote node's connection gets an alert when that ends.
// If an alert is lost, the result may lag by busyInterval. Metrics and events use Account, and may lag by idleInterval.
func (m *Monitor) Refresh(ctx context.Context) Account {
	wait := refreshTime
	if len(m.Account().Census.Maintenance) > 0 {
		wait = MaxRefreshTime
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	changes := m.changes.Load()
	for { // a poll that is in progress may have begun before the change
		m.mu.Lock()
		account, polled := m.account, m.polled
		isCurrent := m.Now().Sub(m.polledAt) <= busyInterval && m.polledChanges >= changes
		m.mu.Unlock()
		if isCurrent || ctx.Err() != nil {
			return account
		}
		m.coverageStale.Store(true)
		signal(m.urgent)
		select {
		case <-polled:
		case <-ctx.Done():
		}
	}
}

// Run polls until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	defer m.background.Wait()
	var lastAlert time.Time
	for failing, woken := false, true; ctx.Err() == nil; {
		began := m.Now()
		if m.fencingEnded.Swap(false) {
			lastAlert = began
		}
		err := m.poll(ctx, woken || began.Sub(lastAlert) < timing.AlertSettling+minInterval)
		if err != nil && !failing && ctx.Err() == nil {
			m.Log.Warnf("check the hosts that have no record: %s; retrying", nova.Explain(err))
		}
		failing = err != nil
		delay := m.nextDelay()
		switch {
		case m.Now().Sub(lastAlert) < timing.AlertSettling:
			delay = minInterval
		case failing:
			delay = urgentInterval
		}
		woken = m.rest(ctx, delay)
		select { // Pacemaker may retry an immediately refused fencing in a tight loop
		case <-time.After(minInterval - m.Now().Sub(began)):
		case <-ctx.Done():
		}
	}
}

// await waits for delay, and reports whether there was a wakeup. A change only caps the delay at busyInterval, because an
// evacuation changes the CIB every few seconds. After a longer rest it starts a poll immediately.
func (m *Monitor) await(ctx context.Context, delay time.Duration) (woken bool) {
	select {
	case <-m.urgent: // first: if a change is pending too, select would choose at random, and no seed would replay
		return true
	default:
	}
	began, changes := m.Now(), m.changed
	for {
		select {
		case <-m.urgent:
			return true
		case <-changes:
			delay, changes = min(delay, busyInterval), nil
		case <-time.After(delay - m.Now().Sub(began)):
			return changes == nil
		case <-ctx.Done():
			return false
		}
	}
}

// nextDelay returns the time until the next poll if nothing happens.
func (m *Monitor) nextDelay() time.Duration {
	delay := m.neededDelay()
	if !m.State.ReceivesAlerts() {
		delay = min(delay, busyInterval)
	}
	return delay
}

// neededDelay returns the poll interval that the hosts' conditions require.
func (m *Monitor) neededDelay() time.Duration {
	f, delay := m.facts, idleInterval
	if len(f.Coverage.Nodes) > 0 && (f.Coverage.FencingOff || f.Coverage.OutlivesQuorum && !f.View.Quorum) {
		delay = busyInterval // no fencing follows a host's death, and so no alert on this controller
	}
	if f.hasFailingDevices() {
		delay = min(delay, watchInterval)
	}
	for _, h := range f.hosts() {
		delay = min(delay, h.pollInterval(), h.healthPollInterval())
	}
	return delay
}

func (h host) pollInterval() time.Duration {
	switch c := h.condition; {
	case c.pages(), c == pending, c == booting,
		h.answered && h.series.Failures > 0 && !h.unreachable(),
		h.judgeFencing() == awaited,
		h.isUp() && !h.guests.complete && h.left && c != uninspected:
		return urgentInterval
	case h.mayHaveLeft() && h.probe == cluster.Unreachable && !h.wentOff,
		h.awaitsTransition() && h.probe.On(), c == parked && !h.isUp():
		return urgentInterval
	case c == notMonitored && h.isHeard() && !h.count.provesNoneDown(): // its grace period is running
		return urgentInterval
	case h.gateWaits, h.mayHaveJustBooted() && !h.isOutOfService() && h.now.Sub(h.guests.began) < watchInterval:
		return urgentInterval // a gate's report sends no alert
	case h.isRecovering() && len(h.fencings) == 0 && !h.isInService(),
		c == unused && (!h.node.Remote || h.isParked() || h.cover.Connection.Stopped || h.wasForgotten()):
		return idleInterval
	case !h.novaAnswered, !h.isConnected(), h.isDownInNova(), !h.quorum, len(h.fencings) > 0:
		return watchInterval
	case h.awaitsInspection():
		return watchInterval
	}
	return idleInterval
}

// poll renews the account, and acts on it. woken is false if nothing is known to have changed.
func (m *Monitor) poll(ctx context.Context, woken bool) error {
	began := m.Now()
	m.changesBeforePoll = m.changes.Load()
	age := cached
	if m.neededDelay() < idleInterval || m.reported == nil {
		age = current
	} else if woken {
		age = changed
	}
	fencings, err := m.observe(ctx, age)
	if err != nil {
		m.hasObserved.Store(false)
		m.fail(began)
		return err
	}
	m.failingSince = time.Time{}
	err = m.recordHostsThatAreOff(ctx)
	err = errors.Join(err, m.answerGates(ctx))
	err = errors.Join(err, m.queryHosts(ctx))
	err = errors.Join(err, m.forecastEvacuation(ctx))
	err = errors.Join(err, m.act(ctx))
	err = errors.Join(err, m.endDepartures(ctx))
	m.explainDevices(ctx)
	a := m.classify(fencings)
	m.logChanges(a)
	m.publish(a, began)
	m.hasObserved.Store(true)
	return err
}

// Survey returns the account without a grace period. It reports and changes nothing.
func (m *Monitor) Survey(ctx context.Context) (Account, error) {
	m.facts.Final, m.facts.Acts = true, false
	fencings, err := m.observe(ctx, fresh)
	for n := 1; n < cluster.MinProbes && err == nil; n++ {
		err = m.probe(ctx, slices.DeleteFunc(m.facts.hosts(), func(h host) bool { return h.probe != cluster.Unreachable }))
	}
	if err != nil {
		return Account{}, err
	}
	_ = m.queryHosts(ctx) // the hosts whose queries fail are named
	limited, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()
	// `check` reports a query that fails.
	_ = m.findDisks(limited, Classify(m.facts).Hosts, finder.Request{IsFinal: true})
	return m.classify(fencings), nil
}

// classify runs Classify, and remembers the conditions.
func (m *Monitor) classify(fencings []cluster.Fencing) Account {
	m.facts.Disks = *m.disks.Load()
	a := Classify(m.facts)
	a.SparedAt, a.Heard = map[string]time.Time{}, map[string]bool{}
	for node, memory := range m.facts.Memory {
		if !memory.sparedAt.IsZero() {
			a.SparedAt[node], a.Heard[node] = memory.sparedAt, memory.heard
		}
		if c := a.decisions[node].condition; c != memory.condition {
			memory.condition, memory.conditionSince = c, m.facts.Now
		}
	}
	a.Plugs, a.PowerCuts = map[string]string{}, map[string]cluster.Fencing{}
	for node, cover := range m.facts.Coverage.Nodes {
		a.Plugs[node] = cover.Plug
	}
	for _, f := range slices.Backward(fencings) {
		delete(a.PowerCuts, f.Target)
		wasSparing := f.Completed.Equal(m.facts.memoryOf(f.Target).lastSparing)
		if !f.Failed && !f.Confirmed && !wasSparing && m.facts.Coverage.Nodes[f.Target].StaysOff {
			a.PowerCuts[f.Target] = f
		}
	}
	return a
}

// fail withdraws the claim that any host is protected, once the polls have failed for the grace period.
func (m *Monitor) fail(began time.Time) {
	if m.failingSince.IsZero() {
		m.failingSince = began
	}
	if m.Now().Sub(m.failingSince) < gracePeriod {
		return
	}
	a := m.Account()
	a.Named = lists.Without(a.Named, func(h status.Host) bool { return h.Host == record.AllHosts })
	a.Named = append(a.Named, entryForAll(status.Unknown, m.failingSince, clusterIsUnavailable()))
	a.Census = status.Census{Hosts: a.Census.Hosts, Names: a.Census.Names}
	m.publish(a, began)
}

// report identifies what was reported about a host.
type report struct {
	condition condition
	cause     status.Cause
	since     time.Time
}

// publish reports the entries that are new, and makes a the latest result.
func (m *Monitor) publish(a Account, polledAt time.Time) {
	reported, news := map[string]report{}, map[string][]status.Host{}
	for n, h := range a.Named {
		now := report{a.conditionOf(h), h.Cause, h.Since}
		before := m.reported[h.Host]
		switch {
		case before.condition == now.condition && before.cause == now.cause:
			if h.Host == record.AllHosts {
				now.since, a.Named[n].Since, a.Named[n].Updated = before.since, before.since, before.since
			}
		case now.condition == guestsMayBeOff && before.condition.pages(): // it is back, and the next poll knows more
		case now.condition == confirmedEarly, now.condition == confirmedOff: // an operator can do nothing about these
		case now.condition == parked, now.condition == booting: // that is part of each boot
		default:
			news[h.WaitingFor] = append(news[h.WaitingFor], h)
		}
		reported[h.Host] = now
	}
	for _, text := range slices.Sorted(maps.Keys(news)) {
		m.notify(news[text])
	}
	m.reported = reported
	m.Observer.OnCensus(a.Census)
	m.mu.Lock()
	defer m.mu.Unlock()
	close(m.polled)
	m.account, m.polledAt, m.polled = a, polledAt, make(chan struct{})
	m.polledChanges = m.changesBeforePoll
}

// conditionOf returns the condition of a named host, or pending for the entry of all hosts.
func (a Account) conditionOf(h status.Host) condition {
	if h.Node != "" {
		return a.decisions[h.Node].condition
	}
	return a.decisions[h.Host].condition
}

// notify logs and reports hosts that share one message.
func (m *Monitor) notify(hosts []status.Host) {
	h := hosts[0]
	for _, other := range hosts[1:] {
		h.Host, h.Node, h.Total = record.AllHosts, "", h.Total+other.Total
	}
	m.Log.WithField("host", h.Host).Warn(h.WaitingFor)
	if h.Phase == status.Unfenced { // if the outage stopped all supervisors, none has reported it yet
		m.Observer.Unfenced(h, m.reported == nil && h.Cause == status.FencingFailed)
	} else {
		m.Observer.Unprotected(h)
	}
}
