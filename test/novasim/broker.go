package novasim

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// BrokerID is the identity of the cloud's only broker.
const BrokerID = "rabbitmq-cluster-id-novasim"

// BrokerAccess is how the broker responds to the supervisors. Nova's own services always reach it.
type BrokerAccess int

// The states of the supervisors' access to the broker.
const (
	BrokerReachable BrokerAccess = iota
	// BrokerUnreachable fails every request immediately.
	BrokerUnreachable
	// BrokerHanging answers no request. A request returns when its context ends, and has no effect.
	BrokerHanging
)

// The errors of DeleteQueues.
var (
	ErrBrokerUnreachable = errors.New("the broker is unreachable")
	ErrNoSuchQueue       = errors.New("unconfirmed: no such queue")
)

// SetBrokerAccess changes how the broker responds to DeleteQueues.
func (c *Cloud) SetBrokerAccess(access BrokerAccess) {
	defer c.lock()()
	c.brokerAccess = access
}

// DeleteQueues is AMQP's queue.delete for a host's RPC queues. It drops the queued and the unacknowledged messages.
// Later casts to the host vanish until its nova-compute starts, and declares the queues again.
//
// It returns BrokerID if the queue existed. A missing queue proves nothing, since the name or the broker may be wrong.
// So it is ErrNoSuchQueue, unless known is BrokerID: the caller has deleted the queue on this broker before.
func (c *Cloud) DeleteQueues(ctx context.Context, host, known string) (broker string, err error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	unlock := c.lock()
	if c.brokerAccess == BrokerHanging {
		unlock()
		<-ctx.Done()
		return "", ctx.Err()
	}
	defer unlock()
	if c.brokerAccess == BrokerUnreachable {
		return "", ErrBrokerUnreachable
	}
	h := c.host(host)
	if h == nil || h.queueDeleted {
		if known != BrokerID {
			return "", fmt.Errorf("compute.%s: %w", host, ErrNoSuchQueue)
		}
		return BrokerID, nil
	}
	if h.compute || h.draining {
		c.breaches = append(c.breaches, Breach{Kind: LiveQueueDeleted, At: c.now.UTC(),
			What: fmt.Sprintf("the queue of %s was deleted while its nova-compute ran", host)})
	}
	h.queueDeleted = !h.compute // a consumer declares its queue again within seconds
	h.queue, h.unread, h.unacknowledged = h.lose(h.queue), h.lose(h.unread), 0
	return BrokerID, nil
}

// purge is rabbitmqctl purge_queue. It misses the messages that the broker has delivered to a dead host's connection.
func (h *host) purge() {
	held := slices.Clone(h.queue[:h.unacknowledged])
	h.lose(h.queue[h.unacknowledged:])
	h.queue = held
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
