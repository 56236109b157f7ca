// Package guard decides whether a new evacuation may start. It holds all of them while the cluster is in maintenance
// mode, while Nova lacks a service that they need, and during a storm and its cooldown. It delays one while other hosts
// may have died undetected.
//
// A storm is a time in which more compute hosts are down than storm_share or storm_hosts allow. Its likely cause is the
// network, and not the hosts.
package guard

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

const (
	// detectionTimeout is how long Pacemaker may take to detect that a host died: more than the interval plus the
	// timeout of the monitors in the field. If two hosts die together, Pacemaker may detect the second that much later.
	detectionTimeout = time.Minute
	// SettleTime is how long an evacuation waits for other failures to be detected if the other hosts cannot be probed.
	SettleTime = 3 * time.Second
	// viewMaxAge is the maximum age of the guard's cluster view. Hosts that are claimed together share one view.
	viewMaxAge = time.Second
)

// Nova is the part of the Nova API that a Guard uses, beside the shared list of the facts. *nova.Client implements it.
type Nova interface {
	// Services must send a request of its own. A shared one may take twice as long, and delay the evacuation.
	Services(ctx context.Context) ([]nova.Service, error)
	MissingServices(ctx context.Context) ([]string, error)
}

// Options are the settings and dependencies of a Guard.
type Options struct {
	Limits settings.Guard
	Facts  *facts.Facts
	Nova   Nova
	// Disarmed reads the maintenance windows that bind this supervisor.
	Disarmed func(context.Context) ([]record.Disarmed, error)
	// Heard returns the latest hostmonitor.Account.Heard.
	Heard func() map[string]bool
	// Claimed returns the records that this supervisor has claimed.
	Claimed func() []record.Record
	Now     func() time.Time
}

// Guard evaluates the conditions of a new evacuation, and remembers the last storm. It is safe for concurrent use.
type Guard struct {
	Options
	began time.Time
	// lastStorm is when too many hosts were last seen down, in Unix nanoseconds; 0 if never.
	lastStorm     atomic.Int64
	aliveComputes atomic.Pointer[map[string]bool]
	results       *facts.SharedQuery[Result]
}

// New returns a Guard that has seen no storm.
func New(o Options) *Guard {
	g := &Guard{Options: o, began: o.Now()}
	g.SetAliveComputes(map[string]bool{})
	g.results = facts.Share(o.Facts, g.evaluate)
	return g
}

// SetAliveComputes takes the hosts of held records whose nova-compute is alive although they are forced down, by their
// names in Nova. They do not count as down. The caller must not modify alive afterwards.
func (g *Guard) SetAliveComputes(alive map[string]bool) { g.aliveComputes.Store(&alive) }

// Evaluate returns the result of an evaluation that began no earlier than the call. Concurrent callers share one.
func (g *Guard) Evaluate(ctx context.Context) (Result, error) { return g.results.Get(ctx) }

// Result contains everything that may block or delay new evacuations.
type Result struct {
	// Snapshot is what the guard was evaluated on.
	Snapshot facts.Snapshot
	// disarmed are the operators' maintenance windows.
	disarmed []record.Disarmed
	// guard blocks all new evacuations unless it is zero.
	guard record.Message
	// others describes hosts that may have died too.
	others undetectedFailures
	// at is when the evaluation finished.
	at time.Time
}

// IsCurrent reports whether the result is recent enough to start an evacuation on. The zero value is not.
func (res Result) IsCurrent(now time.Time) bool { return now.Sub(res.at) <= viewMaxAge }

// Delay returns when the evacuation of a host that was fenced at the given time may begin, and the status until then.
func (res Result) Delay(fenced time.Time) (begins time.Time, why record.Message) {
	begins = fenced.Add(res.others.minDelay)
	return begins, otherHostsUnreachable(res.others, begins)
}

// BlockerFor returns what prevents the evacuation of r's host from starting, if anything. host is the name in Nova.
func (res Result) BlockerFor(r record.Record, host string) record.Message {
	return cmp.Or(lifecycle.WhyPostponed(res.disarmed, r, host), res.guard)
}

// evaluate reads the maintenance windows and evaluates the guard concurrently. Hosts that are down and hosts that
// may be down are counted in the same cluster view, so that none is missed.
func (g *Guard) evaluate(ctx context.Context) (Result, error) {
	var res Result
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) { res.disarmed, err = g.Disarmed(ctx); return err })
	var missing record.Message
	var missingErr error // counts only if nothing else blocks
	group.Go(func() error { missing, missingErr = g.servicesBlocker(ctx); return nil })
	group.Go(func() (err error) {
		if res.Snapshot, err = g.snapshot(ctx, g.Nova.Services); err != nil {
			return err
		}
		res.guard, res.others = g.clusterBlocker(res.Snapshot), g.probeOtherHosts(ctx, res.Snapshot)
		return nil
	})
	err := group.Wait()
	if err == nil && res.guard.IsZero() {
		res.guard, err = missing, missingErr
	}
	if err != nil {
		return Result{}, err
	}
	res.at = g.Now()
	return res, nil
}

