package supervisor

import (
	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/supervisor/queues"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file has the purges of a host's RPC queue that a claim makes, or waits for. Package queues makes the others.

// outwaitPurges waits until the purges have ended that any supervisor began before it could see the claim.
func (c *claim) outwaitPurges() {
	if c.s.Broker != nil && c.s.facts.IsSwitchable(c.node()) {
		loop.Sleep(c.ctx, queues.PurgeTimeout)
	}
}

// purgeBeforeStart purges the stale queue of the claimed host a last time, and reports whether its nova-compute may
// start. Unless every node of the broker confirms, the instances' actions decide. purged is true if the result
// rests on a purge.
func (c *claim) purgeBeforeStart(host string) (mayStart, purged bool) {
	s, r := c.s, c.stored().Record
	// If the queue is stale, the decision to start has found that, or rests on the record and has not asked.
	attested := lifecycle.IsPurgeAttested(r)
	if s.Broker == nil || !s.facts.IsSwitchable(r.NodeName()) || !s.queues.WasFoundStale(r) && !attested {
		return true, false
	}
	if s.facts.IsComputeStopped(c.ctx, r) {
		confirmation, _ := s.queues.PurgeStopped(c.ctx, r, host, broker.AllQueues)
		if confirmation == broker.ByAllNodes {
			return true, true
		}
	}
	if attested {
		return true, false
	}
	var found blocker
	service, err := c.service()
	if err == nil {
		found, err = s.queues.QueuedRPC(c.ctx, r, service, new(nova.Migration))
	}
	if err != nil {
		c.log.Warnf("check the RPC queue of %s: %v", host, err)
	}
	return err == nil && found.IsZero(), s.queues.WasPurged(r)
}

// purgeAtEnd purges the stale queue of a host that was just evacuated, before anything can start it. It reports
// whether the record has to keep the result: that is final if no supervisor can purge the queue before the start.
func (e *evacuator) purgeAtEnd(host string) bool {
	s, r := e.s, e.current()
	if s.Broker == nil {
		return false
	}
	if r.Done == 0 {
		service, err := e.service()
		if err != nil {
			return false
		}
		if stale, _ := s.queues.IsStale(e.ctx, r, service); !stale {
			return false
		}
	}
	if !e.isComputeStopped() {
		return false
	}
	confirmation, _ := s.queues.PurgeStopped(e.ctx, r, host, broker.AllQueues)
	return confirmation == broker.ByAllNodes && (!s.role.outlastsBoots() || !s.facts.IsSwitchable(r.NodeName()))
}
