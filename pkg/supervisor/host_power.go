package supervisor

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Power switches the machines of compute hosts, and tells whether they are on. *cluster.Power implements it.
type Power interface {
	// On has the cluster power a node on. Off has the cluster fence a node, and returns when the
	// node is off and recorded.
	On(ctx context.Context, node string) error
	Off(ctx context.Context, node string) error
	// Probe asks a node's machine whether it is on.
	Probe(ctx context.Context, node string) (cluster.ProbeResult, error)
	// Gate returns what the cluster knows of the gate that holds back nova-compute on a node.
	Gate(ctx context.Context, node string) (cluster.GateState, error)
	// BanRemote keeps the cluster from connecting to a node that is off. Rejoin lets the cluster connect again. Apart
	// returns the nodes that are kept apart.
	BanRemote(ctx context.Context, node string) error
	UnbanRemote(ctx context.Context, node string) error
	BannedRemotes(ctx context.Context) ([]string, error)
}

const (
	// probeInterval is the pause between two looks at the machine of a host that is being evacuated. A machine that
	// boots answers long before its nova-compute starts.
	probeInterval = time.Second
	// minBootTime is the shortest time from the moment a compute host is powered on until its
	// nova-compute starts guests.
	minBootTime = 30 * time.Second
	// refenceMin and refenceMax bound the pause between two attempts to fence a host again. The pause grows: the
	// first attempts are urgent, because the host may still be booting.
	refenceMin, refenceMax = 5 * time.Second, 30 * time.Second
	// disconnectTime bounds the wait for the cluster to end its connection to a host before the host is fenced again.
	// That takes a second or two, and longer if a resource on the host is slow to stop.
	disconnectTime, disconnectEvery = 15 * time.Second, 500 * time.Millisecond
)

// sourcePower is what an evacuation knows of its host's power, besides the record.
type sourcePower struct {
	probes int              // how often the machine was asked
	power  record.PowerSeen // the strongest sign since the fencing that the host is on
	gate   cluster.GateState
	// unprobeable: nobody can ask the machine, so only the heartbeats tell whether the host is on.
	unprobeable bool
	gateQueried bool // the gate was asked, after a sign that the host is on
	// starting: the machine answers, and its pacemaker_remote does not run yet.
	// booted: its pacemaker_remote has run at every look of this evacuation.
	starting, booted bool
	// neverOff: every look has found a sign that the machine is on, since before it could have booted. So the fencing
	// has not switched it off.
	neverOff bool
	// failedProbes is how often in a row the machine has not answered.
	failedProbes int
	liveness     history.Liveness // what the heartbeats said at the engine's last look
	// refenceErr is why the last attempt to fence the host again has failed; nil: it succeeded, or there was none.
	refenceErr error
}

// source returns what is known of the host's power. The engine calls it at each look and before it sends anything.
// sign is what the host's heartbeats say.
func (e *evacuator) source(sign history.Liveness) evacuate.SourceState {
	if e.ctx.Err() != nil {
		return evacuate.SourceUnknown // the work ends: nothing is sent
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.power.liveness = sign; sign == history.Alive {
		e.power.power = record.ComputeRunning
	}
	return e.power.source(e.record.Record, e.s.Power != nil)
}

// machineOff returns whether the host's machine was asked often enough, and nothing says that the host is on.
func (e *evacuator) machineOff() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.s.Power != nil && !e.power.unprobeable && e.power.probes >= cluster.MinProbes && e.power.power == record.PowerOff &&
		e.record.Power == record.PowerOff
}

