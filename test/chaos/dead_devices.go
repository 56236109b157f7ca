package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- fence devices that die with their hosts

// devices are the fence devices, as the cluster knows them.
type devices struct {
	// dead are the hosts whose device does not answer, and whose fencing the cluster tries again and again; nil in
	// worlds in which no device dies.
	dead map[string]bool
	// history is the cluster's fencing history, the last one first. Its times are the simulation's.
	history []cluster.Fencing
}

// devicesDie has hosts die together with their BMC. The cluster cannot cut a host's power, and an operator confirms
// that the host is off. An operator who does not look confirms that of a host that runs.
func (w *world) devicesDie(some injector) {
	some("device dies", 0.8, 1, 2, w.deviceDies)
}

func (w *world) deviceDies(about string) {
	there := slices.DeleteFunc(slices.Clone(w.hosts[:len(w.hosts)-1]), func(host string) bool { // one host has to live
		_, recorded := w.recordOf(host)
		return recorded || !w.hasBooted(host) || !w.computeRuns(host) || time.Since(w.lastFencedAt(host)) < 2*time.Minute
	})
	if len(there) == 0 {
		return
	}
	host := there[int(w.chance("whose "+about)*float64(len(there)))]
	m, runs := w.machines[host], w.chance("runs "+about) < 0.3
	m.powerLock <- struct{}{} // nobody else gives or cuts its power meanwhile
	w.mu.Lock()
	w.fenced[host] = time.Now()
	w.devices.dead[host] = true
	m.connectedAt, m.disconnectedAt, m.droppedAt = time.Time{}, time.Time{}, time.Now()
	w.mu.Unlock()
	if runs {
		w.count("a host runs, and the cluster can neither reach it nor cut its power")
		w.log("the cluster loses %s, which runs, and its BMC is dead", host)
	} else {
		w.count("a fence device dies with its host")
		w.log("%s dies, and its BMC with it", host)
		w.noteDeathWhileDisarmed(host)
		w.losePower(host)
	}
	for range 1 + int(w.chance("tries "+about)*4) {
		w.pause(w.nth("device "+about), 2*time.Second, 40*time.Second)
		w.fencingEnds(cluster.Fencing{Target: w.names[host].node, Failed: true})
	}
	confirmed := w.chance("confirmed "+about) < 0.8
	if confirmed {
		w.pause("confirms "+about, time.Second, 3*time.Minute)
		w.needsOperator("confirm a fencing")
		w.log("an operator confirms that %s is off", host)
		w.mu.Lock()
		delete(w.devices.dead, host)
		m.updateConnection(time.Now())
		w.mu.Unlock()
		w.fencingEnds(cluster.Fencing{Target: w.names[host].node, Confirmed: true})
		if !runs {
			w.awaitRecord(host)
		}
	}
	w.mu.Lock()
	delete(w.devices.dead, host)
	w.fenced[host] = time.Now()
	w.mu.Unlock()
	<-m.powerLock
	if !confirmed {
		w.log("the BMC of %s answers again", host)
		w.fenceHost("at last "+about, host)
	}
}

// awaitRecord has an operator follow `status` until a host that is off is recorded. It is a
// violation if status says nothing.
func (w *world) awaitRecord(host string) {
	for began, silent := time.Now(), time.Duration(0); ; {
		time.Sleep(10*time.Second + 31*time.Nanosecond)
		if _, recorded := w.recordOf(host); recorded || w.ended.Load() || w.isBackInService(host) || w.isForgottenAndForcedDown(host) {
			return
		}
		says := w.statusOf(host)
		if says == "" {
			silent += 10 * time.Second
		} else {
			silent = 0
		}
		if strings.Contains(says, "nova-evac host --i-have-powered-it-off") {
			w.needsOperator("declare a host off")
			w.log("%s is evacuated by hand, as status asks: %s", host, says)
			w.evacuateManually(host)
		}
		if silent > 10*time.Minute || time.Since(began) > time.Hour {
			w.violate("%s is off, was confirmed to be, and is not evacuated; status says: %q", host, says)
			return
		}
	}
}

