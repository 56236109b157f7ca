package supervisor

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostnetwork"
)

// This file keeps instances off a host that has returned from a fencing without its network agent.

// mustAwaitNetwork reports whether the claimed host stays disabled for its network agent. That takes evidence, and a
// supervisor that will enable the host later, which none does for a host outside of the cluster.
func (c *claim) mustAwaitNetwork(host string) bool {
	if !c.s.does(Verifying) || c.stored().Request == record.RequestAdmit {
		return false
	}
	ctx, cancel := context.WithTimeout(c.ctx, hostnetwork.ListTimeout)
	defer cancel()
	if c.s.does(Accounting) && c.s.monitor.AwaitFirstPoll(ctx) == nil && !c.s.findings.IsOurs(host) {
		return false
	}
	agents, err := c.s.Nova.NetworkAgents(ctx)
	if err != nil && !nova.IsDenied(err) {
		c.log.Warnf("%v; the host is enabled without that check", err)
	}
	return err == nil && agents.LacksNetwork(host)
}
