package supervisor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

const (
	// lossPollInterval is the poll interval while hosts lack a record. lossIdleInterval applies if all offline hosts
	// have one: such a host may come up and die again, and nova-evac must have seen it online in between.
	lossPollInterval, lossIdleInterval = 5 * time.Second, 30 * time.Second
	// minLossPollInterval is the minimum time between polls, however many alerts arrive.
	minLossPollInterval = 500 * time.Millisecond
	// countMaxAge is how long the number of instances on a dead host is cached.
	countMaxAge = time.Minute
	// missedBeats is the age of a heartbeat at which its host's machine is probed while fencing is off. Nova's
	// report_interval is 10 seconds by default.
	missedBeats = 25 * time.Second
)

// OnFencingEnded handles an alert that a fencing has ended. The supervisor then queries the cluster for the outcome.
func (s *Supervisor) OnFencingEnded() { s.fencingEnded.signal() }

// changed signals that the cluster's configuration or membership may have changed.
func (s *Supervisor) changed() {
	s.coverageStale.Store(true)
	s.clusterChanged.signal()
}

// lossWatch monitors the compute hosts that the cluster has lost or fenced, and that have no record. It reports them to
// operators, and records a host once it is certainly off.
type lossWatch struct {
	s *Supervisor
	// These map a node to the completion time of a fencing. For alive it is the last fencing known when the node was
	// seen alive, for settled the last success that needs no further action, and for reachable the last success after
	// which the machine responded to a probe.
	alive, settled, reachable map[string]time.Time
	// lost are the nodes that the cluster has lost, and that have not been online since.
	lost map[string]loss
	// reboots are the hosts whose guests may be off, by node.
	reboots map[string]*reboot
	// coverage is the cluster's configuration as of coverageReadAt. disarmed is read on demand, and nil until then.
	coverage       cluster.Coverage
	coverageReadAt time.Time
	disarmed       []record.Disarmed
	counts         map[string]instanceCount
	// heartbeats tracks the other hosts' heartbeats, separately for each lost node that has a watchdog.
	heartbeats map[string]history.Heartbeats
	// anyOffline is true while a monitored host is offline. anyAwaited is true while one may soon need to be reported.
	anyOffline, anyAwaited bool
	// states are the states of the reported nodes at the last poll; nil before the first poll.
	states map[string]unfenced
}

// instanceCount is how many instances Nova had on a host at a given time, and how many of them it considered running.
type instanceCount struct {
	n, running int
	at         time.Time
}

// watchUnfenced monitors the hosts that lack a record until ctx ends. It polls when an alert reports the end of a
// fencing, soon after any other change, and periodically.
func (s *Supervisor) watchUnfenced(ctx context.Context) {
	w := &lossWatch{s: s, alive: map[string]time.Time{}, settled: map[string]time.Time{}, reachable: map[string]time.Time{},
		lost: map[string]loss{}, reboots: map[string]*reboot{}, counts: map[string]instanceCount{},
		heartbeats: map[string]history.Heartbeats{}}
	var failures failureLog
	for lastAlert := (time.Time{}); ; {
		polledAt := s.Now()
		err := w.poll(ctx)
		failures.observe(err, s.Log, "check the hosts that the cluster has lost")
		if w.awaitWakeup(ctx, w.nextPollDelay(err, lastAlert)) {
			lastAlert = s.Now()
		}
		// Pacemaker may retry an immediately refused fencing in a tight loop.
		if !sleep(ctx, minLossPollInterval-s.Now().Sub(polledAt)) {
			return
		}
	}
}

