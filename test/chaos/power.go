package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the power of compute hosts

// machine is a compute host, as Pacemaker and the network see it.
type machine struct {
	powerLock chan struct{} // locks the machine's power. A mutex would stop the simulated clock for all who wait
	bootCount int           // rises whenever its power changes
	since     time.Time     // when the machine was last switched on
	up        bool          // it has booted: pacemaker_remote runs
	banned    bool          // the cluster is kept from connecting to it
	// The cluster is connected to it, or tries to connect, from linked on, until unlinked. Zero:
	// it is not.
	connectedAt, disconnectedAt time.Time
	gateHolds                   bool      // its gate says that it holds nova-compute back
	reportedBoot                string    // the value of cluster.BootAttribute
	watchedBoot                 int       // one more than the boot in which its restart watch runs; 0: none
	announcedBoot               int       // the same, once the watch has announced itself
	starting                    bool      // systemd is going to start nova-compute
	admitted, forgotten         bool      // an operator has run that command since nova-compute last lost its power
	forgetMayFollow             bool      // the operator's last forget has failed, and may still be carried out
	died                        bool      // the machine has died, and the cluster has not fenced it yet
	unclean                     bool      // the cluster has noticed its death
	droppedAt                   time.Time // when the machine last lost its power, or the cluster lost the machine
	isAway                      bool      // see cluster.Coverage.Away
	cutOff                      bool      // the machine runs and reaches Nova, but no controller reaches it
	hungAt                      time.Time // when the machine stayed off, although the cluster said that it had powered it on
}

// disconnectTime is how long the cluster takes to end its connection to a remote node.
const disconnectTime = 2 * time.Second

// updateConnection has the cluster connect to a machine that has booted, and disconnect from
// one that is kept apart. The caller has locked the world.
func (m *machine) updateConnection(now time.Time) {
	switch {
	case m.up && !m.banned && (m.connectedAt.IsZero() || m.disconnectedAt.After(m.connectedAt)):
		m.connectedAt, m.disconnectedAt = now, time.Time{}
	case m.banned && !m.connectedAt.IsZero() && m.disconnectedAt.IsZero():
		m.disconnectedAt = now.Add(disconnectTime)
	}
}

// connected reports whether the cluster is connected to the machine, or
// tries to connect. The caller has locked the world.
func (m *machine) connected(now time.Time) bool {
	return !m.connectedAt.IsZero() && (m.disconnectedAt.IsZero() || now.Before(m.disconnectedAt))
}

// On is stonith_admin --unfence. The cluster powers the host on even if the process dies meanwhile.
func (p *process) On(ctx context.Context, node string) error {
	asked, _ := p.w.recordOf(p.w.hostOfNode(node)) // an operator may replace an admit while the BMC is at work
	err := p.power(ctx, "on", node, func(about, host string) {
		r, _ := p.w.recordOf(host)
		p.checkNoMaintenance(host, asked.Record)
		p.w.mu.Lock()
		p.w.machines[host].admitted = r.Request == record.RequestAdmit
		p.w.mu.Unlock()
		p.w.powerOnByLevel(about, host, byNovaEvac)
	})
	if err != nil {
		p.powerOnFailed.Store(true)
	}
	return err
}

// checkBlame notes a violation if the process releases a host that is off, and calls an operator to a fence device that
// has not failed. With power_on=never, that reason asks for a manual power-on.
func (p *process) checkBlame(old, next record.Record) {
	released := old.Owner == p.node.name && next.Owner == "" && next.Power == record.PowerOff
	blames := next.Status.Reason == record.ReasonPowerOn && next.Status != old.Status && !p.w.config.neverOn
	if released && blames && !p.powerOnFailed.Load() {
		p.w.violate("%s reports a failed power-on of %s, and none has failed", p.id, next.Host)
	}
}

// Off is stonith_admin --fence.
func (p *process) Off(ctx context.Context, node string) error {
	p.w.boots.Add(1) // the run waits for the fencing, even if the process does not
	defer p.w.boots.Done()
	return p.power(ctx, "off", node, func(about, host string) {
		p.w.checkFencing(p.id, host)
		if broken := p.w.switchOff(about, host); broken {
			p.w.boots.Go(func() { p.w.connectionFails(about, host) })
		}
	})
}

