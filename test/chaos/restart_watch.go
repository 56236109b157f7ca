package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/gate"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the restart of nova-compute that a record asks for

// startRestartWatch is nova-evac-restart@.service, which starts with the nova-compute of a host that has the gate.
func (w *world) startRestartWatch(host string, boot int) {
	if !w.config.gate || w.guards.noRestartWatch {
		return
	}
	m, running := w.machines[host], true
	w.inBoot(host, boot, func() { running, m.watchedBoot = m.watchedBoot == boot+1, boot+1 })
	if running {
		return
	}
	w.boots.Go(func() {
		defer w.inBoot(host, boot, func() { m.watchedBoot = 0 })
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		w.pause(w.nth("restart watch "+host), time.Millisecond, time.Second)
		for watch := w.restartWatch(host, boot, cancel); watch.Wait(ctx) == nil; {
			if w.computeRuns(host) && w.inBoot(host, boot, func() {}) { // try-restart
				w.log("%s restarts its nova-compute, as its record asks", host)
				w.count("nova-compute restarts on request")
				_ = w.cloud.ChangeHost(host, novasim.HostChange{Compute: "kill"})
				w.startUnit(host, byRequest)
			}
			time.Sleep(time.Second + 41*time.Nanosecond)
		}
	})
}

// restartWatch returns the product's watch for one boot of a host. It calls end when that boot is over.
func (w *world) restartWatch(host string, boot int, end func()) gate.RestartWatch {
	m, node, last := w.machines[host], w.names[host].node, ""
	var taken []string
	endWithBoot := func() { // each poll calls Node or Announce
		if w.ended.Load() || !w.inBoot(host, boot, func() {}) {
			end()
		}
	}
	return gate.RestartWatch{
		Gate: gate.Gate{Host: node + ".internal", Records: gateRecords{w.records, w}, Members: w,
			PollInterval: 5*time.Second + 37*time.Nanosecond, Notify: func(string) {},
			Node: func(context.Context) string { endWithBoot(); return "" }},
		Announce: func(_ context.Context, runs bool) error {
			endWithBoot()
			w.inBoot(host, boot, func() {
				if m.announcedBoot = 0; runs {
					m.announcedBoot = boot + 1
				}
			})
			return nil
		},
		Take: func(request string) (bool, error) {
			if request == last && !w.guards.noRestartNote {
				return false, nil
			}
			if r, _ := w.recordOf(host); slices.Contains(taken, request) && !w.isRolledBack(r) {
				w.violate("%s restarts its nova-compute twice for one request", host)
			}
			last, taken = request, append(taken, request)
			return true, nil
		},
	}
}

// RestartWatches reads the attribute by which the watches announce themselves.
func (p *process) RestartWatches(context.Context) (map[string]string, error) {
	if err := p.awaitRunnable(); err != nil {
		return nil, err
	}
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	watches := map[string]string{}
	for host, m := range p.w.machines {
		if m.announcedBoot == m.bootCount+1 && m.connected(time.Now()) {
			watches[p.w.names[host].node] = "yes"
		}
	}
	return watches, nil
}

// loseDestination has the first destination die in mid-rebuild. The source must then return without an operator.
func (w *world) loseDestination(about string) {
	source, died := w.hosts[0], false
	for time.Since(w.began) < chaosTime+15*time.Minute {
		time.Sleep(time.Second + 43*time.Nanosecond)
		for _, h := range w.cloud.State().Hosts {
			if !died && h.Rebuilding > 0 && h.Name != source && w.machines[h.Name] != nil {
				died = true
				w.hostDies(about, h.Name)
			}
		}
		r, recorded := w.recordOf(source)
		switch {
		case died && !recorded:
			return
		case r.Status.Reason == record.ReasonEvacuationsOpen && r.Status.Urgency == record.ActionRequired:
			w.violate("an operator has to restart nova-compute of %s", source)
			return
		}
	}
}
