package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/recovery/remedy"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// ---- the controllers: Pacemaker, and the supervisors that it starts

// node is a controller.
type node struct {
	name            string
	process         *process // nil: none
	power           bool
	isolatedSince   time.Time     // since when the node runs without a connection to the others; zero: it has one
	isolatedCIB     *store.Memory // its CIB while it is isolated
	poweredOffAt    time.Time     // when the node lost its power; zero: it has power
	unclean         bool          // the cluster wants to fence the node
	believedRunning bool          // Pacemaker believes that its supervisor runs
	pending         bool
}

// process is a supervisor's.
type process struct {
	w     *world
	node  *node
	id    string
	began time.Time
	stop  context.CancelFunc
	ended chan struct{}
	dead  bool
	// claimed is the last claim that the process has written.
	claimed       string
	commandRuns   commandRuns
	isNextVersion bool             // the supervisor is of the next version
	totalSlots    int              // its slots for all hosts together; 0: no limit
	notify        func(alert bool) // notifies the supervisor of an event
	// supervisor is nil until it runs.
	supervisor *supervisor.Supervisor
	// uncleanSince is when the process first saw each host that is unclean now.
	uncleanSince map[string]time.Time
	// tiered: the supervisor has to evacuate in tiers.
	tiered     bool
	lastSentAt time.Time // when the process last sent an evacuation
	// session is nil until the first login.
	session *session
	frozen  chan struct{} // closed when it goes on; nil: it is not frozen
	// powerOnFailed is true once the cluster has told the process that a power-on has failed.
	powerOnFailed atomic.Bool
	// faults is a part of its client of Nova.
	faults nova.Faults
}

var errDead = errors.New("this process is dead")

// awaitRunnable waits while a process is frozen, and fails once it is dead.
func (p *process) awaitRunnable() error {
	for {
		p.w.mu.Lock()
		dead, frozen := p.dead, p.frozen
		p.w.mu.Unlock()
		switch {
		case dead:
			return errDead
		case frozen == nil:
			return nil
		}
		<-frozen
	}
}

// start has Pacemaker start a supervisor on a node.
func (w *world) start(n *node) {
	w.mu.Lock()
	if !n.power || n.process != nil {
		w.mu.Unlock()
		return
	}
	w.counter["process"]++
	p := &process{w: w, node: n, id: fmt.Sprintf("%s/%d", n.name, w.counter["process"]), began: time.Now(), ended: make(chan struct{}),
		uncleanSince: map[string]time.Time{}}
	n.process, n.believedRunning, n.pending = p, true, false
	ctx, cancel := context.WithCancel(context.WithValue(context.Background(), outsideEvacuationKey{}, true))
	p.stop = cancel
	p.isNextVersion = w.isNextVersion(p.id)
	w.mu.Unlock()
	// Settings change from start to start.
	policy := settings.Policy{MaxInFlight: 2 + int(w.chance("slots "+p.id)*5), APITimeout: apiTime, RetryMin: 5 * time.Second,
		RetryMax: time.Minute, Rules: w.disks.rules}
	if w.chance("few slots") < 0.3 { // for all hosts together
		policy.Total, policy.PerDestination = 1+int(w.chance("total "+p.id)*8), int(w.chance("each "+p.id)*4)
	}
	if defaults := defaultSettings().Policy; w.config.defaults {
		policy = defaults
	} else if w.hasLargeHost() {
		policy.MaxInFlight, policy.Total, policy.PerDestination = defaults.MaxInFlight, defaults.Total, defaults.PerDestination
	}
	if p.totalSlots = policy.Total; w.guards.noSlots || w.guards.noWaveLimit {
		policy.Total, policy.PerDestination = 0, 0
	}
	policy.Rules.Tiers, policy.TierDelay = w.tiersOf(p.id), time.Duration(max(0, w.chance("tier_delay")-0.7)*float64(2*time.Minute))
	if p.tiered = policy.Rules.Tiers != nil; w.guards.noTierOrder {
		policy.Rules.Tiers = nil
	}
	policy.Reserve = w.reserve
	logger := logrus.New()
	logger.SetOutput(io.Discard)
	logger.AddHook(traceHook{p})
	delay := time.Duration(max(0, w.chance("evacuate_delay")-0.8) * float64(2*time.Minute))
	o := supervisor.Options{
		Policy: policy, EvacuateDelay: delay, Reserve: w.reserve,
		Refence: w.config.refence, KeepOff: w.config.neverOn, ManualReturn: w.config.manualReturn,
		Owner: n.name, Records: p.store(), Members: p, Nova: p.cloudByLoop(), Cluster: processCluster{process: p},
		Without: w.omittedDuties(), Forecast: p.forecast, Probe: probeNoAddress,
		Now: w.clock(n.name), Machine: w.stampName(n.name), Log: logrus.NewEntry(logger)}
	if w.config.defaults {
		o.Settings = defaultSettings()
	}
	if w.config.broker {
		o.Broker = p
	}
	w.delayReturns(&o)
	p.verifyWith(&o)
	o.Commands = p.commands()
	p.monitorWith(&o)
	s := supervisor.New(o)
	w.mu.Lock()
	p.notify, p.supervisor = s.OnClusterEvent, s
	w.mu.Unlock()
	w.log("%s starts", p.id)
	go func() { defer close(p.ended); _ = s.Run(ctx) }()
	// Simulated time passes only while all goroutines wait. So the supervisor has begun, and hears of what follows.
	time.Sleep(time.Nanosecond)
	w.alert() // the start of its resource is an event
}

