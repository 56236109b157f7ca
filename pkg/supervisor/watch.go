package supervisor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/loop"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// watchInterval is the watch's poll interval.
const watchInterval = 5 * time.Second

// watch handles the hosts that are not being evacuated: those that are held, and those that are already evacuated.
type watch struct {
	s             *Supervisor
	heartbeats    history.Heartbeats
	turns         loop.Turns
	services      []nova.Service         // as Nova listed them last
	memories      map[string]*hostMemory // by the names under which the hosts are recorded
	configuration configuration
	// connectionErrors tracks the failures of reconnect, and maintenanceErrors those of endMaintenance.
	connectionErrors, maintenanceErrors loop.FailureLog
}

func (w *watch) memoryOf(host string) *hostMemory {
	if w.memories[host] == nil {
		w.memories[host] = &hostMemory{since: map[query]time.Time{}}
	}
	return w.memories[host]
}

func (s *Supervisor) watchHosts(ctx context.Context) {
	w := &watch{
		s:             s,
		heartbeats:    history.Heartbeats{},
		memories:      map[string]*hostMemory{},
		configuration: configuration{reads: -1},
	}
	var failures loop.FailureLog
	for range loop.Every(ctx, watchInterval, loop.AfterInterval) {
		if err := w.poll(ctx); ctx.Err() == nil {
			failures.Observe(err, s.Log, "check the hosts without an owner")
		}
	}
}

// poll takes one snapshot of the records, the cluster and Nova, and acts on it.
func (w *watch) poll(ctx context.Context) error {
	if err := w.readConfiguration(ctx); err != nil {
		return err
	}
	w.maintenanceErrors.Observe(w.endMaintenance(ctx), w.s.Log, "end expired maintenance windows")
	recorded := w.s.cache.all()
	if !w.s.inShell() {
		if err := w.s.deleteReappeared(ctx); err != nil {
			return err
		}
	}
	if w.s.Power != nil && !w.s.inShell() && (len(recorded) > 0 || len(w.configuration.banned) > 0) {
		// A failure for one host must not keep the others from returning to service.
		w.connectionErrors.Observe(w.reconnect(ctx, recorded), w.s.Log, "check the connections to fenced hosts")
	}
	records := slices.DeleteFunc(slices.Clone(recorded), func(r cib.Stored) bool { return !w.concerns(r) })
	if len(records) == 0 {
		w.reset()
		return nil
	}
	services, err := w.s.Nova.Services(ctx)
	if err != nil {
		return err
	}
	same := func(a, b nova.Service) bool { // except for what changes with each heartbeat
		return a.Host == b.Host && a.Up == b.Up && a.ForcedDown == b.ForcedDown && a.Enabled == b.Enabled
	}
	if !slices.EqualFunc(services, w.services, same) { // a remote node may be online again, which raises no alert here
		w.s.cluster.invalidate(false, w.s.Now())
	}
	w.services = services
	view, err := w.s.view(ctx, w.maxViewAge(records))
	if err != nil {
		return err
	}
	if !view.Quorum {
		w.reset()
		return nil
	}
	w.turns.Rank = supervisorsBefore(w.s.Owner, view)
	cloud := w.s.cloud(services)
	now := snapshot{cloud: cloud, records: recorded, byHost: cloud.ByHost(recorded), view: view}
	return w.decideAll(ctx, records, now)
}

// maxViewAge returns the maximum age of the cluster view. This node gets no alert when another node's supervisor stops,
// a remote node comes online, or maintenance mode ends.
func (w *watch) maxViewAge(records []cib.Stored) time.Duration {
	view := w.s.cluster.last()
	changing := func(r cib.Stored) bool {
		return r.Owner != "" || r.Power != record.PowerOff && !view.Nodes[r.NodeName()].Live()
	}
	if view.Maintenance || slices.ContainsFunc(records, changing) {
		return busyPollInterval
	}
	return idlePollInterval
}

// concerns reports whether the watch is responsible for r's host.
func (w *watch) concerns(r cib.Stored) bool {
	switch {
	case r.Err != nil:
		return false
	case r.Unfinished():
		// With an operator request the record is not on hold, so the main loop does not remove a dead owner from it.
		held := r.Hold == record.HeldByName || r.Hold == record.HeldByGuard && r.Request == ""
		return w.s.handles(r.Record) && held && (r.Owner == "" || r.Request != "")
	}
	// A nova-evac in a shell returns to service only the hosts for which that was requested.
	return !w.s.inShell() || r.Request != "" && w.s.Only(r.Record)
}

// reset discards the observed heartbeats, the supervisors' turns, and the start times of pending queries.
func (w *watch) reset() {
	clear(w.heartbeats)
	w.turns.Reset()
	for _, m := range w.memories {
		clear(m.since)
	}
}

// decideAll decides and applies the next step for each host. The hosts that the guard holds come last, and the guard is
// evaluated once for all of them.
func (w *watch) decideAll(ctx context.Context, records []cib.Stored, now snapshot) error {
	guarded := func(r cib.Stored) bool { return r.Unfinished() && r.Hold == record.HeldByGuard }
	for _, last := range []bool{false, true} {
		if last && slices.ContainsFunc(records, guarded) {
			alive := w.aliveComputes(records, now)
			w.s.aliveComputes.Store(&alive) // the guard also uses this when a host is claimed
			guard, err := w.s.guardBlocker(ctx, now)
			if err != nil {
				return err
			}
			now.guard = guardResult{disarmed: w.configuration.disarmed, guard: guard}
		}
		for _, r := range records {
			if guarded(r) != last {
				continue
			}
			if err := w.decide(ctx, r, now); err != nil {
				return err
			}
		}
	}
	return nil
}

