package supervisor

import (
	"context"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// watchAddress takes the place of watchSource without a cluster. Whoever called the hook may have powered off another
// machine, or none, so it probes the host's address in Nova until the evacuation ends. There is no gate to query, and no
// way to fence the host again. It closes probed once there is a first result, or if the machine cannot be probed.
func (e *evacuator) watchAddress(ctx context.Context, host string, probed chan<- struct{}) {
	ready := sync.OnceFunc(func() { close(probed) })
	defer ready()
	address := e.address(ctx, host)
	if address == "" {
		return
	}
	probe := func(ctx context.Context) (cluster.ProbeResult, error) { return e.s.Probe(ctx, address), ctx.Err() }
	for times := cluster.MinProbes; ; times = 1 {
		round, err := e.s.facts.ProbeSeries(ctx, e.stored().Record, times, probe)
		if err != nil || round.Result == cluster.NotProbed {
			return
		}
		e.mu.Lock()
		e.hasAddress = true
		e.mu.Unlock()
		round.On, round.Gate, round.GateQueried = round.Result.On(), cluster.NoGate, true
		e.recordProbes(round)
		ready()
		if !loop.Sleep(ctx, probeInterval) {
			return
		}
	}
}

// address returns the address of a host's hypervisor, or "" if there is none to probe. It retries while Nova fails:
// an unanswered query is no sign that the host is off.
func (e *evacuator) address(ctx context.Context, host string) string {
	if !e.s.does(ProbingAddresses) {
		return ""
	}
	for {
		h, err := e.s.Nova.Hypervisor(ctx, host)
		if err == nil || nova.IsDenied(err) {
			return h.Address
		}
		e.setStatus(evacuate.ErrorMessage(err))
		if !loop.Sleep(ctx, probeInterval) {
			return ""
		}
	}
}