// awaitWakeup waits for delay, or returns true as soon as a fencing ends. Any other change in the cluster only caps the
// delay at busyPollInterval, because an evacuation changes the CIB every few seconds.
func (w *lossWatch) awaitWakeup(ctx context.Context, delay time.Duration) (ended bool) {
	select {
	case <-w.s.fencingEnded: // first: if a change is pending too, select would choose at random, and no seed would replay
		return true
	default:
	}
	began, changes := w.s.Now(), w.s.clusterChanged
	for {
		select {
		case <-w.s.fencingEnded:
			return true
		case <-changes:
			delay, changes = min(delay, busyPollInterval), nil
		case <-time.After(delay - w.s.Now().Sub(began)):
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// nextPollDelay returns the time until the next poll if no alert arrives. err is the last poll's error, and lastAlert
// is when the last alert arrived.
func (w *lossWatch) nextPollDelay(err error, lastAlert time.Time) time.Duration {
	switch {
	case w.s.Now().Sub(lastAlert) < settling:
		return minLossPollInterval // the cluster may not show all of it yet
	case err != nil, w.anyAwaited, len(*w.s.unfenced.Load()) > 0:
		return lossPollInterval
	case len(w.reboots) > 0, !w.s.cluster.receivesAlerts() && !w.anyOffline:
		return busyPollInterval
	case w.fencingImpossible(): // only the controller that has its connection gets an alert of a remote node's death
		return busyPollInterval
	case w.anyOffline:
		return lossIdleInterval
	}
	return idlePollInterval
}

// fencingImpossible reports whether the cluster would not fence a host that dies now.
func (w *lossWatch) fencingImpossible() bool {
	return len(w.coverage.Nodes) > 0 && (w.coverage.FencingOff || w.coverage.OutlivesQuorum && !w.s.cluster.last().Quorum)
}

func (w *lossWatch) poll(ctx context.Context) error {
	first := w.coverageReadAt.IsZero()
	if err := w.readCoverage(ctx); err != nil {
		return err
	}
	if first {
		w.suspectMembers()
	}
	w.anyAwaited = false
	all, err := w.gather(ctx, "")
	if err != nil {
		return err
	}
	var hosts []status.Host
	var errs []error
	states, offline := map[string]unfenced{}, map[string]bool{}
	name := func(node string, state unfenced, h status.Host) {
		states[node], hosts = state, append(hosts, h)
		w.notify(node, state, h)
	}
	w.anyOffline = false
	for _, l := range all {
		offline[l.name] = !l.online()
		w.anyOffline = w.anyOffline || !l.online()
		state := l.judge()
		if before := w.states[l.name]; state == awaited && before > awaited && before != rebooted {
			state = before // Pacemaker fences a dead remote node again after each attempt to connect
		}
		if state.off() {
			errs = append(errs, w.record(ctx, l.name, state)) // on error, still report the other hosts
		}
		switch {
		case state == notUnfenced, state > awaited && w.excused(ctx, l):
		case state == awaited, state == resetOff && errs[len(errs)-1] == nil:
			w.anyAwaited = true
		default:
			name(l.name, state, w.status(ctx, l, state))
		}
	}
	off, err := w.pollReboots(ctx, offline)
	for _, node := range slices.Sorted(maps.Keys(off)) {
		name(node, rebooted, off[node])
	}
	maps.DeleteFunc(w.heartbeats, func(node string, _ history.Heartbeats) bool { return !offline[node] })
	w.states = states
	w.s.unfenced.Store(&hosts)
	return errors.Join(append(errs, err)...)
}

// excused reports whether a host is in maintenance or was shut down deliberately. Without fencing, Pacemaker soon shows
// a remote node that was shut down just like one that died: its connection fails to start (seen on 2.1.5). So a host
// counts as shut down if Nova has no running instance on it.
func (w *lossWatch) excused(ctx context.Context, l unfencedHost) bool {
	if l.judge() == lostWithoutFencing {
		if known := w.count(ctx, l); !known.at.IsZero() && known.running == 0 {
			return true
		}
	}
	return w.s.cluster.last().Maintenance || l.node.Maintenance || w.isDisarmed(ctx, l.plug, l.name)
}

// notify logs and reports a host whose state has changed since the last poll, if an operator can do something about it.
func (w *lossWatch) notify(node string, state unfenced, h status.Host) {
	if state == w.states[node] || state == confirmedEarly || state == confirmedOff {
		return
	}
	w.s.Log.WithField("host", h.Host).Warn(h.WaitingFor)
	if w.s.Observer != nil {
		// If the outage stopped all supervisors, none has reported it yet.
		w.s.Observer.Unfenced(h, w.states == nil && state < awaited)
	}
}

// fenced returns the nodes that have an unsettled fencing, each with its fencings since it was last seen alive.
func (w *lossWatch) fenced(history []cluster.Fencing) []unfencedHost {
	var all []unfencedHost
	for _, f := range history {
		if _, compute := w.coverage.Nodes[f.Target]; !compute || !f.Completed.After(w.alive[f.Target]) {
			continue
		}
		n := slices.IndexFunc(all, func(l unfencedHost) bool { return l.name == f.Target })
		if n < 0 {
			n, all = len(all), append(all, unfencedHost{name: f.Target})
		}
		all[n].fencings = append(all[n].fencings, f)
	}
	return slices.DeleteFunc(all, func(l unfencedHost) bool {
		if !l.failed().IsZero() {
			return false
		}
		f, _ := l.fenced()
		if hostRecords := cib.Plugged(w.s.cache.all(), w.coverage.Nodes[l.name].Plug, l.name); len(hostRecords) > 0 {
			// The normal case. A supervisor that has just started cannot tell which of two clocks made which timestamp.
			if l.record = &hostRecords[0]; l.recorded() || f.Completed.Before(w.s.began) {
				w.settled[l.name] = f.Completed
			}
		}
		return !f.Completed.After(w.settled[l.name])
	})
}

// missed appends the nodes that the cluster may have lost without fencing them. It makes no request if the cluster
// fences every compute host that it loses.
func (w *lossWatch) missed(ctx context.Context, all []unfencedHost) ([]unfencedHost, error) {
	members := slices.ContainsFunc(slices.Collect(maps.Values(w.coverage.Nodes)), func(c cluster.Cover) bool { return c.Member })
	maps.DeleteFunc(w.lost, func(node string, _ loss) bool { _, compute := w.coverage.Nodes[node]; return !compute })
	if !w.fencingImpossible() && !w.coverage.OutlivesQuorum && !members && len(w.lost) == 0 {
		return all, nil
	}
	view, err := w.s.view(ctx, busyPollInterval)
	if err != nil {
		return nil, err
	}
	var services []nova.Service
	if w.coverage.FencingOff {
		services, _ = w.s.Nova.Services(ctx) // on error, rely on the cluster's view
	}
	cloud := w.s.cloud(services)
	for _, node := range slices.Sorted(maps.Keys(w.coverage.Nodes)) {
		// Pacemaker shows a dead remote node as online while it tries to connect, which is most of the time.
		m, n := cloud.Named(w.coverage.Nodes[node].Plug), view.Nodes[node]
		noHeartbeat := m.State == hostname.Unique && n.Remote && cloud.Clock.Time(w.s.Now()).Sub(history.Stamp(m.Service.Updated)) > missedBeats
		if n.Maintenance { // probes would fill the backlog of a pacemaker_remote that is blocked
			continue
		}
		before, known := w.lost[node]
		if n.Unclean || w.coverage.FencingOff && (!n.Online || noHeartbeat) {
			w.lost[node], known = loss{cmp.Or(before.at, w.s.Now()), before.fencingOff || w.coverage.FencingOff}, true
		}
		if known && !slices.ContainsFunc(all, func(l unfencedHost) bool { return l.name == node }) {
			all = append(all, unfencedHost{name: node})
		}
	}
	return all, nil
}

// gather collects the evidence about the nodes that may lack a record. If only is not empty, it does so for that node
// alone, and bypasses all cached cluster state.
func (w *lossWatch) gather(ctx context.Context, only string) ([]unfencedHost, error) {
	fresh := only != ""
	if fresh {
		w.s.coverageStale.Store(true)
		if err := w.readCoverage(ctx); err != nil {
			return nil, err
		}
	}
	history, err := w.s.Fencings(ctx)
	if err != nil {
		return nil, err
	}
	w.s.fencing.Store(fencingFactsOf(w.coverage, history))
	all, err := w.missed(ctx, w.fenced(history))
	all = slices.DeleteFunc(all, func(l unfencedHost) bool { return fresh && l.name != only })
	if len(all) == 0 {
		return nil, err
	}
	var view cluster.View
	var services []nova.Service
	var novaErr error
	records, maxAge := w.s.cache.all(), busyPollInterval
	if fresh {
		maxAge = 0
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() (err error) { view, err = w.s.view(groupCtx, maxAge); return err })
	group.Go(func() error { services, novaErr = w.s.Nova.Services(groupCtx); return nil })
	if fresh {
		group.Go(func() (err error) { records, err = w.s.Records.Query(groupCtx); return err })
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	cloud, nodes := w.s.cloud(services), map[string]string{}
	for n := range all {
		l := &all[n]
		l.cover, l.lost, l.quorum = w.coverage.Nodes[l.name], w.lost[l.name], view.Quorum
		l.plug, l.node, l.novaAnswered, l.clock = l.cover.Plug, view.Nodes[l.name], novaErr == nil, cloud.Clock
		l.now = w.s.Now()
		l.nova = cloud.Named(l.plug)
		l.othersAlive = l.cover.Watchdog && l.novaKnows() && w.othersAlive(l.name, l.nova.Service, services)
		if hostRecords := cib.Plugged(records, l.plug, l.name); len(hostRecords) > 0 {
			l.record = &hostRecords[0]
		}
		nodes[l.name] = ""
		if l.nova.State == hostname.Unique {
			nodes[l.name] = l.nova.Service.Host
		}
	}
	results, err := w.s.probeAll(ctx, nodes)
	if err != nil {
		return nil, err
	}
	for n := range all {
		l := &all[n]
		l.probe, l.unreachable = results[l.name], w.s.probes.isOff(l.name, w.s.Now())
		w.remember(l)
	}
	return all, nil
}

// othersAlive observes the heartbeats of all other hosts. It reports whether one of them is proven alive by heartbeats
// that came after the last one of the lost host.
func (w *lossWatch) othersAlive(node string, lost nova.Service, services []nova.Service) (alive bool) {
	if w.heartbeats[node] == nil {
		w.heartbeats[node] = history.Heartbeats{}
	}
	for _, other := range services {
		if other.Host != lost.Host && w.heartbeats[node].Observe(other, lost.Updated, w.s.Now()) == history.Alive {
			alive = true
		}
	}
	return alive
}

// remember saves the observations about a host that later polls can no longer make.
func (w *lossWatch) remember(l *unfencedHost) {
	f, fenced := l.fenced()
	old := fenced && f.Completed.Before(w.s.began)
	if fenced && l.probe.On() {
		w.reachable[l.name] = f.Completed
	}
	l.reachableAfterFencing = fenced && w.reachable[l.name].Equal(f.Completed)
	switch {
	case l.online():
		_, named := w.states[l.name]
		mayHaveBooted := named || fenced && !old || l.cover.Member && !l.lost.at.IsZero()
		if mayHaveBooted && l.record == nil && w.reboots[l.name] == nil {
			w.reboots[l.name] = &reboot{lost: l.since(), onlineAt: l.now}
		}
		if len(l.fencings) > 0 {
			w.alive[l.name] = l.fencings[0].Completed
		}
		delete(w.lost, l.name)
	case !l.failed().IsZero():
	case l.recorded(), l.handledByOperator():
		delete(w.lost, l.name)
		fallthrough
	case old && l.heartbeatAfter(f), fenced && f.MayRun && !f.Confirmed && l.probe.On():
		if len(l.fencings) > 0 {
			w.settled[l.name], l.fencings = l.fencings[0].Completed, nil
		}
	}
}

// since returns when the host's outage began: its first failed fencing, or else its last fencing or its loss.
func (u unfencedHost) since() time.Time {
	if f, fenced := u.fenced(); fenced && u.failed().IsZero() {
		return f.Completed
	}
	return cmp.Or(u.failed(), u.lost.at)
}

// count returns the host's instance counts from Nova, or the zero value if they are unknown.
func (w *lossWatch) count(ctx context.Context, l unfencedHost) instanceCount {
	if !l.novaAnswered || l.nova.State != hostname.Unique {
		return instanceCount{}
	}
	host := l.nova.Service.Host
	if w.s.Now().Sub(w.counts[host].at) >= countMaxAge {
		if servers, err := w.s.Nova.Servers(ctx, host); err == nil {
			n := len(servers)
			running := slices.DeleteFunc(servers, func(i nova.Server) bool { return !i.Partial && i.VMState != "active" })
			w.counts[host] = instanceCount{n, len(running), w.s.Now()}
		}
	}
	return w.counts[host]
}

func (w *lossWatch) status(ctx context.Context, l unfencedHost, state unfenced) status.Host {
	host, instances := l.plug, -1
	if l.novaAnswered && l.nova.State == hostname.Unique {
		host = l.nova.Service.Host
	}
	if known := w.count(ctx, l); !known.at.IsZero() {
		instances = known.n
	}
	h := status.Host{Host: host, Phase: status.Unfenced, Cause: state.cause(), Since: l.since(), Updated: l.since()}.
		WithStatus(record.Join(state.message(l.name, host, instances)))
	if len(l.fencings) > 0 {
		h.Updated = l.fencings[0].Completed
	}
	h.Total = max(instances, 0)
	if l.name != host {
		h.Node = l.name
	}
	return h
}

// record records a host that is certainly off, as the hook would. It first gathers the evidence again, because state
// may be stale and another supervisor may have been faster.
func (w *lossWatch) record(ctx context.Context, node string, state unfenced) error {
	again, err := w.gather(ctx, node)
	if err != nil || len(again) != 1 || again[0].judge() != state {
		return err
	}
	l, stamp := again[0], record.Stamp{At: w.s.Now(), By: w.s.Machine}
	if l.record == nil {
		named := node
		if named == l.plug {
			named = ""
		}
		_, err = w.s.Records.Create(ctx, record.NewlyFenced(l.plug, named, stamp))
	} else {
		next, _ := l.record.FencedAgain(l.record.Node, stamp)
		_, err = w.s.Records.Replace(ctx, *l.record, next)
	}
	if errors.Is(err, cib.ErrExists) || errors.Is(err, cib.ErrConflict) {
		return nil
	}
	if err != nil {
		return err
	}
	proof := "an operator has confirmed that the host is off"
	if state == resetOff {
		proof = "the watchdog timeout has expired"
	}
	w.s.Log.WithField("host", l.plug).Warn(proof + ", and it is unreachable: recorded as fenced")
	w.s.reread()
	return w.s.Power.BanRemote(ctx, node)
}