func (p *process) power(_ context.Context, what, node string, do func(about, host string)) error {
	if err := p.awaitRunnable(); err != nil {
		return err
	}
	w := p.w
	host := w.hostOfNode(node)
	if host == "" {
		return fmt.Errorf("the cluster knows no node %s", node)
	}
	id := w.nth(p.id + " power " + what + " " + node)
	w.pause(id, 100*time.Millisecond, 3*time.Second)
	w.mu.Lock()
	dead := w.devices.dead[host]
	w.mu.Unlock()
	if dead || w.chance("power fails "+id) < 0.1 {
		w.noteFailedPowerOn(host)
		return errors.New("the BMC does not answer")
	}
	w.log("%s switches %s %s", p.id, node, what)
	do(id, host)
	return p.awaitRunnable()
}

// hostOfNode returns Nova's name of a host, by its node's name; empty: no host has that node.
func (w *world) hostOfNode(node string) string {
	for _, host := range w.hosts {
		if w.names[host].node == node {
			return host
		}
	}
	return ""
}

// Probe asks the machine over the network. Now and then the answer is lost.
func (p *process) Probe(_ context.Context, node string) (cluster.ProbeResult, error) {
	if err := p.awaitRunnable(); err != nil {
		return cluster.Unreachable, err
	}
	w := p.w
	id := w.nthMoment(p.id + " answer " + node)
	w.pause(id, time.Millisecond, 20*time.Millisecond)
	host := w.hostOfNode(node)
	on := w.isPoweredOn(host)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.config.noProbes:
		return cluster.NotProbed, nil
	case !on || w.machines[host].cutOff || w.guards.noSource || w.guards.noMachineProbe && w.lyingDevices[host] || w.chance("answer lost "+id) < 0.02:
		return cluster.Unreachable, nil
	case w.machines[host].up:
		return cluster.Connectable, nil
	}
	return cluster.Reachable, nil
}

func (p *process) Gate(_ context.Context, node string) (cluster.GateState, error) {
	if err := p.awaitRunnable(); err != nil {
		return cluster.NoGate, err
	}
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if m := p.w.machines[p.w.hostOfNode(node)]; m != nil && m.gateHolds && m.connected(time.Now()) {
		return cluster.GateHolds, nil
	}
	return cluster.NoGate, nil
}

// gateVersions returns what the gates of the connected hosts have announced.
func (p *process) gateVersions(context.Context) (map[string]string, error) {
	if err := p.awaitRunnable(); err != nil {
		return nil, err
	}
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	versions := map[string]string{}
	for host, m := range p.w.machines {
		if m.connected(time.Now()) {
			versions[p.w.names[host].node] = "current"
		}
	}
	return versions, nil
}

func (p *process) BanRemote(_ context.Context, node string) error   { return p.setBanned(node, true) }
func (p *process) UnbanRemote(_ context.Context, node string) error { return p.setBanned(node, false) }

func (p *process) setBanned(node string, apart bool) error {
	if err := p.awaitRunnable(); err != nil {
		return err
	}
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if m := p.w.machines[p.w.hostOfNode(node)]; m != nil {
		m.banned = apart && !p.w.config.noProbes // only a node with an address has a connection to ban
		m.updateConnection(time.Now())
	}
	return nil
}

func (p *process) BannedRemotes(context.Context) (nodes []string, err error) {
	if err := p.awaitRunnable(); err != nil {
		return nil, err
	}
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	for _, name := range p.w.hosts {
		if p.w.machines[name].banned {
			nodes = append(nodes, p.w.names[name].node)
		}
	}
	return nodes, nil
}

// switchOn powers a compute host on: by its fencing level, whose hook records that, or by its button, of which the
// cluster hears nothing. The host boots, and its nova-compute starts, in some worlds behind a gate.
func (w *world) switchOn(about, host string, by starter, level bool) {
	m := w.machines[host]
	m.powerLock <- struct{}{}
	defer func() { <-m.powerLock }()
	switch {
	case w.isPoweredOn(host):
	case w.cannotBoot(host):
		w.log("%s does not boot", host)
		w.noteFailedPowerOn(host)
	default:
		w.log("%s is on, by %s", host, by)
		_ = w.cloud.ChangeHost(host, novasim.HostChange{Power: "on", Compute: "held"})
		w.mu.Lock()
		m.bootCount++
		boot := m.bootCount
		m.since, m.starting = time.Now(), true
		if w.guards.requiredFaults() == "eager" && !m.banned { // the cluster tries to connect to a host as soon as it is on
			m.connectedAt, m.disconnectedAt = m.since, time.Time{}
		}
		w.mu.Unlock()
		poweredOn := w.cloud.Now()
		w.boots.Go(func() { w.bootUp(about, host, boot, by, poweredOn) })
	}
	if level {
		w.recordPowerOn(about, host)
	}
}

