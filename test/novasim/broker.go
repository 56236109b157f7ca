package novasim

import (
	"context"
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
)

// BrokerNodes is the number of nodes of the cloud's only broker, which has quorum queues. Nova's services need a majority
// of them, so only one can fail at a time.
const BrokerNodes = 3

// BrokerAccess is how the broker responds to the supervisors. Nova's own services always reach it.
type BrokerAccess int

// The states of the supervisors' access to the broker.
const (
	BrokerReachable BrokerAccess = iota
	// BrokerUnreachable fails every request immediately.
	BrokerUnreachable
	// BrokerHanging answers no request. A request returns when its context ends, and has no effect.
	BrokerHanging
	// BrokerRefusing denies the permission to purge.
	BrokerRefusing
)

// NodeFault is the way in which a node of the broker fails.
type NodeFault int

// The faults of a node.
const (
	NoNodeFault NodeFault = iota
	// NodeDown: the node has died. The messages that its connections held return to their queues, which count its
	// consumers until it is back.
	NodeDown
	// NodeIsolated: the node has lost its peers, and keeps running. In the worst case, which this is, every message for a
	// host without a nova-compute is published through it, and arrives when it has rejoined.
	NodeIsolated
)

// brokerState is the state of the broker, apart from the hosts' queues.
type brokerState struct {
	access BrokerAccess
	// fault is that of the node faulty.
	fault  NodeFault
	faulty int
}

// SetBrokerAccess changes how the broker responds to PurgeQueues.
func (c *Cloud) SetBrokerAccess(access BrokerAccess) {
	defer c.lock()()
	c.broker.access = access
}

// BrokerNodeOf returns the node to which a host's nova-compute is connected, or last was. At first that is node 0.
func (c *Cloud) BrokerNodeOf(host string) int {
	defer c.lock()()
	return c.host(host).brokerNode
}

// SetBrokerNode has a node fail, or recover with NoNodeFault. Any other node recovers first.
func (c *Cloud) SetBrokerNode(node int, fault NodeFault) {
	defer c.lock()()
	c.broker.fault, c.broker.faulty = fault, node
	for _, h := range c.hosts {
		delayed := h.delayed
		h.delayed, h.orphanedConsumer = nil, false
		for _, l := range delayed {
			h.deliver(l)
		}
		if fault == NodeDown && h.brokerNode == node {
			h.orphanedConsumer = h.compute || h.deadConnection
			h.deadConnection, h.unacknowledged = false, 0
		}
		if h.compute {
			c.connect(h)
		}
	}
}

// connect has a host's nova-compute choose another node if its own has failed.
func (c *Cloud) connect(h *host) {
	if c.broker.fault != NoNodeFault && h.brokerNode == c.broker.faulty {
		h.brokerNode = (h.brokerNode + 1) % BrokerNodes
	}
}

// PurgeQueues is broker.Client.PurgeQueues.
func (c *Cloud) PurgeQueues(ctx context.Context, host string, _ broker.Scope) (broker.Confirmation, error) {
	if err := ctx.Err(); err != nil {
		return broker.Unconfirmed, fmt.Errorf("%w: %w", broker.ErrUnavailable, err)
	}
	unlock := c.lock()
	if c.broker.access == BrokerHanging {
		unlock()
		<-ctx.Done()
		return broker.Unconfirmed, fmt.Errorf("%w: %w", broker.ErrUnavailable, ctx.Err())
	}
	defer unlock()
	h := c.host(host)
	switch {
	case c.broker.access == BrokerUnreachable:
		return broker.Unconfirmed, broker.ErrUnavailable
	case c.broker.access == BrokerRefusing:
		return broker.Unconfirmed, broker.ErrRefused
	case h == nil || h.queueDeleted:
		return broker.Unconfirmed, fmt.Errorf("%w: %s", broker.ErrNoQueue, broker.Queue(host))
	case h.compute || h.draining:
		c.breaches = append(c.breaches, Breach{Kind: LiveQueuePurged, At: c.now.UTC(),
			What: fmt.Sprintf("the queue of %s was purged while its nova-compute ran", host)})
	}
	h.purge()
	switch {
	case h.compute || h.draining || h.deadConnection || h.orphanedConsumer:
		return broker.Unconfirmed, fmt.Errorf("%s: %w", broker.Queue(host), broker.ErrInUse)
	case c.broker.fault == NodeIsolated:
		return broker.ByMajority, nil
	case c.broker.fault == NodeDown:
		return broker.ByRunningNodes, nil
	}
	return broker.ByAllNodes, nil
}

// purge is rabbitmqctl purge_queue. It misses the messages that the broker has delivered to a dead host's connection.
func (h *host) purge() {
	held := slices.Clone(h.queue[:h.unacknowledged])
	h.lose(h.queue[h.unacknowledged:])
	h.queue = held
}

// DeleteQueue deletes a host's queue with all its messages, as release 0.3.0 did. Later casts to the host vanish until
// its nova-compute starts, and declares the queue again.
func (c *Cloud) DeleteQueue(host string) {
	defer c.lock()()
	h := c.host(host)
	h.queueDeleted = !h.compute
	h.queue, h.unread, h.unacknowledged = h.lose(h.queue), h.lose(h.unread), 0
}

// keepConnection has the broker keep the connection of a nova-compute that has lost its power, for
// Config.DeadConnectionTime. When the broker closes it, the messages that it holds return to the queue.
func (c *Cloud) keepConnection(h *host) {
	if c.cfg.DeadConnectionTime == 0 {
		return
	}
	h.deadConnection = true
	h.connections++
	connection := h.connections
	c.after(c.cfg.DeadConnectionTime, func() {
		if h.connections == connection {
			h.deadConnection, h.unacknowledged = false, 0
		}
	})
}
