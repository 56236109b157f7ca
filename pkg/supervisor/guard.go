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
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
)

const (
	// detectionTimeout is how long Pacemaker may take to notice that a host died: more than the interval and the timeout of
	// the monitors in the field. If two hosts die at once, Pacemaker may notice the second one that much later.
	detectionTimeout = time.Minute
	// settleTime is how long an evacuation waits for other hosts to be noticed if nobody can ask them.
	settleTime = 3 * time.Second
	// guardViewMaxAge is how old the guard's view of the cluster may be. Hosts that are claimed together share one view.
	guardViewMaxAge = time.Second
)

// guardResult is what speaks against new evacuations.
type guardResult struct {
	// disarmed are the operators' maintenance windows.
	disarmed []record.Disarmed
	// guard is what the guard has against all new evacuations.
	guard blocker
	// others are hosts that may have died, too.
	others unnoticed
	// at is when all of it was known.
	at time.Time
}

// blockerFor returns what keeps the evacuation of a record's host from beginning. host is Nova's name of the host.
func (a guardResult) blockerFor(r record.Record, host string) blocker {
	return cmp.Or(maintenance(a.disarmed, r, host), a.guard)
}

// evaluateGuard asks for the maintenance windows and for the guard's judgement at once. The guard counts the hosts that
// are down, and those that may be, in one view of the cluster, so that it misses none.
func (s *Supervisor) evaluateGuard(ctx context.Context) (guardResult, error) {
	var a guardResult
	asking, ctx := errgroup.WithContext(ctx)
	if s.Disarmings != nil {
		asking.Go(func() (err error) { a.disarmed, err = s.Disarmings.Disarmed(ctx); return err })
	}
	asking.Go(func() error {
		now, err := s.snapshot(ctx, guardViewMaxAge)
		if err != nil {
			return err
		}
		asking.Go(func() (err error) { a.guard, err = s.mayBegin(ctx, now); return err })
		a.others = s.unnoticed(ctx, now)
		return nil
	})
	if err := asking.Wait(); err != nil {
		return guardResult{}, err
	}
	a.at = s.Now()
	return a, nil
}

// mayBegin returns what the guard has against new evacuations.
func (s *Supervisor) mayBegin(ctx context.Context, now snapshot) (blocker, error) {
	if now.view.Maintenance {
		return inMaintenance(), nil
	}
	if storm := s.Guard.storm(now.down(*s.aliveComputes.Load(), s.Now())); !storm.IsZero() {
		s.stormed.Store(s.Now().UnixNano())
		return storm, nil
	}
	if s.justStormed(now.records) {
		return stormedLately(s.Guard.Cooldown), nil
	}
	missing, err := s.Nova.MissingServices(ctx)
	if err != nil || len(missing) == 0 {
		return blocker{}, err
	}
	return serviceMissing(missing), nil
}

// justStormed returns whether too many hosts were down a moment ago. If the guard holds a host, a supervisor that has
// just started did not see why, and assumes that too many hosts were down.
func (s *Supervisor) justStormed(records []cib.Stored) bool {
	last := s.stormed.Load()
	if last == 0 && slices.ContainsFunc(records, func(r cib.Stored) bool { return r.Hold == record.HeldByGuard }) {
		last = s.began.UnixNano()
	}
	return last != 0 && s.Now().Sub(time.Unix(0, last)) < s.Guard.Cooldown
}

// unnoticed is about hosts that may have died together with a fenced one, although the cluster or
// Nova does not know it yet.
type unnoticed struct {
	// least is the least time from the fencing of a host to the start of its evacuation.
	least time.Duration
	// silent is how many hosts do not answer; 0: none, or nobody could ask them. storm is true if too many hosts are
	// down together with these.
	silent int
	storm  bool
}

