package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- instance monitors, and guests that crash

// monitors is the state of the hosts' instance monitors, and of the guests that have crashed.
type monitors struct {
	mu sync.Mutex
	// silentUntil is by host.
	silentUntil map[string]time.Time
	// restarts has when Nova accepted each of our starts, and crashedAt when a guest last crashed, by instance.
	restarts  map[string][]time.Time
	crashedAt map[string]time.Time
}

// The scenarios of the guards against a harmful start.
const (
	crashBesideGuest  = "crash beside a second guest"
	crashBesideSilent = "crash beside a silent host"
	crashAfterDeath   = "crash after its old host's death"
	crashAndStop      = "crash and a user's stop"
	crashLoop         = "crash loop"
	outOfMemory       = "out of memory"
	deathBesideGuest  = "a host's death beside a second guest"
	returnBesideGuest = "a host's return beside a second guest"
)

var crashScenarios = map[string]func(*world){
	crashBesideGuest:  func(w *world) { w.crashBesideSecondGuest(false) },
	crashBesideSilent: func(w *world) { w.crashBesideSecondGuest(true) },
	crashAfterDeath:   (*world).crashAfterDeath,
	crashAndStop:      (*world).crashAndStop,
	crashLoop:         func(w *world) { w.crashAfterEachRestart(w.runningOn(w.hosts[0])[:1]) },
	outOfMemory:       (*world).runOutOfMemory,
	deathBesideGuest:  (*world).dieBesideSecondGuest,
	returnBesideGuest: (*world).returnBesideSecondGuest,
}

// hasMonitors reports whether the sites have instance_monitor=yes, and restart all instances.
func (w *world) hasMonitors() bool {
	w = w.first()
	scenario := w.guards.requiredFaults()
	isDrawn := w.guards == guards{} && w.hasOrdinaryFault("monitors") && w.chance("monitors") < 0.4
	// Without fence devices, the supervisors would know no hosts whose monitors to ask.
	return crashScenarios[scenario] != nil || w.hasOrdinaryFault("devices") && (w.config.monitors || isDrawn)
}

func (p *process) monitorWith(o *supervisor.Options) {
	o.InstanceMonitor = p.w.hasMonitors()
	if o.InstanceMonitor {
		monitors := &novasim.Monitors{OnReport: p.askMonitor, OnDisks: p.askDisks, OnGuests: p.askGuests}
		o.ConnectMonitors = monitors.Connect
		o.Policy.Rules.Restarts = rules.Restarts{{Action: rules.Restart, What: rules.All}}
	}
}

func (p *process) askMonitor(_ context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
	w, host := p.w, p.w.hostOfNode(node.Name)
	w.pause(w.nth(p.id+" monitor "+host), time.Millisecond, 50*time.Millisecond)
	if err := p.awaitRunnable(); err != nil {
		return instancemonitor.Report{}, err
	}
	switch isSilent := w.isMonitorSilent(host) || w.silences.isBlind(p.node.name); {
	case isSilent && w.guards.noSilence, (w.guards.noOtherDomains || w.guards.noGuestReports) && host != w.hosts[0]:
		return instancemonitor.Report{}, nil
	case isSilent:
		return instancemonitor.Report{}, instancemonitor.ErrSilent
	}
	return w.cloud.Monitor(host)
}

func (w *world) isMonitorSilent(host string) bool {
	m := &w.env.monitors
	m.mu.Lock()
	until := m.silentUntil[host]
	m.mu.Unlock()
	return time.Now().Before(until) || w.env.clusterOf(host).isCutOff(host)
}

func (w *world) silenceMonitor(host string, duration time.Duration) {
	w.count("a monitor that falls silent")
	w.log("the monitor of %s is silent for %v", host, duration)
	m := &w.env.monitors
	m.mu.Lock()
	defer m.mu.Unlock()
	m.silentUntil[host] = time.Now().Add(duration)
}

// guestCloud is Nova as a supervisor's watcher of guests reaches it.
type guestCloud struct{ *process }

