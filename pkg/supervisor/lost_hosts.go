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
	// lossPollInterval is the pause between two looks at hosts that lack a record. lossIdleInterval is the pause if all hosts that are
	// away have one. Such a host may come back and die again: then nova-evac has to have seen that it was back.
	lossPollInterval, lossIdleInterval = 5 * time.Second, 30 * time.Second
	// minLossPollInterval is the least time from one look to the next, however many alerts come.
	minLossPollInterval = 500 * time.Millisecond
	// countMaxAge is how long the number of instances on a dead host is kept.
	countMaxAge = time.Minute
	// missedBeats is the age of a heartbeat at which its host's machine is probed while fencing is off. Nova's
	// report_interval is 10 seconds by default.
	missedBeats = 25 * time.Second
)

// OnFencingEnded takes in an alert that a fencing is over. The supervisor asks the cluster how the fencing has ended.
func (s *Supervisor) OnFencingEnded() { s.fencingEnded.signal() }

// changed notes that the cluster's configuration or its membership may have changed.
func (s *Supervisor) changed() {
	s.coverageStale.Store(true)
	s.clusterChanged.signal()
}

// lossWatch looks after the compute hosts that the cluster has lost or fenced, and that have no record. It names them to
// operators, and records a host that is off for sure.
type lossWatch struct {
	s *Supervisor
	// alive is, by node, the end of the last fencing that was known when the node was seen alive. settled is the end of
	// the last success that needs nothing more, and answered that of the last one after which the machine has answered.
	alive, settled, answered map[string]time.Time
	// lost are the nodes that the cluster has lost, and that have not been back since.
	lost map[string]loss
	// reboots are the hosts whose guests may be off, by node.
	reboots map[string]*reboot
	// coverage is the cluster's configuration as it was at covered. disarmed is read when it is needed; nil: not yet.
	coverage cluster.Coverage
	covered  time.Time
	disarmed []record.Disarmed
	counts   map[string]instanceCount
	// heartbeats are those of the other hosts, by the node of a host with a watchdog.
	heartbeats map[string]history.Heartbeats
	// away is true while a host is not back that the watch has looked at. awaits is true while one may soon be named.
	away, awaits bool
	// states are the states of the nodes at the last look; nil: there was none.
	states map[string]unfenced
}

// instanceCount is how many instances Nova had on a host at a moment, and how many of them it took for running.
type instanceCount struct {
	n, running int
	at         time.Time
}

// watchUnfenced looks after the hosts that lack a record until ctx ends: when an alert says that a fencing
// is over, soon after another change, and now and then.
func (s *Supervisor) watchUnfenced(ctx context.Context) {
	w := &lossWatch{s: s, alive: map[string]time.Time{}, settled: map[string]time.Time{}, answered: map[string]time.Time{},
		lost: map[string]loss{}, reboots: map[string]*reboot{}, counts: map[string]instanceCount{},
		heartbeats: map[string]history.Heartbeats{}}
	var failing failureLog
	for told := (time.Time{}); ; {
		looked := s.Now()
		err := w.poll(ctx)
		failing.observe(err, s.Log, "look after hosts that the cluster has lost")
		if w.awaitWakeup(ctx, w.pause(err, told)) {
			told = s.Now()
		}
		// Pacemaker may repeat a fencing that is refused at once, again and again without a pause.
		if !sleep(ctx, minLossPollInterval-s.Now().Sub(looked)) {
			return
		}
	}
}

