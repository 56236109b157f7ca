package chaos

import (
	"context"
	"runtime/pprof"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- a host that returns without its network agent

// deadAgent names the runs in which the first host has that fault.
const deadAgent = "dead network agent"

// firstLosesItsAgent stops the network agent of the host that dies first. It stays stopped across the host's boot, and
// somebody starts it up to a quarter of an hour later. To its guests, that is a host without an uplink.
func (w *world) firstLosesItsAgent() {
	a, host := &w.env.arrivals, w.hosts[0]
	w.count("a host has no network agent")
	w.log("%s has no network agent", host)
	a.update(func() { a.noUplink = host })
	_ = w.cloud.ChangeHost(host, novasim.HostChange{NetworkAgent: new(false)})
	w.boots.Go(func() {
		w.pause(deadAgent, 5*time.Minute, 15*time.Minute)
		if !w.ended.Load() {
			w.repair(host)
		}
	})
}

// NetworkAgents is no evidence about an instance, so its failure excuses no late verdict.
func (e *evidence) NetworkAgents(ctx context.Context) (agents nova.NetworkAgents, err error) {
	loop, _ := pprof.Label(ctx, "loop")
	err = e.p.request(ctx, "neutron", "the agents for "+loop, func() (err error) {
		agents, err = e.p.direct().NetworkAgents(ctx)
		return err
	})
	if a := &e.p.w.env.arrivals; err != nil {
		a.update(func() { a.agentsFailedAt = time.Now() })
	}
	if e.p.w.guards.noNetworkAgents {
		return nil, err
	}
	return agents, err
}

// checkHasNetwork notes a violation if a supervisor enables a fenced host whose agent Neutron has as dead, unless Neutron
// has not answered or an operator has admitted the host.
func (w *world) checkHasNetwork(s nova.Service) {
	a, isExcused := &w.env.arrivals, false
	a.update(func() { isExcused = s.Host != a.noUplink || time.Since(a.agentsFailedAt) < time.Minute })
	isReturning := s.Marked() || s.WhyDisabled() == nova.ForNetwork
	if isExcused || !w.verifies() || !isReturning || !w.cloud.NetworkAgents().LacksNetwork(s.Host) {
		return
	}
	const noticed = 2 * time.Minute // Neutron may have had the agent as alive when the supervisor asked
	if r, _ := w.recordOf(s.Host); r.Request != record.RequestAdmit && time.Since(w.began) > noticed {
		w.violate("%s is enabled without its network agent", s.Host)
	}
}