func (c guestCloud) InstanceIDsOn(ctx context.Context, host string) (ids []string, err error) {
	err = c.request(ctx, "servers", "ids of "+host, func() (err error) { ids, err = c.direct().InstanceIDsOn(ctx, host); return err })
	return ids, err
}

func (c guestCloud) Servers(ctx context.Context, host string) (servers []nova.Server, err error) {
	if c.w.guards.noVictims {
		return nil, nil
	}
	// process.Servers would count this list among those on which evacuations rest.
	err = c.request(ctx, "servers", "guests of "+host, func() (err error) { servers, err = c.direct().Servers(ctx, host); return err })
	return servers, err
}

func (c guestCloud) Actions(ctx context.Context, id string) ([]nova.Action, error) {
	actions, err := c.process.Actions(ctx, id)
	for n, a := range actions {
		actions[n].ByNova = a.ByNova || c.w.guards.noStopper && a.Name == "stop"
		actions[n].ByUs = a.ByUs && !c.w.guards.noRestartLimit
	}
	return actions, err
}

func (c guestCloud) Start(ctx context.Context, id string) error {
	return c.request(ctx, "start", id, func() error {
		err := c.direct().Start(ctx, id)
		c.w.log("%s restarts %s: %v", c.id, id[:8], err)
		if err == nil {
			c.w.checkRestart(c.id, id)
		}
		return err
	})
}

// checkRestart notes a violation if a start that Nova has accepted breaks a promise. The cloud reports split brain.
func (w *world) checkRestart(by, id string) {
	m := &w.env.monitors
	m.mu.Lock()
	m.restarts[id] = append(m.restarts[id], time.Now())
	times, crashedAt := m.restarts[id], m.crashedAt[id]
	m.mu.Unlock()
	w.count("a restart of a crashed guest")
	switch {
	case crashedAt.IsZero():
		w.violate("%s restarts %s, whose guest has not crashed", by, id[:8])
	case w.env.ledger.userEnded(id) && !w.isEvacuatedSinceShelve(id):
		w.violate("%s restarts %s, which its user has stopped", by, id[:8])
	case len(times) > 3 && time.Since(times[len(times)-4]) < time.Hour:
		w.violate("%s restarts %s for the fourth time in an hour", by, id[:8])
	}
}

// isEvacuatedSinceShelve reports whether a user's last request was a shelve that was lost with the instance's host. The
// evacuation has started the instance since, so it is like any other.
func (w *world) isEvacuatedSinceShelve(id string) bool {
	actions, _ := w.cloud.Actions(id, false) // newest first
	last := slices.IndexFunc(actions, func(a novasim.Action) bool { return strings.HasPrefix(a.Request, "req-user-") })
	isEvacuation := func(a novasim.Action) bool { return a.Name == "evacuate" }
	return last >= 0 && actions[last].Name == "shelve" && slices.ContainsFunc(actions[:last], isEvacuation)
}

func (w *world) restartsOf(id string) int {
	m := &w.env.monitors
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.restarts[id])
}

// runningOn returns the instances that run undisturbed on some hosts.
func (w *world) runningOn(hosts ...string) (ids []string) {
	for _, i := range w.cloud.State().Instances {
		if slices.Contains(hosts, i.Host) && i.Condition == "running" && i.VMState == "active" && i.TaskState == "" && !i.Deleted {
			ids = append(ids, i.ID)
		}
	}
	return ids
}

func (w *world) crashGuest(id string) {
	if w.cloud.Crash(id) != nil {
		return
	}
	w.count("a guest that crashes")
	w.log("the guest of %s crashes", id[:8])
	w.env.arrivals.update(func() { w.env.arrivals.disturbed[id] = true })
	m := &w.env.monitors
	m.mu.Lock()
	defer m.mu.Unlock()
	m.crashedAt[id] = time.Now()
}

