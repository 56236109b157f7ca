package chaos

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// ---- racks: hosts that die together

// racksDie has several hosts lose their power at the same time, or one after the other while the first is being
// evacuated. Pacemaker notices each at its next monitor, and fences them when their turn comes.
func (w *world) racksDie(some injector) {
	share := 0.15
	if w.guards.requiredFaults() == "racks" {
		share = 1
	}
	if !w.hasFault("rack", share) {
		return
	}
	w.count("a rack dies")
	w.boots.Go(func() {
		w.pause("rack", time.Second, 40*time.Second)
		var dying sync.WaitGroup
		for n, host := range w.hosts[1 : len(w.hosts)-1] { // the first host dies anyway, and one has to live
			if about := fmt.Sprint("rack ", n); w.lastFencedAt(host).IsZero() {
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

// noteUncleanHosts notes the hosts that a view has shown a process as unclean. The caller has locked the world.
func (p *process) noteUncleanHosts(v cluster.View) {
	for host, m := range p.w.machines {
		node := p.w.names[host].node
		switch {
		case !m.unclean:
			delete(p.uncleanSince, host)
		case p.uncleanSince[host].IsZero():
			p.uncleanSince[host] = time.Now()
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
	decided := deadline.Add(-p.w.config.apiTimeout())
	for _, h := range p.w.cloud.State().Hosts {
		p.w.mu.Lock()
		known := p.uncleanSince[h.Name]
		// A stale service of the host's short name hides which one the node is.
		clear := p.w.staleService.Host == "" && p.w.machines[h.Name] != nil && p.w.machines[h.Name].unclean
		p.w.mu.Unlock()
		if clear && !known.IsZero() && known.Before(decided) && h.Up && h.Status == "enabled" && (dest == "" || dest == h.Name) {
			p.w.violate("%s sends %s although it knows that %s is lost", p.id, id[:8], h.Name)
		}
	}
}

// staysOff reports whether the cluster's configuration leaves a fenced host off.
func (w *world) staysOff() bool { return !w.config.reboot && !w.hasWatchdogs() }
