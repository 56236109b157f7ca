package chaos

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- racks: hosts that die together

// racksDie has several hosts lose their power at once, or one after the other while the first is being evacuated.
// Pacemaker notices each at its next monitor, and fences them when their turn comes.
func (w *world) racksDie(some some) {
	share := 0.15
	if w.guards.against() == "racks" {
		share = 1
	}
	if w.chance("any rack") >= share {
		return
	}
	w.count("a rack dies")
	w.boots.Go(func() {
		w.pause("rack", time.Second, 40*time.Second)
		var dying sync.WaitGroup
		for n, host := range w.hosts[1 : len(w.hosts)-1] { // the first host dies anyway, and one has to live
			if about := fmt.Sprint("rack ", n); w.fencedLast(host).IsZero() {
				time.Sleep(time.Microsecond)
				dying.Go(func() { w.hostDiesInRack(about, host) })
			}
		}
		dying.Wait()
	})
}

func (w *world) hostDiesInRack(about, host string) {
	w.cutPower(host)
	w.pause("monitor "+about, time.Second, 13*time.Second)
	w.mu.Lock()
	w.machines[host].unclean = w.machines[host].died
	w.mu.Unlock()
	w.pause("fencer "+about, time.Second, 40*time.Second)
	w.fenceHost(about, host)
}

// sawLost notes the hosts that a view has shown a process as unclean. The caller has locked the world.
func (p *process) sawLost(v cluster.View) {
	for host, m := range p.w.machines {
		node := p.w.names[host].node
		switch {
		case !m.unclean:
			delete(p.lost, host)
		case p.lost[host].IsZero():
			p.lost[host] = time.Now()
		}
		if n := v.Nodes[node]; m.unclean && p.w.guards.noLostHosts {
			n.Online, n.Unclean = true, false
			v.Nodes[node] = n
		}
	}
}

// checkDestinationNotLost notes a violation if a process lets the scheduler choose although it knows of a lost host that Nova has up.
func (p *process) checkDestinationNotLost(ctx context.Context, id, dest string) {
	deadline, _ := ctx.Deadline()
	decided := deadline.Add(-apiTime)
	for _, h := range p.w.cloud.State().Hosts {
		p.w.mu.Lock()
		known := p.lost[h.Name]
		// A stale service of the host's short name hides which one the node is.
		clear := p.w.stale.Host == "" && p.w.machines[h.Name] != nil && p.w.machines[h.Name].unclean
		p.w.mu.Unlock()
		if clear && !known.IsZero() && known.Before(decided) && h.Up && h.Status == "enabled" && (dest == "" || dest == h.Name) {
			p.w.violate("%s sends %s although it knows that %s is lost", p.id, id[:8], h.Name)
		}
	}
}

// bootedByHand reports whether a violation is a known limit (docs/limits.md): somebody has switched on a host that
// nova-evac kept off, after an instance in its queue was sent elsewhere, or too shortly before to be noticed.
func (s *surroundings) bootedByHand(b novasim.Breach, all []novasim.Breach) bool {
	return (b.Kind == novasim.DoubleSend || b.Kind == novasim.SplitBrain) && slices.ContainsFunc(all, func(cause novasim.Breach) bool {
		w := s.first
		if cause.Instance != b.Instance || cause.QueuedFor == "" || cause.At.After(b.At) {
			return false
		}
		if w.machines[cause.QueuedFor] == nil {
			w = s.second
		}
		retried := w.began.Add(cause.Retried.Sub(w.novaBegan))
		s.mu.Lock()
		defer s.mu.Unlock()
		return w.staysOff() && s.messages.careless[cause.QueuedFor].After(retried.Add(-15*time.Second))
	})
}

// staysOff reports whether the cluster's configuration leaves a fenced host off.
func (w *world) staysOff() bool { return w.keptOff && !w.hasWatchdogs() }

// oldRequestWon reports whether an instance is in error by a known limit (docs/limits.md). Its host has booted and
// executed an old request of another cluster, which could not see that and had just repeated the request.
func (w *world) oldRequestWon(i novasim.InstanceState) bool {
	all := slices.DeleteFunc(w.cloud.Migrations(""), func(m novasim.Migration) bool { return m.Instance != i.ID })
	if len(all) < 2 {
		return false
	}
	old, repeated := all[len(all)-2], all[len(all)-1]
	// Nova's conductor may have given the old record to the repeated request, and left the new one without a destination.
	lost := old.Dest == i.Host && repeated.Status == "failed" || repeated.Dest == "" && old.Dest != i.Host && old.Status == "failed"
	return lost && (w.machines[old.Source] == nil) != (w.machines[i.Host] == nil)
}