// Blocker returns what blocks all new evacuations, if anything: maintenance mode, a storm or its cooldown, or a
// missing Nova service.
func (g *Guard) Blocker(ctx context.Context, now facts.Snapshot) (record.Message, error) {
	if cause := g.clusterBlocker(now); !cause.IsZero() {
		return cause, nil
	}
	return g.servicesBlocker(ctx)
}

// clusterBlocker is the part of Blocker that needs only a snapshot.
func (g *Guard) clusterBlocker(now facts.Snapshot) record.Message {
	if now.View.MaintenanceMode {
		return inMaintenanceMode()
	}
	alive := *g.aliveComputes.Load()
	if storm := countDown(now, alive, g.Now()).storm(g.Limits); !storm.IsZero() {
		// After a controller's loss, Nova has healthy hosts as down. Only the end of that gap shows whether it is a
		// storm.
		gap := g.Facts.Controllers.Gap(now.Directory.Services, now.Directory.Clock, g.Now())
		if gap.IsOpen() && countDown(withHostsUp(now, gap.Unheard), alive, g.Now()).storm(g.Limits).IsZero() {
			return evacuate.GapMessage(gap)
		}
		g.lastStorm.Store(g.Now().UnixNano())
		return storm
	}
	if g.inStormCooldown(now.Records) {
		return stormCooldown(g.Limits.Cooldown)
	}
	return record.Message{}
}

// servicesBlocker is the other part of Blocker.
func (g *Guard) servicesBlocker(ctx context.Context) (record.Message, error) {
	missing, err := g.Nova.MissingServices(ctx)
	if err != nil || len(missing) == 0 {
		return record.Message{}, err
	}
	return serviceMissing(missing), nil
}

// Holds reports whether the guard would hold a new evacuation.
func (g *Guard) Holds(ctx context.Context) (bool, error) {
	now, err := g.snapshot(ctx, g.Facts.Services)
	if err != nil {
		return false, err
	}
	cause, err := g.Blocker(ctx, now)
	return !cause.IsZero(), err
}

// WouldHold is like Holds, if one more host were down. host is its name in Nova.
func (g *Guard) WouldHold(ctx context.Context, host string) (bool, error) {
	now, err := g.snapshot(ctx, g.Facts.Services)
	if err != nil {
		return false, err
	}
	if !countDown(now, *g.aliveComputes.Load(), g.Now()).afterLossOf(host).storm(g.Limits).IsZero() {
		return true, nil
	}
	return g.Holds(ctx)
}

// inStormCooldown reports whether too many hosts were down less than Limits.Cooldown ago. A supervisor that has seen no
// storm but finds a host held by the guard assumes that there was one when it started.
func (g *Guard) inStormCooldown(records []record.Stored) bool {
	last := g.lastStorm.Load()
	if last == 0 && slices.ContainsFunc(records, func(r record.Stored) bool { return r.Hold == record.HeldByGuard }) {
		last = g.began.UnixNano()
	}
	return last != 0 && g.Now().Sub(time.Unix(0, last)) < g.Limits.Cooldown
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
// down. Nova may also schedule instances to a dead host that it still has as up, where they would wait until that host,
// too, is evacuated and boots.
func (g *Guard) probeOtherHosts(ctx context.Context, now facts.Snapshot) undetectedFailures {
	fencedLately := func(r record.Record) bool { return g.Now().Sub(g.Facts.FencedBy(r)) < detectionTimeout }
	if !slices.ContainsFunc(g.Claimed(), fencedLately) {
		return undetectedFailures{}
	}
	var fallback undetectedFailures
	if g.Limits.LimitsShare() || g.Limits.Hosts > 0 {
		fallback.minDelay = SettleTime
	}
	// Only remote nodes are probed: the death of a full member is detected immediately.
	off, nodes := keptOff(now), map[string]string{}
	for name, n := range now.View.Nodes {
		if n.Remote && (n.Live() || n.Unclean) && !off[name] && !now.Heard[name] {
			nodes[name] = ""
		}
	}
	results, err := g.Facts.Probe(ctx, nodes)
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
		if service, found := now.Directory.RanAt(name, g.Now()).Current(); !found || service.Up {
			upInNova++
		}
	}
	switch {
	case unreachable > 0 && !countDown(now, nil, g.Now()).storm(g.Limits).IsZero():
		return undetectedFailures{detectionTimeout, unreachable, true}
	case upInNova > 0:
		return undetectedFailures{detectionTimeout, upInNova, false}
	}
	return undetectedFailures{}
}

// snapshot takes a snapshot with the services from list.
func (g *Guard) snapshot(
	ctx context.Context, list func(context.Context) ([]nova.Service, error),
) (facts.Snapshot, error) {
	heard := g.Heard()
	now, err := g.Facts.Snapshot(ctx, list, viewMaxAge)
	now.Heard = heard
	return now, err
}