// isForgottenAndForcedDown reports whether an operator has had a host forgotten, and it is still forced down.
func (w *world) isForgottenAndForcedDown(host string) bool {
	down := slices.ContainsFunc(w.cloud.State().Hosts, func(h novasim.HostState) bool { return h.Name == host && h.ForcedDown })
	w.mu.Lock()
	defer w.mu.Unlock()
	return down && w.forgotten[host]
}

// isBackInService reports whether a host is back in service.
func (w *world) isBackInService(host string) bool { return w.isPoweredOn(host) && w.hasBooted(host) }

// statusOf returns what `status` says about a host without a record, on the first controller that answers.
func (w *world) statusOf(host string) string {
	for _, s := range w.supervisors() {
		for _, h := range s.Status() {
			if w.novaName(h.Host) == host {
				return h.WaitingFor
			}
		}
	}
	return ""
}

// supervisors returns the supervisors that run.
func (w *world) supervisors() (all []*supervisor.Supervisor) {
	names := w.nodeNames()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, name := range names {
		if p := w.nodes[name].process; p != nil && p.supervisor != nil {
			all = append(all, p.supervisor)
		}
	}
	return all
}

func (w *world) lastFencedAt(host string) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fenced[host]
}

// fencingEnds notes the end of a fencing in the cluster's history, and alerts the supervisors.
func (w *world) fencingEnds(f cluster.Fencing) {
	f.Completed = time.Now()
	w.log("a fencing ends: %+v", f)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.devices.history = slices.Insert(w.devices.history, 0, f)
	for _, n := range w.nodes {
		if p := n.process; p != nil && p.supervisor != nil {
			w.boots.Go(func() { w.notifyUnreliably(p.id+" fencing ended", p.supervisor.OnFencingEnded) })
		}
	}
}

// Fencings returns the fencing history of the process's node, which notes each fencing by its own clock.
func (p *process) Fencings(context.Context) ([]cluster.Fencing, error) {
	w := p.w
	id := fmt.Sprint(p.id, " fencings ", time.Since(w.began)) // no number: two may ask at one moment, in any order
	w.pause(id, time.Millisecond, 30*time.Millisecond)
	if err := p.awaitRunnable(); err != nil {
		return nil, err
	}
	if w.chance(id) < 0.02 {
		return nil, errors.New("the fencer does not answer")
	}
	now := w.clock(p.node.name)()
	w.mu.Lock()
	defer w.mu.Unlock()
	all := slices.Clone(w.devices.history)
	for n := range all {
		all[n].Completed = now.Add(-time.Since(all[n].Completed)).Truncate(time.Second)
	}
	return all, nil
}

// deviceHangs reports whether a host stays off although the cluster says that it has powered the host on. That
// happens once for each host. When Pacemaker reboots a host, it ignores that the power device does not answer "on".
// Pacemaker goes on to the hook, and reports success, also to others who ask for "on" meanwhile (seen on 2.1.5).
func (w *world) deviceHangs(about, host string) bool {
	if w.devices.dead == nil || w.isPoweredOn(host) || w.cannotBoot(host) || w.chance("hangs "+about) >= 0.1 {
		return false
	}
	w.mu.Lock()
	m := w.machines[host]
	before := m.hungAt
	if before.IsZero() {
		m.hungAt = time.Now()
	}
	w.mu.Unlock()
	if before.IsZero() {
		w.count("a host stays off although it was powered on")
		w.log("the device of %s hangs: it stays off", host)
	}
	return before.IsZero()
}

// noteFailedPowerOn notes that nova-evac has tried to power a host on again, and was told that this has failed. After
// that, status asks the operator to check the power of the host.
func (w *world) noteFailedPowerOn(host string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if m := w.machines[host]; !m.hungAt.IsZero() {
		m.hungAt = w.began
	}
}

// hungSince reports whether a host was powered on in vain since began, and nova-evac still has time to try again. It
// does so only for a host that it finds unreachable.
func (w *world) hungSince(began time.Time, host string) bool {
	w.mu.Lock()
	hung := w.machines[host].hungAt
	w.mu.Unlock()
	if hung.Before(began) || w.config.noProbes {
		return false
	}
	if time.Since(hung) > timing.MaxBoot {
		w.violate("%s was powered on in vain, and nobody has tried that again", host)
		return false
	}
	return true
}