// recordPowerOn has the hook record that a host is on.
func (w *world) recordPowerOn(about, host string) {
	w.pause("hook on "+about, 10*time.Millisecond, 100*time.Millisecond)
	plug, node := w.plug("on "+about, host)
	now := w.clock(w.randomController("on " + about))()
	if _, _, err := store.NotePowerOn(context.Background(), w.records, plug, node, now); err != nil {
		w.t.Error(err)
	}
}

// View is the cluster as a compute host sees it.
func (w *world) View(context.Context) (cluster.View, error) {
	v := cluster.View{Quorum: w.hasQuorum(), Nodes: map[string]cluster.Node{}}
	for _, of := range w.names {
		v.Nodes[of.node] = cluster.Node{Remote: true, Online: true}
	}
	return v, nil
}

// connectionFails has the cluster notice that its connection to a host broke. It fences
// the host, even if that was fenced a moment ago.
func (w *world) connectionFails(about, host string) {
	w.pause("monitor "+about, time.Second, 13*time.Second)
	w.log("the connection to %s has failed", host)
	w.mu.Lock()
	if time.Since(w.rolledBackAt) > time.Minute { // otherwise the CIB may have forgotten the host's fencing
		w.violations.add(brokenRule, "%s was fenced again while the cluster was connected to it, which fences it once more", host)
	}
	w.mu.Unlock()
	w.fenceHost("failed "+about, host)
}

// fenceHost has the cluster fence a compute host, and power it on again unless fenced hosts stay off.
func (w *world) fenceHost(about, host string) {
	w.switchOff(about, host)
	if w.config.reboot {
		w.pause("remapped "+about, 50*time.Millisecond, 3*time.Second)
		if w.guards.requiredFaults() == slowReboot {
			time.Sleep(20 * time.Second)
		}
		w.powerOnByLevel("remapped "+about, host, byPacemaker)
	}
}

// powerOnByLevel has the cluster power a compute host on by its fencing level: the power device, and then the hook.
func (w *world) powerOnByLevel(about, host string, by starter) {
	if w.deviceHangs(about, host) {
		if by == byNovaEvac { // it has had its one success, and cannot tell this from a technician's hand
			w.noteFailedPowerOn(host)
		}
		w.recordPowerOn(about, host)
	} else {
		w.switchOn(about, host, by, true)
	}
}

// recordAsOlderHook records a fencing as a hook of an older version does, which looks for no other record of the host.
func recordAsOlderHook(ctx context.Context, records store.Records, plug, node string, now record.Stamp) (record.Stored, bool,
	error) {
	return store.Modify(ctx, records, plug, func(r record.Stored, found bool) (record.Record, bool) {
		if !found || r.Err != nil {
			return record.NewlyFenced(plug, node, now), true
		}
		return r.FencedAgain(node, now)
	})
}

