package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	consumerTag = "nova-evac"
	// A quorum queue takes a message back only some time after its consumer's channel has closed.
	requeuePolls, requeueInterval = 25, 20 * time.Millisecond
)

// altLookup identifies the lookup of a host's altQueue through one node.
type altLookup struct{ address, vhost, host string }

// purgeThrough purges a host's queues through one node, and asks it whether anything remains.
func (c *Client) purgeThrough(ctx context.Context, t transport, n node, host string, scope Scope) answer {
	lookup := altLookup{n.address, t.vhost, host}
	if scope == AllQueues {
		c.withoutAlt.Delete(lookup)
	}
	queues := []string{Queue(host), altQueue(host)}
	if _, lacksAlt := c.withoutAlt.Load(lookup); lacksAlt && scope == KnownQueues {
		queues = queues[:1]
	}
	s, err := c.open(ctx, t, n)
	if err != nil {
		return answer{down: errors.Is(err, ErrUnavailable) && ctx.Err() == nil, err: err}
	}
	defer s.close()

	// This needs no turn. So a node that hangs here, as an isolated one does, keeps no other node waiting.
	var found []string
	var failures errorList
	stop := s.limit(nodeTimeout)
	for i, a := range inParallel(queues, s.purgeIfFound) {
		if a.found {
			found = append(found, queues[i])
		}
		if a.err != nil {
			failures = append(failures, a.err)
		}
	}
	stop()
	if len(queues) > 1 && failures == nil && slices.Equal(found, queues[:1]) {
		c.withoutAlt.Store(lookup, true)
	}

	if found != nil {
		if err := c.verifyInTurn(s, host, found); errors.Is(err, ErrInUse) || failures == nil && err != nil {
			return answer{found: true, err: err}
		}
	}
	a := answer{found: found != nil}
	if failures != nil {
		a.err = failures[0] // the second is usually the same
	} else if !slices.Contains(found, Queue(host)) {
		a.err = fmt.Errorf("%w: %s in vhost %q of %s", ErrNoQueue, Queue(host), t.vhost, s.address)
	}
	return a
}

// purgeIfFound purges a queue on a channel of its own. The host's other queue may be on a node that does not answer.
func (s *session) purgeIfFound(queue string) (a answer) {
	own := *s
	own.channel = nil
	_, err := own.look(queue)
	a.found = err == nil
	if a.found {
		// Even beside a consumer: one whose node is down holds nothing, but is counted until that node returns.
		err = own.purge(queue)
	}
	if err != nil && !isMissing(err) {
		a.err = s.failure("purge "+queue, err)
	}
	return a
}

// verifyInTurn verifies a host's queues while no other session of this client does, whose consumer it would count.
func (c *Client) verifyInTurn(s *session, host string, queues []string) error {
	stored, _ := c.turns.LoadOrStore(host, make(semaphore, 1))
	turn := stored.(semaphore)
	if err := turn.acquire(s.ctx); err != nil {
		return s.failure("inspect "+queues[0], err)
	}
	defer turn.release()
	defer s.limit(nodeTimeout)()
	for _, queue := range queues {
		if err := s.verify(queue); errors.Is(err, ErrInUse) {
			return fmt.Errorf("%s: %w", queue, err) // without the node: they all say so, for minutes
		} else if err != nil {
			return s.failure("inspect "+queue, err)
		}
	}
	return nil
}

var (
	errConsumer   = fmt.Errorf("%w: it has a consumer, such as the dead host's connection", ErrInUse)
	errMessage    = fmt.Errorf("%w: a message has arrived since the purge", ErrInUse)
	errSlowLeader = errors.New("its leader does not answer")
)

// verify shows that a queue has no message, and no consumer that might hold one.
//
// A quorum queue reports no messages and no consumers whenever its leader takes over 250 ms to answer. So the session
// becomes a consumer itself, and the proof is a count of exactly one.
func (s *session) verify(queue string) error {
	q, err := s.look(queue)
	if err == nil && q.Consumers > 0 {
		return errConsumer
	} else if err != nil {
		return err
	}
	err = s.countAsConsumer(queue)
	if err != nil {
		s.discardDelivery(queue)
	}
	return err
}

// countAsConsumer consumes from a queue for the time of one count. It acknowledges nothing.
func (s *session) countAsConsumer(queue string) error {
	var deliveries <-chan amqp.Delivery
	var during, after amqp.Queue
	for _, step := range []func(*amqp.Channel) error{
		func(c *amqp.Channel) error { return c.Qos(1, 0, false) },
		func(c *amqp.Channel) (err error) {
			deliveries, err = c.Consume(queue, consumerTag, false, false, false, false, nil)
			return err
		},
		declarePassively(queue, &during),
		func(c *amqp.Channel) error { return c.Cancel(consumerTag, false) },
		// A quorum queue's delivery may be slower than the cancellation. It then still counts the consumer.
		declarePassively(queue, &after),
	} {
		if err := s.request(step); err != nil {
			return err
		}
	}
	_, delivered := <-deliveries // the cancellation has closed it
	switch {
	case s.channel.IsClosed(): // which has dropped any delivery
		return amqp.ErrClosed
	case delivered || during.Messages > 0 || after.Messages > 0:
		return errMessage
	case during.Consumers > 1 || after.Consumers > 0:
		return errConsumer
	case during.Consumers == 0:
		return errSlowLeader
	}
	return nil
}

// discardDelivery gives back the message that the session may have been delivered, and purges it. If that fails, the
// end of the connection gives it back, and the next attempt finds it.
func (s *session) discardDelivery(queue string) {
	s.closeChannel()
	for range requeuePolls {
		if q, err := s.look(queue); err != nil || q.Consumers == 0 {
			break
		}
		select {
		case <-time.After(requeueInterval):
		case <-s.ctx.Done():
		}
	}
	_ = s.purge(queue)
}

// semaphore has as many places as its capacity.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s semaphore) release() { <-s }