// decide runs the queries that a host's next step depends on, and applies the step. If a query of Nova fails, that is
// written to the host's record, and the watch continues with the other hosts.
func (w *watch) decide(ctx context.Context, r cib.Stored, now snapshot) error {
	h := w.stateOf(r, now)
	s := decide(h)
	for s.query != "" {
		if s.query == queryCluster {
			var err error
			now.view, err = w.s.viewNow(ctx)
			now.fresh = true
			if err != nil || !now.view.Quorum {
				return err
			}
			return w.decide(ctx, r, now)
		}
		res, err := w.runQuery(ctx, &h, s.query)
		h.results[s.query], h.now = res, w.s.Now()
		var unanswered *nova.Error
		switch {
		case errors.As(err, &unanswered):
			h.computeAlive = false
			return w.apply(ctx, r, h.match.Service.Host, h.wait(queryFailed(unanswered.Op, unanswered.Message)))
		case err != nil:
			return err
		}
		s = decide(h)
	}
	if h.owner.state == claimable && !h.claimed {
		maps.DeleteFunc(h.since, func(q query, _ time.Time) bool { _, ran := h.results[q]; return !ran })
	}
	return w.apply(ctx, r, h.match.Service.Host, s)
}

func (w *watch) stateOf(r cib.Stored, now snapshot) hostState {
	h := hostState{
		Record:           r.Record,
		options:          &w.s.Options,
		snapshot:         now,
		match:            now.cloud.Of(r.Record),
		hostMemory:       *w.memoryOf(r.Host),
		now:              w.s.Now(),
		claimed:          w.s.claims.of(r.Host) != nil,
		unreachableSince: w.s.probes.unreachableSince(r.NodeName(), w.s.Now()),
		owner:            w.s.ownership(r.Record, now.view),
		fenced:           w.s.fencedAt(r.Record),
		disarmed:         w.configuration.disarmed,
		results:          map[query]result{},
	}
	account := w.s.account()
	h.fencedAtColdStart, h.leftAlone = account.FencedAtColdStart[r.NodeName()], account.LeftAlone[r.NodeName()]
	other, waits := now.precedingRecord(r.Record, h.match.Service.Host)
	if waits {
		h.duplicateOf = other.Host
	}
	free := h.owner.state == claimable || h.owner.state == onHold && r.Hold == record.HeldByGuard
	if !waits && !h.claimed && free && h.match.State == hostname.Unique {
		liveness := w.heartbeats.Observe(h.match.Service, r.Since, w.s.Now())
		h.computeAlive = liveness == history.Alive || liveness == history.StampChanged && h.admitRequested()
		h.computeAlive = h.computeAlive || r.IsReboot() && h.match.Service.Up // it was never forced down
		h.computeProven, h.computeSilent = liveness == history.Alive, liveness == history.Silent
	}
	return h
}

// apply carries out a step, unless the step changes nothing, or it is another supervisor's turn. host is the name
// of r's host in Nova.
func (w *watch) apply(ctx context.Context, r cib.Stored, host string, s step) error {
	unchanged := r.Record
	unchanged.Updated = s.next.Updated
	switch {
	case s.isZero(), s.do == write && s.next == unchanged, s.turn != nil && !w.turns.IsOurTurn(r.Host, s.turn, w.s.Now()):
		return nil
	case s.warn:
		w.s.Log.WithField("host", r.Host).Warn(s.log)
	case s.log != "":
		w.s.Log.WithField("host", r.Host).Info(s.log)
	}
	if s.follows > 0 { // if the write fails, the next poll must find the evacuation again, and not power the host on
		_, err := w.s.Records.Replace(ctx, r, s.next)
		if err == nil {
			w.memoryOf(r.Host).followed = s.follows
		}
		return err
	}
	if s.do == write {
		return w.s.change(ctx, r, s.next)
	}
	if s.do == powerOn {
		m := w.memoryOf(r.Host)
		if m.powerOnTried = w.s.Now(); r.Power != record.PowerOff {
			m.retried = fencingOf(r.Record)
		}
	}
	c, err := w.s.claim(ctx, r, s.next)
	switch {
	case c == nil:
	case s.do == powerOn:
		go c.perform(func() { c.powerOn(host) })
	case s.do == releaseGate:
		go c.perform(func() { c.releaseGate(host) })
	case s.do == deleteQueues:
		w.memoryOf(r.Host).deletionTried = w.s.Now()
		go c.perform(func() { c.deleteBlockingQueues(host) })
	case s.do == returnToService:
		m := w.memoryOf(r.Host)
		m.restarted, m.downCheckedAt = m.startable, time.Time{}
		go c.perform(c.admit)
	case s.do == fenceAgain:
		go c.perform(c.fenceAgain)
	case s.do == forget:
		go c.perform(c.forget)
	case s.do == clearForcedDown:
		w.memoryOf(r.Host).forcedUp = w.s.Now()
		go c.perform(c.clearForcedDown)
	}
	return err
}
