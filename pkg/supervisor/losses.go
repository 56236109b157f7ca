package supervisor

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/identity"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

const (
	// lossEvery is the pause between two looks at hosts that could not be fenced. lossOver is the pause if all of
	// them have a record. Such a host may come back and die again: then nova-evac has to have seen that it was back.
	lossEvery, lossOver = 5 * time.Second, 30 * time.Second
	// lossLeast is the least time from one look to the next, however many alerts come.
	lossLeast = 500 * time.Millisecond
	// plugsLife is how long the hook's names of nodes are kept. countLife is how long the number of
	// instances on a dead host is kept.
	plugsLife, countLife = time.Minute, time.Minute
)

// FencingEnded takes in an alert that a fencing is over. The supervisor asks the cluster how the fencing has ended.
func (s *Supervisor) FencingEnded() { s.fencingEnded.give() }

// lossWatch looks after the hosts whose fencing has failed. It names them to operators, and records a
// host that is off for sure.
type lossWatch struct {
	s *Supervisor
	// alive is, by node, the end of the last fencing that was known when the node was seen alive.
	alive map[string]time.Time
	// plugs are the hook's names of nodes, as they were at plugged.
	plugs   map[string]string
	plugged time.Time
	counts  map[string]headcount
	// away is true while a host whose fencing has failed is not back.
	away bool
	// states are the states of the nodes at the last look; nil: there was none.
	states map[string]unfenced
}

// headcount is how many instances Nova had on a host at a moment.
type headcount struct {
	n  int
	at time.Time
}

// watchUnfenced looks after the hosts that could not be fenced until ctx ends: when an alert says that a fencing
// is over, and now and then.
func (s *Supervisor) watchUnfenced(ctx context.Context) {
	w := &lossWatch{s: s, alive: map[string]time.Time{}, counts: map[string]headcount{}}
	var failing trouble
	for told := (time.Time{}); ; {
		looked := s.Now()
		err := w.look(ctx)
		failing.took(err, s.Log, "look after hosts that could not be fenced")
		select {
		case <-s.fencingEnded:
			told = s.Now()
		case <-time.After(w.pause(err, told)):
		case <-ctx.Done():
		}
		// Pacemaker may repeat a fencing that is refused at once, again and again without a pause.
		if !sleep(ctx, lossLeast-s.Now().Sub(looked)) {
			return
		}
	}
}

// pause returns the pause until the next look, if no alert comes. err is the last look's error, and told is
// when the last alert came.
func (w *lossWatch) pause(err error, told time.Time) time.Duration {
	switch {
	case w.s.Now().Sub(told) < settling:
		return lossLeast // the cluster may not show all of it yet
	case err != nil, len(*w.s.unfenced.Load()) > 0:
		return lossEvery
	case w.away:
		return lossOver
	case w.s.cluster.hears():
		return rarely
	}
	return workingTick
}

func (w *lossWatch) look(ctx context.Context) error {
	all, err := w.gather(ctx, "")
	if err != nil {
		return err
	}
	var hosts []status.Host
	var errs []error
	states := map[string]unfenced{}
	w.away = false
	for _, l := range all {
		w.away = w.away || !l.back()
		state := l.judge()
		if state == confirmedOff {
			errs = append(errs, w.record(ctx, l.name)) // the other hosts are named all the same
		}
		if state != notUnfenced {
			states[l.name] = state
			hosts = append(hosts, w.status(ctx, l, state))
			w.tell(l.name, state, hosts[len(hosts)-1])
		}
	}
	w.states = states
	w.s.unfenced.Store(&hosts)
	return errors.Join(errs...)
}

// tell tells operators about a host whose state has changed since the last look, if they can help.
func (w *lossWatch) tell(node string, state unfenced, h status.Host) {
	if state == w.states[node] || state == confirmedEarly || state == confirmedOff {
		return
	}
	w.s.Log.WithField("host", h.Host).Warn(h.WaitingFor)
	if w.s.Observer != nil {
		w.s.Observer.Unfenced(h, w.states == nil)
	}
}