// awaitWakeup waits until the pause is over, or busyPollInterval if the cluster changes: an evacuation changes the CIB every few
// seconds. It returns true at once if a fencing ends.
func (w *lossWatch) awaitWakeup(ctx context.Context, pause time.Duration) (ended bool) {
	began, changes := w.s.Now(), w.s.clusterChanged
	for {
		select {
		case <-w.s.fencingEnded:
			return true
		case <-changes:
			pause, changes = min(pause, busyPollInterval), nil
		case <-time.After(pause - w.s.Now().Sub(began)):
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// pause returns the pause until the next look, if no alert comes. err is the last look's error, and told is
// when the last alert came.
func (w *lossWatch) pause(err error, told time.Time) time.Duration {
	switch {
	case w.s.Now().Sub(told) < settling:
		return minLossPollInterval // the cluster may not show all of it yet
	case err != nil, w.awaits, len(*w.s.unfenced.Load()) > 0:
		return lossPollInterval
	case len(w.reboots) > 0, !w.s.cluster.receivesAlerts() && !w.away:
		return busyPollInterval
	case w.fencingImpossible(): // only the controller that has its connection gets an alert of a remote node's death
		return busyPollInterval
	case w.away:
		return lossIdleInterval
	}
	return idlePollInterval
}

// fencingImpossible reports whether the cluster would not fence a host that dies now.
func (w *lossWatch) fencingImpossible() bool {
	return len(w.coverage.Nodes) > 0 && (w.coverage.FencingOff || w.coverage.OutlivesQuorum && !w.s.cluster.last().Quorum)
}

func (w *lossWatch) poll(ctx context.Context) error {
	first := w.covered.IsZero()
	if err := w.readCoverage(ctx); err != nil {
		return err
	}
	if first {
		w.suspectMembers()
	}
	w.awaits = false
	all, err := w.gather(ctx, "")
	if err != nil {
		return err
	}
	var hosts []status.Host
	var errs []error
	states, away := map[string]unfenced{}, map[string]bool{}
	name := func(node string, state unfenced, h status.Host) {
		states[node], hosts = state, append(hosts, h)
		w.notify(node, state, h)
	}
	w.away = false
	for _, l := range all {
		away[l.name] = !l.online()
		w.away = w.away || !l.online()
		state := l.judge()
		if before := w.states[l.name]; state == awaited && before > awaited && before != rebooted {
			state = before // Pacemaker fences a dead remote node again after each attempt to connect
		}
		if state.off() {
			errs = append(errs, w.record(ctx, l.name, state)) // the other hosts are named all the same
		}
		switch {
		case state == notUnfenced, state > awaited && w.excused(ctx, l):
		case state == awaited, state == resetOff && errs[len(errs)-1] == nil:
			w.awaits = true
		default:
			name(l.name, state, w.status(ctx, l, state))
		}
	}
	off, err := w.pollReboots(ctx, away)
	for _, node := range slices.Sorted(maps.Keys(off)) {
		name(node, rebooted, off[node])
	}
	maps.DeleteFunc(w.heartbeats, func(node string, _ history.Heartbeats) bool { return !away[node] })
	w.states = states
	w.s.unfenced.Store(&hosts)
	return errors.Join(append(errs, err)...)
}

// excused reports whether an operator has said that a host is being worked on, or has shut it down. Without fencing,
// Pacemaker soon shows a remote node that was shut down just like one that died: its connection fails to start (seen on
// 2.1.5). So a host counts as shut down if no instance was left running on it.
func (w *lossWatch) excused(ctx context.Context, l unfencedHost) bool {
	if l.judge() == lostWithoutFencing {
		if known := w.count(ctx, l); !known.at.IsZero() && known.running == 0 {
			return true
		}
	}
	return w.s.cluster.last().Maintenance || l.node.Maintenance || w.isDisarmed(ctx, l.plug, l.name)
}

// notify tells operators about a host whose state has changed since the last look, if they can help.
func (w *lossWatch) notify(node string, state unfenced, h status.Host) {
	if state == w.states[node] || state == confirmedEarly || state == confirmedOff {
		return
	}
	w.s.Log.WithField("host", h.Host).Warn(h.WaitingFor)
	if w.s.Observer != nil {
		// If the outage has stopped all supervisors, none has told of it.
		w.s.Observer.Unfenced(h, w.states == nil && state < awaited)
	}
}

// fenced returns the nodes with a fencing that needs a look, with their fencings since they were last seen alive.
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
		if of := cib.Plugged(w.s.cache.all(), w.coverage.Nodes[l.name].Plug, l.name); len(of) > 0 {
			// The ordinary case. A supervisor that starts cannot tell which of two clocks has stamped what.
			if l.record = &of[0]; l.recorded() || f.Completed.Before(w.s.began) {
				w.settled[l.name] = f.Completed
			}
		}
		return !f.Completed.After(w.settled[l.name])
	})
}

// missed adds the nodes that the cluster may have lost without a fencing. It asks nothing where the cluster fences
// every compute host that it loses.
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
		services, _ = w.s.Nova.Services(ctx) // without them the cluster's view has to do
	}
	cloud := w.s.cloud(services)
	for _, node := range slices.Sorted(maps.Keys(w.coverage.Nodes)) {
		// Pacemaker shows a dead remote node as online while it tries to connect, which is most of the time.
		m, n := cloud.Named(w.coverage.Nodes[node].Plug), view.Nodes[node]
		mute := m.State == hostname.Unique && n.Remote && cloud.Clock.Time(w.s.Now()).Sub(history.Stamp(m.Service.Updated)) > missedBeats
		if n.Maintenance { // probes would fill the backlog of a pacemaker_remote that is blocked
			continue
		}
		before, known := w.lost[node]
		if n.Unclean || w.coverage.FencingOff && (!n.Online || mute) {
			w.lost[node], known = loss{cmp.Or(before.at, w.s.Now()), before.fencingOff || w.coverage.FencingOff}, true
		}
		if known && !slices.ContainsFunc(all, func(l unfencedHost) bool { return l.name == node }) {
			all = append(all, unfencedHost{name: node})
		}
	}
	return all, nil
}

