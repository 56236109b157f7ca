package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/gate"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the starts of nova-compute, and who is responsible for each

// starter is who has caused a start of nova-compute.
type starter string

const (
	byNovaEvac  starter = "nova-evac's power-on"
	byPacemaker starter = "Pacemaker's reboot"
	byWatchdog  starter = "a watchdog's reset"
	byOperator  starter = "a manual power-on"
	byRestart   starter = "a restart"
	byRequest   starter = "a restart at nova-evac's request"
)

// isRestart reports whether nova-compute has run before in the host's boot.
func (s starter) isRestart() bool { return s == byRestart || s == byRequest }

// computeStart is one start of a nova-compute. Its times are by Nova's clock.
type computeStart struct {
	host   string
	config config // of the host's cluster
	by     starter
	// poweredOn is when the host was powered on, or the restart began. at is when nothing held nova-compute back any more.
	poweredOn, at time.Time
	// staysOff: the cluster leaves a fenced host off, so supervisors do not expect it to boot.
	staysOff bool
	// admitted and forgotten: an operator has run admit or forget since the host failed.
	admitted, forgotten bool
	// unrecorded: the host had no record, or a rollback had replaced it. A gate opens then.
	unrecorded bool
	// recordLost: it had none because the CIB has just lost it, and Nova still has the host forced down.
	recordLost bool
}

// unsupervised reports whether nova-compute started without a supervisor's consent.
func (s computeStart) unsupervised() bool { return !s.config.gate && s.by != byNovaEvac }

// decided returns about when a supervisor consented to the start.
func (s computeStart) decided() time.Time {
	if s.by == byNovaEvac {
		return s.poweredOn
	}
	return s.at
}

func (s computeStart) String() string {
	text := string(s.by)
	switch {
	case s.forgotten:
		text += " after forget"
	case s.config.gate && s.unrecorded:
		text += " without a record"
	case s.admitted && !s.unsupervised():
		text += " under admit"
	}
	return text
}

// bootUp boots a host that has just been powered on, unless its power changes meanwhile.
func (w *world) bootUp(about, host string, boot int, by starter, poweredOn time.Time) {
	m := w.machines[host]
	w.pause("boot "+about, bootMin, bootMax)
	if w.guards.requiredFaults() == slowBoot && time.Since(w.began) < chaosTime {
		time.Sleep(w.overdueLimit() + 2*time.Minute)
	}
	if w.inBoot(host, boot, func() { m.up = true; m.updateConnection(time.Now()) }) {
		w.startCompute(host, boot, by, poweredOn)
	}
}

// inBoot reports whether a host's power has not changed since a boot. If so, it calls do with the world locked.
func (w *world) inBoot(host string, boot int, do func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.machines[host].bootCount != boot {
		return false
	}
	do()
	return true
}

// startCompute is systemd: it waits for the gate, if there is one, and starts nova-compute.
func (w *world) startCompute(host string, boot int, by starter, poweredOn time.Time) {
	if w.config.gate && !w.passGate(host, boot, by.isRestart()) {
		return
	}
	m := w.machines[host]
	r, recorded := w.recordOf(host)
	s := computeStart{host: host, config: w.config, by: by, poweredOn: poweredOn, at: w.cloud.Now(), staysOff: w.staysOff(),
		unrecorded: !recorded || w.isRolledBack(r)}
	forcedDown := w.cloud.Host(host).ForcedDown
	// The cloud is changed without the lock, because other goroutines ask the cloud while they hold it.
	if !w.inBoot(host, boot, func() {
		m.starting, s.admitted, s.forgotten = false, m.admitted || r.Request == record.RequestAdmit, m.forgotten
		s.recordLost = !recorded && forcedDown && time.Since(w.rolledBackAt) < time.Minute
	}) {
		return
	}
	w.env.ledger.update(func(l *ledger) { l.starts = append(l.starts, s) })
	w.log("nova-compute of %s starts, by %v", host, s)
	_ = w.cloud.ChangeHost(host, novasim.HostChange{Compute: "start"})
	w.startRestartWatch(host, boot)
}