// traceHook puts a supervisor's log into the trace. It drops the log of a dead
// supervisor, whose order differs from run to run.
type traceHook struct{ p *process }

func (traceHook) Levels() []logrus.Level { return logrus.AllLevels }
func (h traceHook) Fire(e *logrus.Entry) error {
	h.p.w.mu.Lock()
	dead := h.p.dead
	h.p.w.mu.Unlock()
	if !dead {
		h.p.w.log("%s says: %s %v", h.p.id, e.Message, e.Data["host"])
		if strings.Contains(e.Message, remedy.ShelvedInError) {
			h.p.w.env.ledger.update(func(l *ledger) { l.loggedAsShelved[fmt.Sprint(e.Data["instance"])] = true })
		}
	}
	return nil
}

// kill ends a process as SIGKILL does, or the loss of power.
func (w *world) kill(n *node) {
	w.mu.Lock()
	p := n.process
	n.process = nil
	if p != nil {
		w.crashes++
		p.dead = true
		p.stop() // first, or a goroutine that thaws may or may not begin another call
		if p.frozen != nil {
			close(p.frozen)
			p.frozen = nil
		}
	}
	w.mu.Unlock()
	if p != nil {
		w.log("%s is killed", p.id)
		<-p.ended // what it still does reaches nobody
	}
}

// crash kills a supervisor. Pacemaker notices that, and starts another one.
func (w *world) crash(about string, n *node) {
	w.kill(n)
	w.pause("monitor "+about, 100*time.Millisecond, monitorTime)
	w.mu.Lock()
	n.believedRunning = false
	w.mu.Unlock()
	w.pause("restart "+about, 100*time.Millisecond, 3*time.Second)
	w.start(n)
}

// powerOff cuts the power of a controller.
func (w *world) powerOff(n *node) {
	w.mu.Lock()
	hadPower := n.poweredOffAt.IsZero()
	if hadPower {
		n.poweredOffAt = time.Now()
	}
	n.power, n.unclean = false, n.unclean || n.isolatedSince.IsZero()
	w.mu.Unlock()
	w.log("%s loses its power", n.name)
	if hadPower && w.runsControlPlane() {
		w.loseControlPlane(n)
	}
	w.kill(n)
}

// isolate cuts a controller off from the others.
func (w *world) isolate(n *node) {
	w.log("%s is isolated", n.name)
	w.mu.Lock()
	defer w.mu.Unlock()
	n.isolatedSince, n.isolatedCIB, n.unclean = time.Now(), &store.Memory{}, true
	n.isolatedCIB.Restore(w.records.Copy())
	n.isolatedCIB.RestoreVerifications(w.records.CopyVerifications())
	sharing, _ := w.records.SharingValue(context.Background())
	_ = n.isolatedCIB.ReplaceSharing(context.Background(), "", sharing)
	windows, _ := w.records.Disarmed(context.Background())
	for _, d := range windows {
		_ = n.isolatedCIB.Disarm(context.Background(), d)
	}
}

// hasQuorum reports whether enough controllers are together to fence another one.
func (w *world) hasQuorum() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	with := 0
	for _, n := range w.nodes {
		if n.power && n.isolatedSince.IsZero() {
			with++
		}
	}
	return with > controllers/2
}