// gather asks for all that is known of the nodes that may lack a record. If only names a node, gather asks about
// that node alone, and uses no older answer of the cluster.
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
	all, err := w.missed(ctx, w.fenced(history))
	all = slices.DeleteFunc(all, func(l unfencedHost) bool { return fresh && l.name != only })
	if len(all) == 0 {
		return nil, err
	}
	var view cluster.View
	var services []nova.Service
	var unasked error
	records, most := w.s.cache.all(), busyPollInterval
	if fresh {
		most = 0
	}
	first, now := errgroup.WithContext(ctx)
	first.Go(func() (err error) { view, err = w.s.view(now, most); return err })
	first.Go(func() error { services, unasked = w.s.Nova.Services(now); return nil })
	if fresh {
		first.Go(func() (err error) { records, err = w.s.Records.Query(now); return err })
	}
	if err := first.Wait(); err != nil {
		return nil, err
	}
	cloud, nodes := w.s.cloud(services), map[string]string{}
	for n := range all {
		l := &all[n]
		l.cover, l.lost, l.quorum = w.coverage.Nodes[l.name], w.lost[l.name], view.Quorum
		l.plug, l.node, l.novaAnswered, l.clock = l.cover.Plug, view.Nodes[l.name], unasked == nil, cloud.Clock
		l.now = w.s.Now()
		l.nova = cloud.Named(l.plug)
		l.othersHeard = l.cover.Watchdog && l.novaKnows() && w.othersHeard(l.name, l.nova.Service, services)
		if of := cib.Plugged(records, l.plug, l.name); len(of) > 0 {
			l.record = &of[0]
		}
		nodes[l.name] = ""
		if l.nova.State == hostname.Unique {
			nodes[l.name] = l.nova.Service.Host
		}
	}
	answers, err := w.s.probeAll(ctx, nodes)
	if err != nil {
		return nil, err
	}
	for n := range all {
		l := &all[n]
		l.answer, l.silent = answers[l.name], w.s.probes.isOff(l.name, w.s.Now())
		w.remember(l)
	}
	return all, nil
}

// othersHeard observes the heartbeats of all other hosts. It reports whether one of them is proven alive by heartbeats
// that came after the last one of the lost host.
func (w *lossWatch) othersHeard(node string, lost nova.Service, services []nova.Service) (heard bool) {
	if w.heartbeats[node] == nil {
		w.heartbeats[node] = history.Heartbeats{}
	}
	for _, other := range services {
		if other.Host != lost.Host && w.heartbeats[node].Observe(other, lost.Updated, w.s.Now()) == history.Alive {
			heard = true
		}
	}
	return heard
}

// remember keeps of a look at a host what later looks cannot see any more.
func (w *lossWatch) remember(l *unfencedHost) {
	f, fenced := l.fenced()
	old := fenced && f.Completed.Before(w.s.began)
	if fenced && l.answer.On() {
		w.answered[l.name] = f.Completed
	}
	l.answered = fenced && w.answered[l.name].Equal(f.Completed)
	switch {
	case l.online():
		_, named := w.states[l.name]
		mayHaveBooted := named || fenced && !old || l.cover.Member && !l.lost.at.IsZero()
		if mayHaveBooted && l.record == nil && w.reboots[l.name] == nil {
			w.reboots[l.name] = &reboot{lost: l.since(), back: l.now}
		}
		if len(l.fencings) > 0 {
			w.alive[l.name] = l.fencings[0].Completed
		}
		delete(w.lost, l.name)
	case !l.failed().IsZero():
	case l.recorded(), l.takenCareOf():
		delete(w.lost, l.name)
		fallthrough
	case old && l.heardSince(f), fenced && f.MayRun && !f.Confirmed && l.answer.On():
		if len(l.fencings) > 0 {
			w.settled[l.name], l.fencings = l.fencings[0].Completed, nil
		}
	}
}

// since returns when the host's trouble began: its first failed fencing, or else its last fencing or its loss.
func (u unfencedHost) since() time.Time {
	if f, fenced := u.fenced(); fenced && u.failed().IsZero() {
		return f.Completed
	}
	return cmp.Or(u.failed(), u.lost.at)
}

// count returns the instances that Nova has on a host; zero: nobody knows.
func (w *lossWatch) count(ctx context.Context, l unfencedHost) instanceCount {
	if !l.novaAnswered || l.nova.State != hostname.Unique {
		return instanceCount{}
	}
	host := l.nova.Service.Host
	if w.s.Now().Sub(w.counts[host].at) >= countMaxAge {
		if there, err := w.s.Nova.Servers(ctx, host); err == nil {
			n := len(there)
			running := slices.DeleteFunc(there, func(i nova.Server) bool { return !i.Partial && i.VMState != "active" })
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

// record records a host that is off for sure, as the hook does. First it asks for everything again: the judgement may
// be old, and another supervisor may have been quicker.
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
		proof = "the watchdog's time is over"
	}
	w.s.Log.WithField("host", l.plug).Warn(proof + ", and it is silent: recorded as fenced")
	w.s.reread()
	return w.s.Power.BanRemote(ctx, node)
}