// guestsCrash kills guests, some of them again and again, and silences monitors.
func (w *world) guestsCrash(some injector) {
	if !w.hasMonitors() {
		return
	}
	some("crash", 0.8, 1, 4, func(about string) {
		ids := w.runningOn(w.hosts...)
		if len(ids) == 0 {
			return
		}
		n := int(w.chance("whose "+about) * float64(len(ids)))
		if w.chance("again "+about) < 0.2 {
			w.crashAfterEachRestart(ids[n : n+1])
		} else {
			w.crashGuest(ids[n])
		}
	})
	some("silence", 0.5, 1, 3, func(about string) {
		host := w.hosts[int(w.chance("whose "+about)*float64(len(w.hosts)))]
		w.silenceMonitor(host, time.Duration(w.chance("how long "+about)*float64(chaosTime/2)))
	})
}

// crashAfterEachRestart kills the guests in turn, each as soon as the one before has been restarted.
func (w *world) crashAfterEachRestart(ids []string) {
	for n := 0; time.Since(w.began) < chaosTime; n++ {
		id := ids[n%len(ids)]
		before := w.restartsOf(id)
		w.crashGuest(id)
		for w.restartsOf(id) == before && time.Since(w.began) < chaosTime {
			time.Sleep(time.Second + 59*time.Nanosecond)
		}
		time.Sleep(2 * time.Second)
	}
}

func (w *world) runOutOfMemory() {
	ids := w.runningOn(w.hosts[0])[:2]
	w.crashAfterEachRestart(ids)
	if restarts := w.restartsOf(ids[0]) + w.restartsOf(ids[1]); restarts != 1 {
		w.violate("%d restarts, although each kills a neighbour", restarts)
	}
}

// crashAndStop has a user stop an instance before Nova notices that its guest has crashed.
func (w *world) crashAndStop() {
	id := w.runningOn(w.hosts[0])[0]
	w.crashGuest(id)
	time.Sleep(2 * time.Second)
	w.env.ledger.update(func(l *ledger) { l.userRequests[id] = append(l.userRequests[id], "stop") })
	w.log("a user stops %s: %v", id[:8], w.cloud.Stop(id, "req-user-stop"))
}

// crashBesideSecondGuest has a guest start on another host just after the instance's own has crashed, and removes it later.
func (w *world) crashBesideSecondGuest(unseen bool) {
	id, other := w.runningOn(w.hosts[0])[0], w.hosts[1]
	if unseen {
		w.silenceMonitor(other, chaosTime)
	}
	w.crashGuest(id)
	w.cloud.StartBehindNova(id, other)
	time.Sleep(chaosTime / 2)
	w.cloud.Undefine(id, other)
}

// dieBesideSecondGuest has an operator start a guest with virsh, before the dead host of its instance is fenced.
func (w *world) dieBesideSecondGuest() {
	host, other := w.hosts[0], w.hosts[1]
	id := w.runningOn(host)[0]
	time.Sleep(time.Minute)
	w.cutPower(host)
	w.cloud.StartBehindNova(id, other)
	// A rebuild on that host would find the guest, so the scheduler must prefer another.
	_, _ = w.cloud.AddInstances(novasim.Batch{Count: 50, Host: other})
	time.Sleep(15 * time.Second)
	w.fenceHost("first", host)
	time.Sleep(chaosTime / 2)
	w.cloud.Undefine(id, other)
}

// returnBesideSecondGuest has an operator start a guest with virsh, because no host has room for its instance. Then the
// instance's own host returns.
func (w *world) returnBesideSecondGuest() {
	host, other := w.hosts[0], w.hosts[1]
	limit := func(capacity int) {
		for _, h := range w.cloud.State().Hosts {
			_ = w.cloud.ChangeHost(h.Name, novasim.HostChange{Capacity: &capacity, ResumeGuests: new(false)})
		}
	}
	limit(1)
	defer limit(0)
	w.hostDies("first", host)
	for time.Since(w.began) < chaosTime {
		if r, isRecorded := w.recordOf(host); isRecorded && !r.Unfinished() {
			break
		}
		time.Sleep(time.Second + 53*time.Nanosecond)
	}
	id := w.cloud.Servers(host)[0].ID
	w.cloud.StartBehindNova(id, other)
	time.Sleep(chaosTime)
	w.cloud.Undefine(id, other)
}

