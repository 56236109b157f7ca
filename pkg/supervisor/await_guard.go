package supervisor

import (
	"errors"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/supervisor/guard"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file has the parts of an evacuation and of the watch that consult package guard.

// awaitGuard waits until the evacuation may start or the claim ends, and returns true. If a maintenance window or the
// guard blocks the evacuation, it holds the record, releases the claim and returns false. host is the name in Nova.
func (e *evacuator) awaitGuard(host string) bool {
	fenced := e.s.facts.FencedBy(e.stored().Record)
	if now := e.s.Now(); fenced.After(now) { // the clock of the hook's controller is ahead
		fenced = now
	}
	if e.s.EvacuateDelay > guard.SettleTime {
		e.setStatus(delayed(e.s.EvacuateDelay))
	}
	loop.Sleep(e.ctx, fenced.Add(e.s.EvacuateDelay).Sub(e.s.Now()))
	g, err := e.guard, error(nil)
	if !g.IsCurrent(e.s.Now()) {
		g, err = e.s.guard.Evaluate(e.ctx)
	}
	for ; e.ctx.Err() == nil; g, err = e.s.guard.Evaluate(e.ctx) {
		delay := time.Second
		begins, why := g.Delay(fenced)
		blocked := g.BlockerFor(e.stored().Record, host)
		if err == nil && !blocked.IsZero() {
			if err = e.hold(record.HeldByGuard, blocked); err == nil {
				return false
			}
		}
		switch remaining := begins.Sub(e.s.Now()); {
		case err != nil:
			e.setStatus(evacuate.ErrorMessage(err))
		case remaining > 0:
			e.setStatus(why)
			delay = min(remaining, delay)
		default:
			e.listed = g.Snapshot.Listed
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
		m := now.Directory.Of(r.Record)
		if _, waits := now.PrecedingRecord(r.Record, m.Service.Host); waits || m.State != hostname.Unique {
			continue
		}
		if w.heartbeats.Observe(m.Service, r.Since, w.s.Now()) == history.Alive {
			alive[m.Service.Host] = true
		}
	}
	return alive
}