// switchOff has the fencing level power a compute host off, and the hook record that. It
// returns whether this broke a connection of the cluster.
func (w *world) switchOff(about, host string) (broken bool) {
	m := w.machines[host]
	m.powerLock <- struct{}{}
	defer func() { <-m.powerLock }()
	if w.deviceCutsPower(host) {
		w.mu.Lock()
		broken, m.died = m.connected(time.Now()) && !w.config.noProbes, false
		w.mu.Unlock()
		w.losePower(host)
	}
	w.mu.Lock()
	m.unclean = false
	w.mu.Unlock()
	var s record.Stored
	plug, node := w.plug(about, host)
	note := store.NoteFenced
	if w.hasAliases && w.chance("older hook "+about) < 0.3 {
		w.count("a hook of an older version records a fencing")
		note = recordAsOlderHook
	}
	var at string
	for n := range 1 + int(w.chance("hooks "+about)*2.5) { // a fencing may be repeated
		if again := fmt.Sprint(about, n); n == 0 || w.chance("elsewhere "+again) < 0.3 {
			at = w.randomController(again)
		}
		var err error
		now := record.Stamp{At: w.clock(at)(), By: w.stampName(at)}
		if s, _, err = note(context.Background(), w.records, plug, node, now); err != nil {
			w.t.Error(err)
		}
		w.pause("hook "+about, 10*time.Millisecond, 100*time.Millisecond)
	}
	w.log("the hook records %s %s", plug, s.Encode())
	w.noteSplitRecord(host, s.Record)
	if w.devices.dead != nil {
		w.fencingEnds(cluster.Fencing{Target: w.names[host].node})
	}
	w.mu.Lock()
	if p := w.nodes[at].process; p != nil && p.notify != nil {
		w.boots.Go(func() { w.notifyUnreliably(p.id+" hook", func() { p.notify(false) }) })
	}
	w.mu.Unlock()
	w.alert()
	w.mu.Lock()
	w.fenced[host] = time.Now()
	m.banned = m.banned || w.chance("apart "+about) < 0.9 && w.guards.requiredFaults() != "eager" && !w.config.noProbes
	w.mu.Unlock()
	if w.chance("told "+about) < 0.7 && w.guards.requiredFaults() != stoppedAtBoot { // the hook's marker dates the fencing
		cloud := w.nova(at)
		services, _ := cloud.Services(context.Background())
		if m := hostname.NewDirectory(services, "", history.ClockOf(cloud.Skew())).RanAt(plug, w.clock(at)()); m.State == hostname.Unique && !m.LongDown {
			told, _ := record.ParseMarker(m.Service.DisabledReason)
			clock := history.ClockOf(cloud.Skew())
			witness := clock.RecordedFencing(s.Record, told, w.stampName(at), history.FirstSeen{Before: w.clock(at)()}).AddTo(s.NovaMarker())
			if disable, needed := m.Service.HookUpdate(witness); needed {
				tell := func() error { return cloud.ForceDown(context.Background(), m.Service, disable) }
				if !w.hangsOnLock("service", "of the hook for "+host, w.nth("hook "+about), tell) {
					_ = tell()
				}
			}
		}
	}
	return broken
}

func (w *world) hasBooted(host string) bool { return w.cloud.Up(host) }

func (w *world) isPoweredOn(host string) bool { return w.cloud.Powered(host) }

// hostDies has a compute host die, and the cluster fence it.
func (w *world) hostDies(about, host string) {
	// No host boots, works and is fenced again within a minute.
	for {
		w.mu.Lock()
		last := w.fenced[host]
		if last.IsZero() || time.Since(last) > record.RepeatedFencingWindow {
			w.fenced[host] = time.Now() // so that the host does not die again while it is being fenced
			w.mu.Unlock()
			break
		}
		w.mu.Unlock()
		time.Sleep(record.RepeatedFencingWindow - time.Since(last) + time.Duration(1+w.chance("again "+about)*1e9))
	}
	w.cutPower(host)
	if w.hasAliases && w.chance("quick "+about) < 0.5 { // an operator is quicker than Pacemaker
		w.pause("quick "+about, time.Second, 15*time.Second)
		w.evacuateManually(host)
	}
	w.pause("dead "+about, 2*time.Second, 15*time.Second)
	w.fenceHost(about, host)
}

// cutPower has a compute host die. The cluster has not noticed it yet.
func (w *world) cutPower(host string) {
	w.log("%s dies", host)
	w.noteDeathWhileDisarmed(host)
	m := w.machines[host]
	w.mu.Lock()
	w.fenced[host] = time.Now()
	m.died = true
	w.mu.Unlock()
	w.losePower(host)
}

// losePower turns a machine off, for whatever reason.
func (w *world) losePower(host string) {
	m, ran := w.machines[host], w.computeRuns(host)
	w.mu.Lock()
	m.bootCount++
	m.reportedBoot, m.droppedAt = "", time.Now()
	m.up, m.gateHolds, m.starting, m.connectedAt, m.disconnectedAt = false, false, false, time.Time{}, time.Time{}
	if ran { // a new outage begins
		m.admitted, m.forgotten = false, false
	}
	w.mu.Unlock()
	_ = w.cloud.ChangeHost(host, novasim.HostChange{Power: "off"})
}