// passGate runs the product's gate on a host. It returns false if the host loses its power first. A gate that
// has opened before in this boot does not attest. The real one knows that from its gate.Stamp, which reads /proc.
func (w *world) passGate(host string, boot int, openedBefore bool) bool {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	endWithBoot := func() {
		if w.ended.Load() || !w.inBoot(host, boot, func() {}) {
			cancel()
		}
	}
	g := gate.Gate{
		Host:    w.names[host].node + ".internal", // the machine has the cluster's name, and a domain of its own
		Records: gateRecords{w.records, w}, Members: w,
		PollInterval: 2*time.Second + 23*time.Nanosecond, Notify: func(string) {},
		Attest: func(_ context.Context, holds bool) error {
			w.inBoot(host, boot, func() { w.machines[host].gateHolds = holds && !openedBefore })
			return nil
		},
		Node: func(context.Context) string { // the gate calls it in each poll
			endWithBoot()
			return ""
		}}
	if w.config.novaGate {
		late := lateCluster{g.Records, w, time.Now().Add(lateClusterTime)}
		g.Records = late
		attest := g.Attest
		g.Host, g.Members, g.Nova = host, late, gateNova{novasim.Direct{Cloud: w.cloud}, w, endWithBoot}
		g.Attest = func(ctx context.Context, holds bool) error { return attest(ctx, holds && late.responds()) }
	}
	if w.guards.requiredFaults() == gateLosesCluster {
		g = w.withClusterLoss(ctx, g, host, endWithBoot)
	}
	if w.waitsForBootRecords() && !openedBefore {
		return w.waitAtGate(ctx, g, host, boot) == nil
	}
	return g.Wait(ctx) == nil
}

// lateClusterTime is how long a gate of the setting novagate cannot reach the cluster. It is longer than the gate waits.
const lateClusterTime = 3 * time.Minute

// lateCluster is a cluster that a gate reaches only from some time on.
type lateCluster struct {
	store.Records
	w    *world
	from time.Time
}

func (c lateCluster) responds() bool { return time.Now().After(c.from) }

func (c lateCluster) View(ctx context.Context) (cluster.View, error) {
	if !c.responds() {
		return cluster.View{}, cluster.ErrUnavailable
	}
	return c.w.View(ctx)
}

func (c lateCluster) Query(ctx context.Context) ([]record.Stored, error) {
	if !c.responds() {
		return nil, store.ErrUnavailable
	}
	return c.Records.Query(ctx)
}

// gateNova is Nova as a gate reads it. onPoll is called for each list of services.
type gateNova struct {
	novasim.Direct
	w      *world
	onPoll func()
}

func (g gateNova) Services(ctx context.Context) ([]nova.Service, error) {
	g.onPoll()
	return g.Direct.Services(ctx)
}

func (g gateNova) PendingActions(ctx context.Context, id, host string) ([]nova.PendingAction, error) {
	if g.w.guards.noGateCheck {
		return nil, nil
	}
	return g.Direct.PendingActions(ctx, id, host)
}

// gateRecords is the CIB as a gate reads it.
type gateRecords struct {
	*store.Memory
	w *world
}

func (g gateRecords) Query(ctx context.Context) ([]record.Stored, error) {
	all, err := g.Memory.Query(ctx)
	for n := range all {
		all[n].Unreleased = all[n].Unreleased && !g.w.guards.noRelease
	}
	return all, err
}

// startStoppedCompute has an operator start the nova-compute of a host that is on, unless systemd is about to.
func (w *world) startStoppedCompute(host string) { w.startUnit(host, byRestart) }

func (w *world) startUnit(host string, by starter) {
	m := w.machines[host]
	w.mu.Lock()
	boot, idle := m.bootCount, m.up && !m.starting
	m.starting = m.starting || idle
	w.mu.Unlock()
	if !idle {
		return
	}
	began := w.cloud.Now()
	w.boots.Go(func() {
		w.pause(w.nth("systemd "+host), time.Millisecond, time.Second)
		w.startCompute(host, boot, by, began)
	})
}

// restartCompute has an operator restart the nova-compute of a host.
func (w *world) restartCompute(host string) {
	w.log("an operator restarts nova-compute of %s", host)
	_ = w.cloud.ChangeHost(host, novasim.HostChange{Compute: "kill"})
	w.startStoppedCompute(host)
}