// source judges the power of a record's host. asks is true if the machine and its gate can be asked.
func (p sourcePower) source(r record.Record, asks bool) evacuate.SourceState {
	back := r.Power
	if p.power.StrongerThan(back) {
		back = p.power
	} else if r.PowerOverridden() {
		if p.off() {
			return evacuate.SourceUnknown // the host may boot now: first the record has to say that it was off
		}
		return evacuate.SourceOff
	}
	switch {
	case back == record.ComputeRunning:
		return evacuate.SourceRuns
	case p.liveness == history.StampChanged, p.liveness == history.RecentlyUp && p.unprobeable:
		return evacuate.SourceUnknown
	case back == record.PowerOn && p.gate == cluster.GateHolds:
		return evacuate.SourceGated
	case back == record.PowerOn && asks && (!p.gateQueried || p.gate == cluster.GateHeard):
		return evacuate.SourceUnknown
	case back == record.PowerOn:
		return evacuate.SourceOn
	case asks && p.probes < cluster.MinProbes:
		return evacuate.SourceUnknown
	}
	return evacuate.SourceOff
}

// off returns whether the last questions to the machine, cluster.MinProbes or more, got no answer.
func (p sourcePower) off() bool { return p.failedProbes >= cluster.MinProbes }

// recordPowerOff notes in the record that the host is off now. An operator has had instances sent although the host was on.
// If the host is seen on again, it has booted, and the operator has not spoken about that.
func (e *evacuator) recordPowerOff() {
	err := e.update(sameGeneration, func(r *record.Record) {
		if r.PowerOverridden() {
			*r = r.WentOff(e.s.Now())
		}
	})
	if err != nil {
		e.log.Debugf("note that the host is off: %v", err) // the next look tries again
		return
	}
	e.mu.Lock()
	e.power.failedProbes = 0
	e.mu.Unlock()
}