// unnoticed asks the machines of the other hosts after a fencing. Together with those that do not answer, too many
// hosts may be down. Nova may also start instances on a dead host that it still has as up. They would wait there
// until that host, too, is evacuated and boots.
func (s *Supervisor) unnoticed(ctx context.Context, now snapshot) unnoticed {
	fencedLately := func(c *claim) bool { return s.Now().Sub(s.fencedBy(c.stored().Record)) < detectionTimeout }
	if !slices.ContainsFunc(s.claims.all(), fencedLately) {
		return unnoticed{}
	}
	var unasked unnoticed
	if s.Guard.sharesBounded() || s.Guard.Hosts > 0 {
		unasked.least = settleTime
	}
	if s.Power == nil {
		return unasked
	}
	// Only remote nodes are asked: if a full member dies, the others notice at once.
	off, nodes := now.keptOff(), map[string]string{}
	for name, n := range now.view.Nodes {
		if n.Remote && (n.Live() || n.Unclean) && !off[name] {
			nodes[name] = ""
		}
	}
	answers, err := s.probeAll(ctx, nodes)
	if err != nil {
		return unasked
	}
	silent, believed := 0, 0
	now.view.Nodes = maps.Clone(now.view.Nodes)
	for name, answer := range answers {
		if answer != cluster.Unreachable {
			continue
		}
		silent++
		now.view.Nodes[name] = cluster.Node{Remote: true}
		// If the host's name in Nova is not known, the host counts as up there.
		if m := now.cloud.Named(name); m.State != hostname.Unique || m.Service.Up {
			believed++
		}
	}
	switch {
	case silent > 0 && !s.Guard.storm(now.down(nil, s.Now())).IsZero():
		return unnoticed{detectionTimeout, silent, true}
	case believed > 0:
		return unnoticed{detectionTimeout, believed, false}
	}
	return unnoticed{}
}

// awaitGuard waits until nothing speaks against the evacuation any more, and returns true. If an operator or the guard is
// against it, the record is held, the claim is given back, and passes returns false. host is Nova's name of the host.
// advised gives the advice that was asked for while the host was looked up in Nova.
func (e *evacuator) awaitGuard(host string, advised <-chan guardResult) bool {
	fenced := e.s.fencedBy(e.stored().Record)
	if now := e.s.Now(); fenced.After(now) { // the clock of the hook's controller is ahead
		fenced = now
	}
	if e.s.EvacuateDelay > settleTime {
		e.setStatus(delayed(e.s.EvacuateDelay))
	}
	sleep(e.ctx, fenced.Add(e.s.EvacuateDelay).Sub(e.s.Now()))
	a, err := <-advised, error(nil)
	if e.s.Now().Sub(a.at) > guardViewMaxAge {
		a, err = e.s.guardResults.get(e.ctx)
	}
	for ; e.ctx.Err() == nil; a, err = e.s.guardResults.get(e.ctx) {
		pause := time.Second
		begins := fenced.Add(a.others.least)
		against := a.blockerFor(e.stored().Record, host)
		if err == nil && !against.IsZero() {
			if err = e.hold(record.HeldByGuard, against); err == nil {
				return false
			}
		}
		switch left := begins.Sub(e.s.Now()); {
		case err != nil:
			e.setStatus(evacuate.ErrorMessage(err))
		case left > 0:
			e.setStatus(otherHostsUnreachable(a.others, begins))
			pause = min(left, pause)
		default:
			return true
		}
		sleep(e.ctx, pause)
	}
	return true // the work ends: the engine sees that, and says so
}

// hold has the record held, and gives the claim back. It is no error if the claim is lost.
func (e *evacuator) hold(by record.Hold, because blocker) error {
	e.setReleasing(true)
	err := e.update(sameGeneration, func(r *record.Record) {
		*r = held(*r, by, because, e.s.Now())
		r.Owner = ""
	})
	if err != nil && !errors.Is(err, errLost) {
		e.setReleasing(false)
		return err
	}
	e.log.Warnf("held: %s", held(e.stored().Record, by, because, e.s.Now()).Status)
	return nil
}

// aliveComputes returns the hosts of records, by Nova's names, whose nova-compute is alive.
func (w *watch) aliveComputes(records []cib.Stored, now snapshot) map[string]bool {
	awake := map[string]bool{}
	for _, r := range records {
		m := now.cloud.Of(r.Record)
		if _, waits := now.otherFirst(r.Record, m.Service.Host); waits || m.State != hostname.Unique {
			continue
		}
		if w.heartbeats.Observe(m.Service, r.Since, w.s.Now()) == history.Alive {
			awake[m.Service.Host] = true
		}
	}
	return awake
}