// lost returns the nodes whose fencing has failed since they were last seen alive, with their fencings since then.
func (w *lossWatch) lost(history []cluster.Fencing) []unfencedHost {
	var all []unfencedHost
	for _, f := range history {
		if !f.Completed.After(w.alive[f.Target]) {
			continue
		}
		n := slices.IndexFunc(all, func(l unfencedHost) bool { return l.name == f.Target })
		if n < 0 {
			n, all = len(all), append(all, unfencedHost{name: f.Target})
		}
		all[n].fencings = append(all[n].fencings, f)
	}
	return slices.DeleteFunc(all, func(l unfencedHost) bool { return l.failed().IsZero() })
}

// gather asks for all that is known of the nodes whose fencing has failed. If only names a node, gather asks about
// that node alone, and uses no older answer of the cluster.
func (w *lossWatch) gather(ctx context.Context, only string) ([]unfencedHost, error) {
	history, err := w.s.Fencings(ctx)
	if err != nil {
		return nil, err
	}
	fresh := only != ""
	all := slices.DeleteFunc(w.lost(history), func(l unfencedHost) bool { return fresh && l.name != only })
	if len(all) == 0 {
		return nil, nil
	}
	var view cluster.View
	var services []nova.Service
	var unasked error
	records, most := w.s.known.all(), workingTick
	if fresh {
		most = 0
	}
	first, now := errgroup.WithContext(ctx)
	first.Go(func() (err error) { view, err = w.s.view(now, most); return err })
	first.Go(func() error { services, unasked = w.s.Nova.Services(now); return nil })
	if w.plugs == nil || fresh || w.s.Now().Sub(w.plugged) >= plugsLife {
		first.Go(func() (err error) { w.plugs, err = w.s.Plugs(now); w.plugged = w.s.Now(); return err })
	}
	if fresh {
		first.Go(func() (err error) { records, err = w.s.Records.Query(now); return err })
	}
	if err := first.Wait(); err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(l unfencedHost) bool { return w.plugs[l.name] == "" })
	cloud, nodes := w.s.cloud(services), map[string]string{}
	for n := range all {
		l := &all[n]
		l.plug, l.node, l.asked, l.clock = w.plugs[l.name], view.Nodes[l.name], unasked == nil, cloud.Clock
		l.now = w.s.Now()
		l.nova = cloud.Named(l.plug)
		if of := cib.Plugged(records, l.plug, l.name); len(of) > 0 {
			l.record = &of[0]
		}
		nodes[l.name] = ""
		if l.nova.State == identity.One {
			nodes[l.name] = l.nova.Service.Host
		}
	}
	answers, err := w.s.answers(ctx, nodes)
	if err != nil {
		return nil, err
	}
	for n := range all {
		l := &all[n]
		l.answer, l.silent = answers[l.name], w.s.machines.isOff(l.name, w.s.Now())
		if l.back() {
			w.alive[l.name] = l.fencings[0].Completed
		}
	}
	return all, nil
}

func (w *lossWatch) status(ctx context.Context, l unfencedHost, state unfenced) status.Host {
	host, instances := l.plug, -1
	if l.asked && l.nova.State == identity.One {
		host = l.nova.Service.Host
		known := w.counts[host]
		if w.s.Now().Sub(known.at) >= countLife {
			if there, err := w.s.Nova.Servers(ctx, host); err == nil {
				known = headcount{len(there), w.s.Now()}
				w.counts[host] = known
			}
		}
		if !known.at.IsZero() {
			instances = known.n
		}
	}
	h := status.Host{Host: host, Phase: status.Unfenced, Since: l.failed(), Updated: l.fencings[0].Completed,
		WaitingFor: record.Say(state.words(l.name, host, instances)).String()}
	h.Total = max(instances, 0)
	if l.name != host {
		h.Node = l.name
	}
	return h
}

// record records a host that is off for sure, as the hook does. First it asks for everything again: the judgement may
// be old, and another supervisor may have been quicker.
func (w *lossWatch) record(ctx context.Context, node string) error {
	again, err := w.gather(ctx, node)
	if err != nil || len(again) != 1 || again[0].judge() != confirmedOff {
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
	w.s.Log.WithField("host", l.plug).Warn("an operator has confirmed that the host is off, and it is silent: recorded as fenced")
	w.s.reread()
	return w.s.Power.KeepApart(ctx, node)
}