// watchSource looks at the host's machine until the evacuation ends. It notes in the record what it sees, and
// has the host fenced again if mayRefence allows that. It closes looked when the machine was asked often
// enough for a first answer.
func (e *evacuator) watchSource(ctx context.Context, looked chan<- struct{}) {
	if e.s.Power == nil {
		close(looked)
		return
	}
	if r := e.stored(); r.Power == record.PowerOff && e.s.probes.isOff(r.NodeName(), e.s.Now()) {
		e.mu.Lock()
		e.power.probes = cluster.MinProbes
		e.mu.Unlock()
	} else {
		e.probeSource(ctx, cluster.MinProbes)
	}
	close(looked)
	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	var tried time.Time
	pause := time.Duration(0)
	fencing := make(chan struct{}, 1)
	defer func() {
		if !errors.Is(context.Cause(e.ctx), errRefenced) { // wait for refence, unless the host is fenced already
			fencing <- struct{}{}
		}
	}()
	for {
		if e.mayRefence() && e.s.Now().Sub(tried) >= pause && len(fencing) == 0 {
			tried, pause = e.s.Now(), min(max(2*pause, refenceMin), refenceMax)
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

// cannotBeBack returns whether a host that is off by its record was fenced so recently that it cannot have
// booted since. If its machine answers all the same, it is just going off, or the power device has switched off
// another machine, or none.
func (s *Supervisor) cannotBeBack(r record.Record) bool {
	return r.Power == record.PowerOff && s.Now().Sub(s.fencedAt(r)) < minBootTime/2
}

// probeSource asks the machine, several times at once, and then the cluster and the gate. It notes
// in the record what is new.
func (e *evacuator) probeSource(ctx context.Context, times int) {
	r := e.stored().Record
	node, host := r.NodeName(), e.claim.host
	if e.s.isMember(node) { // the cluster knows whether a full member is on
		host = ""
	}
	l := probeRound{gen: r.Gen, times: times, early: e.s.cannotBeBack(r)}
	answers := make([]cluster.ProbeResult, times)
	group, asking := errgroup.WithContext(ctx)
	for n := range answers {
		group.Go(func() (err error) { answers[n], err = e.s.probe(asking, node, host); return err })
	}
	err := group.Wait()
	if err != nil || ctx.Err() != nil {
		return // the cluster does not answer, so nothing is sent either
	}
	l.answer = slices.Max(answers)
	l.on = l.answer.On() || e.s.memberOnline(ctx, node)
	if l.asked = l.on || r.Power != record.PowerOff; l.asked {
		if l.gate, err = e.s.Power.Gate(ctx, node); err != nil {
			return
		}
	}
	switch back, news := e.applyProbe(l); {
	case news && back == record.PowerOff:
		e.recordPowerOff()
	case news:
		e.recordPowerOn(back)
	}
}

// probeRound is what one look at the host's power has found.
type probeRound struct {
	gen    int // the record's generation when the look began
	times  int // how often the machine was asked
	answer cluster.ProbeResult
	on     bool // the machine answers, or is a full member that is online
	early  bool // the machine cannot have booted since the fencing: see cannotBeBack
	gate   cluster.GateState
	asked  bool // the gate was asked
}

// applyProbe takes in a look. It returns the strongest sign that the host is on, and whether that is news for the record.
func (e *evacuator) applyProbe(l probeRound) (back record.PowerSeen, news bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r, p := e.record.Record, &e.power
	if r.Gen != l.gen { // the host was fenced again during the look
		return p.power, false
	}
	p.unprobeable = l.answer == cluster.NotProbed && !e.s.isMember(r.NodeName())
	switch {
	case !l.on && !p.unprobeable:
		p.failedProbes += l.times
	case !r.PowerOverridden() || !p.off(): // otherwise the record has to say first that the host was off
		p.failedProbes = 0
	}
	if p.power == record.PowerOff && r.Power == record.PowerOff { // otherwise silence proves nothing: a switch may have rebooted
		e.s.probes.observeFenced(r, l.on, !l.on && p.off(), l.early, e.s.Now())
	}
	p.neverOff = l.on && !e.s.probes.wasOff(r) && (l.early || p.neverOff)
	if l.early && p.neverOff { // ask on until the machine is silent, or has had time to go off
		p.probes = 0
		return p.power, false
	}
	if r.PowerOverridden() && p.off() && p.liveness < history.StampChanged { // not while heartbeats from before it went off still count
		p.power = record.PowerOff
		return p.power, true
	}
	p.gate, p.gateQueried, p.starting = l.gate, l.asked, l.answer == cluster.Reachable && !e.s.isMember(r.NodeName())
	p.booted = l.answer == cluster.Connectable && (p.booted || p.probes == 0)
	p.probes += l.times
	if l.on && p.power == record.PowerOff {
		p.power = record.PowerOn
	}
	return p.power, p.power.StrongerThan(r.Power)
}

func (e *evacuator) recordPowerOn(back record.PowerSeen) {
	if e.warned != back {
		e.warned = back
		e.log.Warnf("the host is on again before its instances have left (%s)",
			map[record.PowerSeen]string{record.PowerOn: "its machine answers", record.ComputeRunning: "its nova-compute runs"}[back])
	}
	err := e.update(sameGeneration, func(r *record.Record) { *r, _ = r.WithPowerSeen(back, e.s.Now()) })
	if err != nil {
		e.log.Debugf("note that the host is on again: %v", err) // the next look tries again
	}
}

// isMember returns whether a node is a full member of the cluster. Pacemaker knows whether a full member is on.
func (s *Supervisor) isMember(node string) bool {
	n, known := s.cluster.last().Nodes[node]
	return known && !n.Remote
}

// memberOnline returns whether a node is a full member that is online, which proves that it is on. Of a remote node
// it would prove nothing: Pacemaker shows a remote node as online while it tries to connect, even if the node is off.
func (s *Supervisor) memberOnline(ctx context.Context, node string) bool {
	if n, known := s.cluster.last().Nodes[node]; known && n.Remote {
		return false
	}
	view, err := s.view(ctx, busyPollInterval)
	n, known := view.Nodes[node]
	return err == nil && known && !n.Remote && n.Online
}

// mayRefence returns whether this supervisor is to have the host fenced again.
func (e *evacuator) mayRefence() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	r, now := e.record.Record, e.s.Now()
	quick := e.claimed.Power == record.PowerOff && now.Sub(e.s.fencedAt(r)) < minBootTime
	progress := e.progress
	// The guard or Nova may hold up the first look for longer than a boot. A dead owner's requests do not wait for it.
	if e.claimed.Unconfirmed && progress.Total == 0 && e.power.probes >= 2*cluster.MinProbes && !e.s.cluster.last().Maintenance {
		progress = evacuate.Progress{Held: 1, Unconfirmed: 1, Source: e.power.source(r, true)}
	}
	return e.s.Refence && e.power.shouldRefence(r, progress, e.s.probes.justOff(r, now), quick)
}

// shouldRefence returns whether a host is to be fenced again, before its nova-compute runs. boots is true if its machine was
// off a moment ago. quick is true if the host came on within a moment after its fencing, and after its evacuation began.
func (p sourcePower) shouldRefence(r record.Record, now evacuate.Progress, boots, quick bool) bool {
	_, may := r.Refencing(record.PowerOn, r.Updated)
	switch {
	case !may: // the host was fenced again once already, in an earlier generation
		return false
	case !p.gateQueried, p.gate != cluster.NoGate, now.Source != evacuate.SourceOn:
		return false
	case now.Held+now.Unanswered == 0: // no instance may run there, and each request has its answer
		return false
	case r.Refenced == r.Gen: // it was decided in this generation, and has not happened yet
		return !p.booted // otherwise an earlier owner has decided it, perhaps long ago
	case now.Unanswered+now.Unconfirmed > 0:
		// A request may take effect when the guests run again. After an owner's death, nobody may have seen the host off.
		return boots || p.starting
	}
	// If nothing was sent, a host that was off for longer returns with its instances.
	return boots && (now.Begun || quick)
}

// refence has the host fenced again. First the record says so. So it happens once, even if this supervisor dies
// meanwhile, and an attempt that fails can be repeated. The hook then begins a new generation of the record.
func (e *evacuator) refence(ctx context.Context) {
	decided := false
	decide := func(r *record.Record) {
		e.mu.Lock()
		seen := e.power.power
		e.mu.Unlock()
		*r, decided = r.Refencing(seen, e.s.Now())
	}
	for e.update(sameGeneration, decide) != nil { // the host boots meanwhile, so this pause does not grow
		if !sleep(ctx, retryTick) || !e.mayRefence() {
			return
		}
	}
	if !decided {
		return
	}
	e.log.Warn("the host is on before its instances have moved: it is fenced again")
	// the record says so by now, and the fencing goes on even if the evacuation ends
	apart, err := Fence(context.WithoutCancel(ctx), e.s.Power, e.s.viewNow, e.node())
	if !apart {
		e.log.Warn("the cluster still has its connection to the host, and may power it on again")
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.power.refenceErr = err
}

// Fence has a node fenced, and returns when the node is off and recorded. First it has the cluster end its connection
// to the node, because a connection that breaks counts as a failure of the host. The cluster would then fence the
// host once more, and with stonith-action=reboot power it on (seen on Pacemaker 2.1.5). apart is false if the cluster
// has not ended the connection in time.
func Fence(ctx context.Context, power Power, view func(context.Context) (cluster.View, error),
	node string) (apart bool, err error) {
	waiting, cancel := context.WithTimeout(ctx, disconnectTime)
	defer cancel()
	for range every(waiting, disconnectEvery, immediately) {
		// Ask each time: another supervisor may have let the cluster connect a moment ago.
		if power.BanRemote(waiting, node) != nil {
			continue
		}
		now, err := view(waiting)
		if n := now.Nodes[node]; err == nil && (!n.Remote || !n.Online) {
			apart = true
			break
		}
	}
	return apart, power.Off(ctx, node)
}

// poweredOn returns the hosts, by Nova's names, that were fenced and are on again.
func (s *Supervisor) poweredOn(cloud hostname.Directory) map[string]bool {
	on := map[string]bool{}
	for _, r := range s.cache.all() {
		if r.Err != nil || r.Power == record.PowerOff {
			continue
		}
		for _, service := range servicesOf(cloud, r.Record) {
			on[service.Host] = true
		}
	}
	return on
}