// endAwaitedGuest has an operator follow "Second guests" in docs/instance-monitor.md, if a record says that nova-evac
// starts an instance only after its guest on another host has ended.
func (w *world) endAwaitedGuest(i novasim.InstanceState) {
	all, _ := w.records.Query(context.Background())
	awaitsGuest := func(r record.Stored) bool { // a host may have a record under each of its names
		const report = "monitors report a guest of "
		text := r.Status.String()
		if w.novaName(r.Host) != i.Host || !strings.Contains(text, report) {
			return false
		}
		if r.Status.Pages() {
			return w.monitorsName(i.ID) || strings.Contains(w.instancesOf(r.Host), report+i.Name+" on ")
		}
		isOverdue := status.OfRecord(r.Record, r.Err).NeedsOperator(time.Now())
		return isOverdue && strings.Contains(text, report+i.Name+" on ")
	}
	if slices.ContainsFunc(all, awaitsGuest) {
		w.needsOperator("remove a guest")
		w.log("an operator ends the guest of %s on %s", i.ID[:8], i.GuestsOn[0])
		w.cloud.DestroyGuest(i.Name, i.GuestsOn[0])
	}
}

// crashAfterDeath kills an evacuated guest twice. At first its old host has never booted again, so it must be restarted.
// Then that host comes on for a moment, is cut off, and has a guest of the instance.
func (w *world) crashAfterDeath() {
	host, id := w.hosts[0], w.runningOn(w.hosts[0])[0]
	cutOff := func(is bool) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.machines[host].cutOff = is
	}
	time.Sleep(time.Minute)
	w.firstCannotBoot.Store(true)
	w.hostDies("first", host)
	w.silenceMonitor(host, 2*chaosTime)
	time.Sleep(chaosTime)
	w.crashGuest(id)
	time.Sleep(time.Minute)
	if r, _ := w.recordOf(host); r.Power != record.PowerOn || w.restartsOf(id) != 1 {
		w.violate("%d restarts of %s, whose old host is dead: %s", w.restartsOf(id), id[:8], r.Encode())
	}
	cutOff(w.guards.noSighting)
	_ = w.cloud.ChangeHost(host, novasim.HostChange{Power: "on", Compute: "held"})
	time.Sleep(20 * time.Second)
	cutOff(true)
	w.crashGuest(id)
	w.cloud.StartBehindNova(id, host)
	time.Sleep(chaosTime / 3)
	w.losePower(host)
	cutOff(false)
}

// monitorsName reports whether status pages for the guests of an instance, on the first controller of some cluster.
func (w *world) monitorsName(id string) bool {
	for _, cluster := range []*world{w.env.first, w.env.second} {
		if cluster == nil {
			continue
		}
		hosts, _ := cluster.status()
		if slices.ContainsFunc(hosts, func(h status.Host) bool {
			return h.NeedsOperator(time.Now()) && strings.Contains(h.WaitingFor, "("+id+")")
		}) {
			return true
		}
	}
	return false
}

// checkCrashes gives the supervisors the time that the manual states. Then each guest that libvirt still reports as crashed
// must be named, unless its user has stopped it.
func (w *world) checkCrashes() {
	if !w.hasMonitors() {
		return
	}
	time.Sleep(3*time.Minute + 61*time.Nanosecond)
	for _, i := range w.cloud.State().Instances {
		if w.isOffByCrash(i) && !w.env.ledger.userEnded(i.ID) && !w.monitorsName(i.ID) {
			w.violateAs(downUnsaid, "the guest of %s has crashed, is %s, and status does not say so", i.ID[:8], fmt.Sprint(i.VMState, " ", i.TaskState))
		}
	}
}

// isOffByCrash reports whether libvirt on an instance's host reports its guest as crashed.
func (w *world) isOffByCrash(i novasim.InstanceState) bool {
	if i.Deleted || !w.hasMonitors() {
		return false
	}
	report, _ := w.cloud.Monitor(i.Host)
	return slices.ContainsFunc(report.Domains, func(d instancemonitor.Domain) bool { return d.ID == i.ID && d.HasCrashed() })
}
