package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- hosts that fence themselves by sbd

// hasWatchdogs reports whether the compute hosts have a second fencing level with the watchdog. They need the gate.
func (w *world) hasWatchdogs() bool { return w.hasOrdinaryFault("watchdogs") && w.mayHaveWatchdogs() }

func (w *world) mayHaveWatchdogs() bool {
	return w.devices.dead != nil && w.config.gate && !w.config.defaults && !w.config.noProbes
}

// hasRemoteWatchdogs reports whether the watchdogs are those of remote nodes, which do not reset a host that has lost its
// whole network. Otherwise they are like those of full members.
func (w *world) hasRemoteWatchdogs() bool {
	isDrawn := w.chance("remote watchdogs") < 0.5 && !w.guards.noHeartbeats
	return w.hasWatchdogs() && (isDrawn || w.guards.noRemoteWatchdog)
}

// Coverage returns how the cluster's configuration has the nodes recorded.
func (p *process) Coverage(ctx context.Context) (cluster.Coverage, error) {
	banned, err := p.BannedRemotes(ctx)
	nodes := map[string]cluster.Cover{}
	remote := p.w.hasRemoteWatchdogs() && !p.w.guards.noRemoteWatchdog
	for _, of := range p.w.names {
		nodes[of.node] = cluster.Cover{Plug: of.plugs[0], Hooked: true,
			Watchdog: p.w.hasWatchdogs() && !remote, RemoteWatchdog: remote,
			StaysOff:   p.w.staysOff() || p.w.guards.noStaysOff,
			Connection: cluster.Connection{Banned: slices.Contains(banned, of.node)}}
	}
	coverage := cluster.Coverage{Nodes: nodes}
	if p.w.config.defaults {
		p.w.addConnections(&coverage)
	}
	return coverage, err
}

// watchdogsFence has the cluster lose hosts whose BMC does not answer. It waits for the watchdog's time, reports
// success, and calls no hook.
func (w *world) watchdogsFence(some injector) {
	if w.mayHaveWatchdogs() {
		some("watchdog fences", 0.9, 1, 2, w.watchdogFences)
	}
}

func (w *world) watchdogFences(about string) {
	host, found := w.livingHost(about, func(host string) bool {
		return w.computeRuns(host) && w.deviceCutsPower(host) && time.Since(w.lastFencedAt(host)) >= 2*time.Minute
	})
	if !found {
		return
	}
	sought := w.guards.requiredFaults() == "watchdogs" // the run looks for nothing else
	m, fails := w.machines[host], sought || w.chance("no reset "+about) < 0.3
	m.powerLock <- struct{}{} // nobody else gives or cuts its power meanwhile
	w.mu.Lock()
	w.fenced[host], w.devices.dead[host] = time.Now(), true
	m.connectedAt, m.disconnectedAt = time.Time{}, time.Time{}
	m.cutOff = sought || fails && w.chance("cut off "+about) < 0.7
	w.mu.Unlock()
	// The cloud can silence a nova-compute only by killing it, which a cable does not do: see awaitMoves.
	isSilent := w.isCutOff(host) && w.hasRemoteWatchdogs() && !w.hasMoves(host)
	if isSilent { // the same cable carries its heartbeats, and its guests run on
		_ = w.cloud.ChangeHost(host, novasim.HostChange{Compute: "kill"})
	}
	if fails {
		w.count("a watchdog does not reset its host")
		w.log("the cluster loses %s, whose watchdog does not reset it", host)
	} else {
		w.count("a watchdog resets its host")
		w.log("the watchdog resets %s", host)
		w.noteDeathWhileDisarmed(host)
		w.losePower(host)
	}
	w.pause("watchdog's time "+about, 20*time.Second, 90*time.Second)
	w.mu.Lock()
	delete(w.devices.dead, host)
	w.mu.Unlock()
	w.fencingEnds(cluster.Fencing{Target: w.names[host].node})
	if fails {
		w.pause("runs on "+about, 2*time.Minute, 4*time.Minute)
		runsOn := isSilent && w.isPoweredOn(host) || w.computeRuns(host) // a miswired device may have cut its power
		if r, recorded := w.recordOf(host); recorded && runsOn && !w.wasRestoredByRollback(r) && !w.wasMadeByAdmit(r) {
			w.violateAs(splitBrain, "%s is recorded, although its watchdog has not reset it", host)
		}
	} else {
		if w.hasRemoteWatchdogs() {
			w.pause("confirms "+about, time.Second, 3*time.Minute)
			w.needsOperator("confirm a fencing")
			w.fencingEnds(cluster.Fencing{Target: w.names[host].node, Confirmed: true})
		}
		w.awaitRecord(host)
		w.pause("firmware "+about, 0, time.Minute) // it boots before, during or after its evacuation
	}
	w.mu.Lock()
	w.fenced[host], m.cutOff = time.Now(), false
	m.updateConnection(time.Now())
	w.mu.Unlock()
	if isSilent {
		w.startStoppedCompute(host)
	}
	<-m.powerLock
	if !fails {
		w.switchOn(about, host, byWatchdog, false)
	}
}

// wasRestoredByRollback reports whether a record is that of an earlier fencing, which a rollback of the CIB has
// restored.
func (w *world) wasRestoredByRollback(r record.Stored) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	then, err := record.Parse(r.Host, w.rolledBackTo[r.Host])
	return err == nil && then.ID == r.ID && then.Gen == r.Gen
}

// wasMadeByAdmit reports whether a record stands for no fencing, and moves no instance. admit makes such a record for a
// host that has none, and dates it back by a day.
func (w *world) wasMadeByAdmit(r record.Stored) bool {
	return r.Phase == record.Returning && r.Gen == 1 && r.Claim == "" && r.Since.Before(w.began.Add(-12*time.Hour))
}

// isCutOff reports whether a host runs, and no controller reaches its machine.
func (w *world) isCutOff(host string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.machines[host]
	return m != nil && m.cutOff
}
