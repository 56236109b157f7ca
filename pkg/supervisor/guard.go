package supervisor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// detectionTimeout is how long Pacemaker may take to detect that a host died: more than the interval plus the
	// timeout of the monitors in the field. If two hosts die together, Pacemaker may detect the second that much later.
	detectionTimeout = time.Minute
	// settleTime is how long an evacuation waits for other failures to be detected if the other hosts cannot be probed.
	settleTime = 3 * time.Second
	// guardViewMaxAge is the maximum age of the guard's cluster view. Hosts that are claimed together share one view.
	guardViewMaxAge = time.Second
)

// guardResult contains everything that may block or delay new evacuations.
type guardResult struct {
	// snapshot is what the guard was evaluated on.
	snapshot facts.Snapshot
	// disarmed are the operators' maintenance windows.
	disarmed []record.Disarmed
	// guard blocks all new evacuations unless it is zero.
	guard blocker
	// others describes hosts that may have died too.
	others undetectedFailures
	// at is when the evaluation finished.
	at time.Time
}

// blockerFor returns what prevents the evacuation of r's host from starting, if anything. host is the name in Nova.
func (g guardResult) blockerFor(r record.Record, host string) blocker {
	return cmp.Or(lifecycle.Maintenance(g.disarmed, r, host), g.guard)
}

// evaluateGuard reads the maintenance windows and evaluates the guard concurrently. Hosts that are down and hosts that
// may be down are counted in the same cluster view, so that none is missed.
func (s *Supervisor) evaluateGuard(ctx context.Context) (guardResult, error) {
	var g guardResult
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) { g.disarmed, err = s.role.disarmed(ctx); return err })
	var missing blocker
	var missingErr error // counts only if nothing else blocks
	group.Go(func() error { missing, missingErr = s.servicesBlocker(ctx); return nil })
	group.Go(func() (err error) {
		if g.snapshot, err = s.snapshot(ctx, s.unsharedNova.Services); err != nil {
			return err
		}
		g.guard, g.others = s.clusterBlocker(g.snapshot), s.probeOtherHosts(ctx, g.snapshot)
		return nil
	})
	err := group.Wait()
	if err == nil && g.guard.IsZero() {
		g.guard, err = missing, missingErr
	}
	if err != nil {
		return guardResult{}, err
	}
	g.at = s.Now()
	return g, nil
}

// guardBlocker returns what blocks all new evacuations, if anything: maintenance mode, a storm or its cooldown, or a
// missing Nova service.
func (s *Supervisor) guardBlocker(ctx context.Context, now facts.Snapshot) (blocker, error) {
	if cause := s.clusterBlocker(now); !cause.IsZero() {
		return cause, nil
	}
	return s.servicesBlocker(ctx)
}

// clusterBlocker is the part of guardBlocker that needs only a snapshot.
func (s *Supervisor) clusterBlocker(now facts.Snapshot) blocker {
	if now.View.Maintenance {
		return inMaintenance()
	}
	alive := *s.aliveComputes.Load()
	if storm := countDown(now, alive, s.Now()).storm(s.Guard); !storm.IsZero() {
		// After a controller's loss, Nova has healthy hosts as down. Only the end of that gap shows whether it is a
		// storm.
		gap := s.facts.Controllers.Gap(now.Cloud.Services, now.Cloud.Clock, s.Now())
		if gap.IsOpen() && countDown(withHostsUp(now, gap.Unheard), alive, s.Now()).storm(s.Guard).IsZero() {
			return evacuate.GapMessage(gap)
		}
		s.lastStorm.Store(s.Now().UnixNano())
		return storm
	}
	if s.inStormCooldown(now.Records) {
		return stormCooldown(s.Guard.Cooldown)
	}
	return blocker{}
}

// servicesBlocker is the other part of guardBlocker.
func (s *Supervisor) servicesBlocker(ctx context.Context) (blocker, error) {
	missing, err := s.Nova.MissingServices(ctx)
	if err != nil || len(missing) == 0 {
		return blocker{}, err
	}
	return serviceMissing(missing), nil
}

// guardHolds reports whether the guard would hold a new evacuation.
func (s *Supervisor) guardHolds(ctx context.Context) (bool, error) {
	now, err := s.snapshot(ctx, s.Nova.Services)
	if err != nil {
		return false, err
	}
	cause, err := s.guardBlocker(ctx, now)
	return !cause.IsZero(), err
}

// guardWouldHold is like guardHolds, if one more host were down. host is its name in Nova.
func (s *Supervisor) guardWouldHold(ctx context.Context, host string) (bool, error) {
	now, err := s.snapshot(ctx, s.Nova.Services)
	if err != nil {
		return false, err
	}
	down := countDown(now, *s.aliveComputes.Load(), s.Now())
	if !slices.Contains(down.hosts, host) {
		down.hosts = append(down.hosts, host)
	}
	if !down.storm(s.Guard).IsZero() {
		return true, nil
	}
	return s.guardHolds(ctx)
}

// inStormCooldown reports whether too many hosts were down less than Guard.Cooldown ago. A supervisor that has seen no
// storm but finds a host held by the guard assumes that there was one when it started.
func (s *Supervisor) inStormCooldown(records []record.Stored) bool {
	last := s.lastStorm.Load()
	if last == 0 && slices.ContainsFunc(records, func(r record.Stored) bool { return r.Hold == record.HeldByGuard }) {
		last = s.began.UnixNano()
	}
	return last != 0 && s.Now().Sub(time.Unix(0, last)) < s.Guard.Cooldown
}

