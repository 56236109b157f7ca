package supervisor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file has a host fenced again that is powered on before its instances have moved. Its nova-compute would start a
// second guest of each.

// refenceMin and refenceMax limit the exponential backoff between attempts to fence a host again. The first
// attempts are urgent, because the host may still be booting.
const refenceMin, refenceMax = 5 * time.Second, 30 * time.Second

// mayRefence reports whether this supervisor should have the host fenced again.
func (e *evacuator) mayRefence() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	r, now := e.record.Record, e.s.Now()
	quick := e.claimed.Power == record.PowerOff && now.Sub(e.s.facts.FencedAt(r)) < timing.MinBoot
	progress := e.progress
	// The guard or Nova may delay the first poll for longer than a boot takes, and a dead owner's requests do not wait
	// for that poll.
	if e.claimed.Unconfirmed && progress.Total == 0 && e.power.probes >= 2*cluster.MinProbes {
		progress = evacuate.Progress{Held: 1, Unconfirmed: 1, Source: e.power.source(r, true)}
	}
	return e.s.Refence && e.power.shouldRefence(r, progress, e.s.facts.Probes.JustOff(r, now), quick) &&
		e.s.vetoes.Of(r).Allow(refenceAction(r, progress))
}

// refenceAction returns the row of the table of vetoes that applies to fencing r's host again. now does not count the
// requests of an earlier generation.
func refenceAction(r record.Record, now evacuate.Progress) permit.Action {
	nothingRequested := r.Gen == 1 && !r.Unconfirmed && !now.Begun && now.Unanswered+now.Unconfirmed == 0
	if nothingRequested {
		return permit.RefenceEarly
	}
	return permit.Refence
}

// shouldRefence reports whether a host must be fenced again before its nova-compute runs. booting is true if its
// machine was off moments ago. quick is true if it came on shortly after its fencing, and after its evacuation started.
func (p sourcePower) shouldRefence(r record.Record, now evacuate.Progress, booting, quick bool) bool {
	_, may := r.Refencing(record.PowerOn, r.Updated)
	switch {
	case !may: // the host was fenced again once already, in an earlier generation
		return false
	case !p.gateQueried, p.gate != cluster.NoGate, now.Source != evacuate.SourceOn, p.computeMayRun():
		return false
	case now.Held+now.Unanswered == 0: // no instance may run there, and no request is unanswered
		return false
	case r.Refenced == r.Gen: // it was decided in this generation, and has not happened yet
		return p.seenDown // otherwise an earlier owner has decided it, perhaps long ago
	case now.Unanswered+now.Unconfirmed > 0:
		// A request may take effect once the guests run again. After a failover, no supervisor may have seen the host
		// off.
		return booting || p.starting
	}
	// If nothing was submitted, a host that was off for longer returns to service with its instances.
	return booting && (now.Begun || quick && !p.hasOutlivedFencing)
}

// refence has the host fenced again. The decision is recorded first, so that it happens once even if this supervisor
// dies meanwhile, and a failed attempt can be retried. The hook then starts a new generation of the record.
func (e *evacuator) refence(ctx context.Context) {
	decided := false
	decide := func(r *record.Record) {
		e.mu.Lock()
		seen := e.power.power
		e.mu.Unlock()
		*r, decided = r.Refencing(seen, e.s.Now())
	}
	for e.update(sameGeneration, decide) != nil { // no backoff, because the host is booting
		if !loop.Sleep(ctx, retryTick) || !e.mayRefence() {
			return
		}
	}
	if !decided {
		return
	}
	e.log.Warn("the host is on before its instances have moved: it is fenced again")
	// The decision is recorded, so the fencing continues even if the evacuation ends.
	disconnected, err := Fence(context.WithoutCancel(ctx), e.s.Cluster, e.s.facts.ViewNow, e.node())
	if !disconnected {
		e.log.Warn("the cluster is still connected to the host, and may power it on again")
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.power.refenceErr = err
}
