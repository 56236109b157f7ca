package supervisor

import (
	"context"
	"errors"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Power controls and probes the power state of compute hosts. *cluster.Power implements it.
type Power interface {
	facts.Machines
	// On has the cluster power a node on. Off has the cluster fence a node, and returns when the node is off and
	// recorded.
	On(ctx context.Context, node string) error
	Off(ctx context.Context, node string) error
	// BanRemote prevents the cluster from connecting to a node that is off, and UnbanRemote lifts that ban.
	// BannedRemotes lists the banned nodes.
	BanRemote(ctx context.Context, node string) error
	UnbanRemote(ctx context.Context, node string) error
	BannedRemotes(ctx context.Context) ([]string, error)
}

// probeInterval is the interval between probes of a host that is being evacuated. A booting machine is reachable long
// before its nova-compute starts.
const probeInterval = time.Second

// sourcePower is what an evacuation has observed of its host's power, in addition to the record.
type sourcePower struct {
	probes int              // the number of probes so far
	power  record.PowerSeen // the strongest sign since the fencing that the host is on
	gate   cluster.GateState
	// unprobeable is true if the machine cannot be probed, so that only heartbeats show whether it is on.
	unprobeable bool
	gateQueried bool // the gate was queried, after a sign that the host is on
	// starting is true if the machine is reachable but its pacemaker_remote does not run yet. seenDown is true
	// if this evacuation has found the machine off or starting. A single lost probe does not count.
	starting, seenDown bool
	// neverOff is true if every probe has found the machine on, starting before it could have rebooted: the fencing did
	// not power it off.
	neverOff bool
	// hasOutlivedFencing is true once the host's mark has refuted that it is off. If it answers again, it has not booted.
	hasOutlivedFencing bool
	series             cluster.ProbeSeries
	liveness           history.Liveness // according to the heartbeats at the engine's last poll
	// suspectUntil is how long the host counts as one that may send heartbeats; see suspectBoot.
	suspectUntil time.Time
	// refenceErr is the error of the last attempt to fence the host again; nil if it succeeded or there was none.
	refenceErr error
}

// source returns the host's power state, given the liveness that its heartbeats show. The engine calls it at each poll
// and before each request.
func (e *evacuator) source(liveness history.Liveness) evacuate.SourceState {
	if e.ctx.Err() != nil {
		return evacuate.SourceUnknown // the claim has ended, so nothing may be submitted
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.s.Now().Before(e.power.suspectUntil) {
		liveness = max(liveness, history.StampChanged)
	}
	e.power.liveness = liveness
	if liveness == history.Alive {
		e.power.power = record.ComputeRunning
	}
	if source := e.power.source(e.record.Record, e.canProbe()); source != evacuate.SourceOff {
		return source
	}
	return e.sourceByMark()
}

// suspectBoot takes the services of an evacuation's first poll. Nobody watches a held host, so it may have booted
// unnoticed, and a probe may not reach it. If its service has just changed, nothing is submitted until a further
// heartbeat would have shown. The engine does the same for a host that no owner has claimed yet.
func (e *evacuator) suspectBoot(service nova.Service, all []nova.Service) {
	if e.claimed.Hold != record.Resumed || !service.ForcedDown || !history.RecentlyHeard(service, all) {
		return
	}
	if !e.s.facts.FencingTime(e.claimed, service).CertainlyBeforeBy(timing.MinBoot, history.Stamp(service.Updated)) {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.power.suspectUntil = e.s.Now().Add(history.HeartbeatTimeout)
}

// isComputeStopped reports whether the host is off or gated.
func (e *evacuator) isComputeStopped() bool {
	e.mu.Lock()
	r := e.record.Record
	source := e.power.source(r, e.canProbe())
	assumed := source == evacuate.SourceOff && e.power.unprobeable
	e.mu.Unlock()
	return source.Safe() && (!assumed || e.s.facts.IsRecordedAsOff(e.ctx, r.Host))
}

// canProbe reports whether the host's machine is being probed. The caller must hold the claim's mutex.
func (e *evacuator) canProbe() bool { return e.s.backend.hasPower() || e.hasAddress }

// machineOff reports whether the machine has been probed often enough, and nothing indicates that it is on.
func (e *evacuator) machineOff() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.s.backend.hasPower() && !e.power.unprobeable && e.power.probes >= cluster.MinProbes &&
		e.power.power == record.PowerOff && e.record.Power == record.PowerOff
}

// source derives the power state of r's host. canProbe is true if the machine can be probed and its gate queried.
func (p sourcePower) source(r record.Record, canProbe bool) evacuate.SourceState {
	power := r.Power
	if p.power.StrongerThan(power) {
		power = p.power
	}
	gateMayHold := p.gate.Holds() || canProbe && (!p.gateQueried || p.gate == cluster.GateHeard)
	switch {
	case power == record.ComputeRunning:
		return evacuate.SourceRuns
	case power == record.PowerOn && !gateMayHold: // a first heartbeat must not end the page for this
		return evacuate.SourceOn
	case p.computeMayRun():
		return evacuate.SourceUnknown
	case power == record.PowerOn && p.gate.Holds():
		return evacuate.SourceGated
	case power == record.PowerOn, canProbe && p.probes < cluster.MinProbes:
		return evacuate.SourceUnknown
	}
	return evacuate.SourceOff
}

// computeMayRun reports whether Nova shows what may be a heartbeat of the host.
func (p sourcePower) computeMayRun() bool {
	return p.liveness == history.StampChanged || p.liveness == history.RecentlyUp && p.unprobeable
}

// off reports whether at least cluster.MinProbes consecutive probes got no response.
func (p sourcePower) off() bool { return p.series.IsUnreachable() }

// watchSource probes the host's machine until the evacuation ends. It records changes of the power state, and has the
// host fenced again if mayRefence allows it. It closes probed once there are enough probes for a first result.
func (e *evacuator) watchSource(ctx context.Context, probed chan<- struct{}) {
	e.probeFirst(ctx)
	close(probed)
	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	var tried time.Time
	backoff := time.Duration(0)
	fencing := make(chan struct{}, 1)
	defer func() {
		if !errors.Is(context.Cause(e.ctx), errRefenced) { // wait for refence, unless the host is fenced already
			fencing <- struct{}{}
		}
	}()
	for {
		if e.mayRefence() && e.s.Now().Sub(tried) >= backoff && len(fencing) == 0 {
			tried, backoff = e.s.Now(), min(max(2*backoff, refenceMin), refenceMax)
			fencing <- struct{}{}
			go func() { // stonith_admin may return minutes after the host is off and recorded
				defer func() { <-fencing }()
				e.refence(ctx)
			}()
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if ctx.Err() != nil { // select may take the tick even if ctx has ended
				return
			}
			e.probeSource(ctx, 1)
		}
	}
}

// probeFirst takes the evacuation's first result from the probes that were sent while the claim was written. It sends new
// ones if those have failed, or are older than a result ever gets between two regular probes. Probes from before the
// fencing do not count: a host that was only cut off may be back, and the fence device may have missed it.
func (e *evacuator) probeFirst(ctx context.Context) {
	if round, ok := <-e.firstProbes; ok && e.s.Now().Sub(round.Began) <= probeInterval {
		e.evaluateProbes(ctx, round)
		return
	}
	e.probeSource(ctx, cluster.MinProbes)
}

// probeSource sends times probes to the machine, and evaluates them.
func (e *evacuator) probeSource(ctx context.Context, times int) {
	// Without a result the cluster is unavailable, so nothing is submitted either.
	if round, err := e.s.facts.SendProbes(ctx, e.stored().Record, times); err == nil {
		e.evaluateProbes(ctx, round)
	}
}

// evaluateProbes completes a round by querying the cluster and the gate, and records it.
func (e *evacuator) evaluateProbes(ctx context.Context, round facts.ProbeRound) {
	if ctx.Err() != nil {
		return
	}
	r := e.stored().Record
	node := r.NodeName()
	round.On = round.Result.On() || e.s.facts.MemberOnline(ctx, node)
	if round.GateQueried = round.On || r.Power != record.PowerOff; round.GateQueried {
		gate, err := e.s.Cluster.Gate(ctx, node)
		if err != nil {
			return
		}
		round.Gate = gate
	}
	e.recordProbes(round)
}

// recordProbes applies a completed round, and writes any change of the power state to the record.
func (e *evacuator) recordProbes(round facts.ProbeRound) {
	if power, changed := e.applyProbe(round); changed {
		e.recordPowerOn(power)
	}
}

// applyProbe merges a probe round into e.power. It returns the strongest sign that the host is on, and whether the
// record needs to be updated.
func (e *evacuator) applyProbe(round facts.ProbeRound) (power record.PowerSeen, changed bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r, p := e.record.Record, &e.power
	if r.Gen != round.Gen { // the host was fenced again during the round
		return p.power, false
	}
	p.unprobeable = round.Result == cluster.NotProbed && !e.s.facts.IsMember(r.NodeName())
	switch {
	case !round.On && !p.unprobeable:
		for range round.Times {
			p.series.Observe(cluster.Unreachable, round.Began)
		}
	default:
		p.series = cluster.ProbeSeries{}
	}
	// Unless both say off, a failed probe proves nothing: a switch may have rebooted.
	if p.power == record.PowerOff && r.Power == record.PowerOff {
		e.s.facts.Probes.ObserveFenced(r, round.On, !round.On && p.off(), round.Early, e.s.Now())
	}
	p.neverOff = round.On && !e.s.facts.Probes.WasOff(r) && (round.Early || p.neverOff)
	if round.Early && p.neverOff { // keep probing until the machine is unreachable, or has had time to go off
		p.probes = 0
		return p.power, false
	}
	p.gate, p.gateQueried, p.starting = round.Gate, round.GateQueried,
		round.Result == cluster.Reachable && !e.s.facts.IsMember(r.NodeName())
	p.seenDown = p.seenDown || p.off() || round.On && round.Result != cluster.Connectable
	p.probes += round.Times
	if round.On && p.power == record.PowerOff {
		p.power = record.PowerOn
	}
	return p.power, p.power.StrongerThan(r.Power)
}

func (e *evacuator) recordPowerOn(power record.PowerSeen) {
	if e.warned != power {
		e.warned = power
		e.log.Warnf("the host is on again before its instances have moved (%s)",
			map[record.PowerSeen]string{
				record.PowerOn: "its machine responds", record.ComputeRunning: "its nova-compute runs",
			}[power])
	}
	err := e.update(sameGeneration, func(r *record.Record) { *r, _ = r.WithPowerSeen(power, e.s.Now()) })
	if err != nil {
		e.log.Debugf("record that the host is on again: %v", err) // the next probe retries
	}
}