// undetectedFailures describes hosts that may have died together with a fenced one, although the cluster or Nova has
// not detected it yet.
type undetectedFailures struct {
	// minDelay is the minimum time from a host's fencing to the start of its evacuation.
	minDelay time.Duration
	// unreachable is the number of such hosts; 0 if there is none or they could not be probed. storm is true if
	// counting them as down exceeds the guard's limits.
	unreachable int
	storm       bool
}

// probeOtherHosts probes the other hosts after a recent fencing. Counting the unreachable ones, too many hosts may be
// countDown. Nova may also schedule instances to a dead host that it still has as up, where they would wait until that host,
// too, is evacuated and boots.
func (s *Supervisor) probeOtherHosts(ctx context.Context, now facts.Snapshot) undetectedFailures {
	fencedLately := func(c *claim) bool { return s.Now().Sub(s.facts.FencedBy(c.stored().Record)) < detectionTimeout }
	if !slices.ContainsFunc(s.claims.all(), fencedLately) {
		return undetectedFailures{}
	}
	var fallback undetectedFailures
	if s.Guard.LimitsShare() || s.Guard.Hosts > 0 {
		fallback.minDelay = settleTime
	}
	// Only remote nodes are probed: the death of a full member is detected immediately.
	off, nodes := keptOff(now), map[string]string{}
	for name, n := range now.View.Nodes {
		if n.Remote && (n.Live() || n.Unclean) && !off[name] && !now.Heard[name] {
			nodes[name] = ""
		}
	}
	results, err := s.facts.Probe(ctx, nodes)
	if err != nil {
		return fallback
	}
	unreachable, upInNova := 0, 0
	now.View.Nodes = maps.Clone(now.View.Nodes)
	for name, outcome := range results {
		if outcome != cluster.Unreachable {
			continue
		}
		unreachable++
		now.View.Nodes[name] = cluster.Node{Remote: true}
		// A host whose name in Nova is unknown counts as up there.
		if m := now.Cloud.Named(name); m.State != hostname.Unique || m.Service.Up {
			upInNova++
		}
	}
	switch {
	case unreachable > 0 && !countDown(now, nil, s.Now()).storm(s.Guard).IsZero():
		return undetectedFailures{detectionTimeout, unreachable, true}
	case upInNova > 0:
		return undetectedFailures{detectionTimeout, upInNova, false}
	}
	return undetectedFailures{}
}

// awaitGuard waits until the evacuation may start or the claim ends, and returns true. If a maintenance window or the
// guard blocks the evacuation, it holds the record, releases the claim and returns false. host is the name in Nova.
func (e *evacuator) awaitGuard(host string) bool {
	fenced := e.s.facts.FencedBy(e.stored().Record)
	if now := e.s.Now(); fenced.After(now) { // the clock of the hook's controller is ahead
		fenced = now
	}
	if e.s.EvacuateDelay > settleTime {
		e.setStatus(delayed(e.s.EvacuateDelay))
	}
	loop.Sleep(e.ctx, fenced.Add(e.s.EvacuateDelay).Sub(e.s.Now()))
	g, err := e.guard, error(nil)
	if e.s.Now().Sub(g.at) > guardViewMaxAge {
		g, err = e.s.guardResults.Get(e.ctx)
	}
	for ; e.ctx.Err() == nil; g, err = e.s.guardResults.Get(e.ctx) {
		delay := time.Second
		begins := fenced.Add(g.others.minDelay)
		blocked := g.blockerFor(e.stored().Record, host)
		if err == nil && !blocked.IsZero() {
			if err = e.hold(record.HeldByGuard, blocked); err == nil {
				return false
			}
		}
		switch remaining := begins.Sub(e.s.Now()); {
		case err != nil:
			e.setStatus(evacuate.ErrorMessage(err))
		case remaining > 0:
			e.setStatus(otherHostsUnreachable(g.others, begins))
			delay = min(remaining, delay)
		default:
			e.listed = g.snapshot.Listed
			return true
		}
		loop.Sleep(e.ctx, delay)
	}
	return true // the claim has ended, which the engine notices and reports
}

// hold puts the record on hold and releases the claim. A lost claim is not an error.
func (e *evacuator) hold(by record.Hold, cause blocker) error {
	e.setReleasing(true)
	err := e.update(sameGeneration, func(r *record.Record) {
		*r = lifecycle.Held(*r, by, cause, e.s.Now())
		r.Owner = ""
	})
	if err != nil && !errors.Is(err, errLost) {
		e.setReleasing(false)
		return err
	}
	e.log.Warnf("held: %s", lifecycle.Held(e.stored().Record, by, cause, e.s.Now()).Status)
	return nil
}

// aliveComputes returns the recorded hosts whose nova-compute is alive, by their names in Nova.
func (w *watch) aliveComputes(records []record.Stored, now facts.Snapshot) map[string]bool {
	alive := map[string]bool{}
	for _, r := range records {
		m := now.Cloud.Of(r.Record)
		if _, waits := now.PrecedingRecord(r.Record, m.Service.Host); waits || m.State != hostname.Unique {
			continue
		}
		if w.heartbeats.Observe(m.Service, r.Since, w.s.Now()) == history.Alive {
			alive[m.Service.Host] = true
		}
	}
	return alive
}

// snapshot takes a snapshot with the services from list.
func (s *Supervisor) snapshot(
	ctx context.Context, list func(context.Context) ([]nova.Service, error),
) (facts.Snapshot, error) {
	heard := s.account().Heard
	now, err := s.facts.Snapshot(ctx, list, guardViewMaxAge)
	now.Heard = heard
	return now, err
}
