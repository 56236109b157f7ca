package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the supervisors' access to the broker

// PurgeQueues purges a host's RPC queues. A purge that is on its way takes effect even if the process dies.
func (p *process) PurgeQueues(ctx context.Context, host string, scope broker.Scope) (broker.Confirmation, error) {
	w := p.w
	id := w.nthMoment(p.id + " broker " + host)
	if err := p.awaitRunnable(); err != nil {
		return broker.Unconfirmed, err
	}
	w.pause(id, 5*time.Millisecond, 100*time.Millisecond)
	confirmation, err := w.cloud.PurgeQueues(ctx, host, scope)
	if w.guards.noConfirmation && errors.Is(err, broker.ErrInUse) {
		confirmation, err = broker.ByAllNodes, nil
	}
	w.pause("back "+id, time.Millisecond, 30*time.Millisecond)
	if dead := p.awaitRunnable(); dead != nil {
		return broker.Unconfirmed, dead
	}
	w.log("%s purges the queues of %s: confirmation %d: %v", p.id, host, confirmation, err)
	return confirmation, err
}

// brokerLosesNode has a node of the broker die: for minutes, or until long after the other faults have ended. One time
// in three, the hosts are connected to it.
func (w *world) brokerLosesNode(some injector) {
	if !w.config.broker {
		return
	}
	some("broker loses a node", 0.5, 1, 1, func(about string) {
		node, longest := int(w.chance("node "+about)*novasim.BrokerNodes), 5*time.Minute
		if w.chance("long "+about) < 0.5 {
			longest = 30 * time.Minute
		}
		w.count("a node of the broker dies")
		w.log("node %d of the broker dies", node)
		w.cloud.SetBrokerNode(node, novasim.NodeDown)
		w.boots.Go(func() {
			w.pause(about, 30*time.Second, longest)
			w.log("node %d of the broker returns", node)
			w.cloud.SetBrokerNode(node, novasim.NoNodeFault)
		})
	})
}

// brokerFails makes the broker unreachable for the supervisors, or has it hang: for minutes, or until long after the
// other faults have ended.
func (w *world) brokerFails(some injector) {
	if !w.config.broker {
		return
	}
	some("broker fails", 0.3, 1, 1, func(about string) {
		access, longest := novasim.BrokerUnreachable, 3*time.Minute
		if w.chance("hangs "+about) < 0.5 {
			access = novasim.BrokerHanging
		}
		if w.chance("long "+about) < 0.3 {
			longest = 30 * time.Minute
		}
		w.count("the broker fails for the supervisors")
		w.log("the broker fails for the supervisors")
		w.cloud.SetBrokerAccess(access)
		w.boots.Go(func() {
			w.pause(about, 10*time.Second, longest)
			w.log("the broker works again")
			w.cloud.SetBrokerAccess(novasim.BrokerReachable)
		})
	})
}