// fence waits until the other controllers can fence a node, fences it, and has it join again.
func (w *world) fence(about string, n *node) {
	w.pause("fence "+about, 4*time.Second, 25*time.Second)
	w.alert() // the cluster lost the node a while ago
	for !w.hasQuorum() {
		if time.Since(w.began) > chaosTime {
			break // an operator has come, and switches everything on
		}
		time.Sleep(time.Second + time.Duration(w.chance("wait "+about)*1e6))
	}
	w.powerOff(n)
	w.mu.Lock()
	n.unclean, n.believedRunning, n.isolatedCIB, n.isolatedSince = false, false, nil, time.Time{}
	w.mu.Unlock()
	w.log("%s is fenced", n.name)
	w.fencingEnds(cluster.Fencing{Target: n.name})
	w.alert()
	w.pause("boot "+about, 5*time.Second, 90*time.Second)
	w.mu.Lock()
	n.power, n.poweredOffAt, n.pending = true, time.Time{}, true
	w.mu.Unlock()
	w.log("%s joins", n.name)
	w.alert()
	w.pause("join "+about, time.Second, 5*time.Second)
	w.start(n)
}

// notifyUnreliably notifies a process: soon, late, twice, or not at all.
func (w *world) notifyUnreliably(about string, tell func()) {
	id := w.nth(about)
	switch how := w.chance(id); {
	case how < 0.1:
		w.count("a push that never comes")
	case how < 0.2:
		w.count("a push that comes late")
		w.pause(id, time.Second, 20*time.Second)
		tell()
	case how < 0.3:
		w.count("a push that comes twice")
		w.pause(id, time.Millisecond, 100*time.Millisecond)
		tell()
		w.pause(id+" again", time.Millisecond, time.Second)
		tell()
	default:
		w.pause(id, time.Millisecond, 100*time.Millisecond)
		tell()
	}
}

// alert has Pacemaker's alerts notify all supervisors that run, in worlds that have alerts.
func (w *world) alert() {
	if w.chance("alerts") < 0.3 {
		return
	}
	for _, name := range w.nodeNames() {
		w.mu.Lock()
		p := w.nodes[name].process
		if p != nil && p.notify != nil {
			w.boots.Go(func() { w.notifyUnreliably(p.id+" alert", func() { p.notify(true) }) })
		}
		w.mu.Unlock()
	}
}

// Quorum returns whether the process's part of the cluster has quorum.
func (p *process) Quorum(context.Context) (bool, error) {
	v, err := p.queryView("quorum")
	return v.Quorum, err
}

// View returns the cluster as the process's node sees it.
func (p *process) View(context.Context) (cluster.View, error) { return p.queryView("view") }

func (p *process) queryView(what string) (cluster.View, error) {
	w := p.w
	id := w.nth(p.id + " " + what)
	if err := p.awaitRunnable(); err != nil {
		return cluster.View{}, err
	}
	w.pause(id, time.Millisecond, 30*time.Millisecond)
	if err := p.awaitRunnable(); err != nil {
		return cluster.View{}, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	v := cluster.View{Nodes: map[string]cluster.Node{}, Supervisors: map[string]bool{}}
	now, with := time.Now(), 0
	noticed := func(since time.Time) bool { return !since.IsZero() && now.Sub(since) > tokenTime }
	alone := noticed(p.node.isolatedSince)
	for _, n := range w.nodes {
		switch {
		case n == p.node:
			v.Nodes[n.name] = cluster.Node{Online: true}
			with++
		case alone, noticed(n.isolatedSince), noticed(n.poweredOffAt):
			v.Nodes[n.name] = cluster.Node{Unclean: n.unclean || alone}
		default:
			v.Nodes[n.name] = cluster.Node{Online: true, Pending: n.pending}
			with++
		}
		if n.believedRunning {
			v.Supervisors[n.name] = true
		}
	}
	for host, m := range w.machines {
		// A remote node that is off is online for half a minute at a time, while the cluster
		// tries to connect to it.
		trying := !m.banned && int(now.Sub(w.began)/(30*time.Second))%2 == 1
		if m.unclean {
			v.Nodes[w.names[host].node] = cluster.Node{Remote: true, Unclean: true}
			continue
		}
		v.Nodes[w.names[host].node] = cluster.Node{Remote: true, Online: m.died || m.connected(now) && !w.guards.noDisconnect || trying, Unclean: w.devices.dead[host]}
	}
	v.MaintenanceMode = !w.maintenanceSince.IsZero() && !w.guards.noMaintenance
	w.addForeignHosts(v)
	if what == "view" && p.uncleanSince != nil { // an operator's shell has none
		p.noteUncleanHosts(v)
	}
	v.Quorum = with > controllers/2 || w.guards.noQuorum
	return v, nil
}
