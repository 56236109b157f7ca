package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	// dialStagger is the head start of each node over the next. The dead host may be a node itself, and never answer.
	dialStagger = 100 * time.Millisecond
	// closeTimeout limits the farewell, which only spares RabbitMQ's log a warning.
	closeTimeout = 200 * time.Millisecond
)

// session is a connection to one node. The end of its context resets the connection, which ends any request.
type session struct {
	ctx     context.Context
	address string
	conn    *amqp.Connection
	channel *amqp.Channel
	// release stops the watch on the context.
	release func() bool
}

// connect returns a session with the node that is first to accept the login. It tries preferred first.
func (t transport) connect(ctx context.Context, preferred string) (*session, error) {
	type attempt struct {
		*session
		err error
	}
	var waiting []node
	for _, n := range t.nodes {
		if n.address == preferred {
			waiting = append([]node{n}, waiting...)
		} else {
			waiting = append(waiting, n)
		}
	}
	attempts, decided := make(chan attempt), make(chan struct{})
	defer close(decided)
	var failures errorList
	for len(failures) < len(t.nodes) {
		var next <-chan time.Time
		if len(waiting) > 0 {
			go func(n node) {
				s, err := t.open(ctx, n)
				select {
				case attempts <- attempt{s, err}:
				case <-decided:
					if err == nil {
						s.close()
					}
				}
			}(waiting[0])
			waiting, next = waiting[1:], time.After(dialStagger)
		}
		select {
		case a := <-attempts:
			if a.err == nil {
				return a.session, nil
			}
			failures = append(failures, a.err)
		case <-next:
		}
	}
	return nil, failures
}

// open logs in to one node.
func (t transport) open(ctx context.Context, n node) (*session, error) {
	s := &session{ctx: ctx, address: n.address}
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", n.address)
	if err != nil {
		return nil, s.failure("connect", err)
	}
	s.release = context.AfterFunc(ctx, func() {
		// Without this, the kernel would keep retransmitting a deletion, which might arrive after the host's return.
		_ = socket.(*net.TCPConn).SetLinger(0)
		socket.Close()
	})
	if err := s.login(t, n, socket); err != nil {
		s.release()
		socket.Close()
		return nil, err
	}
	return s, nil
}

func (s *session) login(t transport, n node, socket net.Conn) (err error) {
	if t.tls != nil {
		config := t.tls.Clone()
		config.ServerName, _, _ = net.SplitHostPort(n.address)
		secured := tls.Client(socket, config)
		if err := secured.Handshake(); err != nil {
			return s.failure("start TLS", err)
		}
		socket = secured
	}
	config := amqp.Config{Vhost: t.vhost, Locale: "en_US", Properties: amqp.Table{"connection_name": "nova-evac"},
		SASL: []amqp.Authentication{
			&amqp.PlainAuth{Username: n.user, Password: n.password},
			&amqp.AMQPlainAuth{Username: n.user, Password: n.password},
		}}
	if t.external {
		config.SASL = []amqp.Authentication{&amqp.ExternalAuth{}}
	}
	if s.conn, err = amqp.Open(socket, config); err != nil {
		return s.failure(fmt.Sprintf("log in to vhost %q", t.vhost), err)
	}
	return nil
}

func (s *session) close() {
	_ = s.conn.CloseDeadline(time.Now().Add(closeTimeout))
	s.release()
}

// request runs f on an open channel, unless the context has ended. RabbitMQ closes a channel after each error.
func (s *session) request(f func(*amqp.Channel) error) (err error) {
	if s.channel == nil {
		if s.channel, err = s.conn.Channel(); err != nil {
			return err
		}
	}
	if err := s.ctx.Err(); err != nil {
		return err
	}
	if err = f(s.channel); err != nil {
		s.channel = nil
	}
	return err
}

// find reports whether a queue exists, and how many consumers it has. A queue whose node is down counts as missing.
func (s *session) find(queue string) (exists bool, consumers int, err error) {
	err = s.request(func(c *amqp.Channel) error {
		q, err := c.QueueDeclarePassive(queue, false, false, false, false, nil)
		consumers = q.Consumers
		return err
	})
	if err != nil && replyCode(err) != amqp.NotFound {
		return false, 0, s.failure("look up "+queue, err)
	}
	return err == nil, consumers, nil
}

// deleteQueues deletes a host's queues with all their messages, whether acknowledged or not. It succeeds for a missing
// queue, and fails for one whose node is down.
func (s *session) deleteQueues(host string) error {
	// The main queue goes last: until then, it proves to the next attempt that this is the host's broker.
	for _, queue := range []string{altQueue(host), Queue(host)} {
		err := s.request(func(c *amqp.Channel) error {
			_, err := c.QueueDelete(queue, false, false, false)
			return err
		})
		if err != nil {
			return s.failure("delete "+queue, err)
		}
	}
	return nil
}

// failure gives an error its type, and names the node.
func (s *session) failure(action string, err error) error {
	kind := ErrUnavailable
	if code := replyCode(err); s.ctx.Err() != nil {
		err = s.ctx.Err()
	} else if code == amqp.AccessRefused || code == amqp.NotAllowed {
		kind = ErrRefused
	}
	if reply, ok := errors.AsType[*amqp.Error](err); ok {
		err = errors.New(reply.Reason)
	} else if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // without the addresses, of which the local one differs at each attempt
	}
	return fmt.Errorf("%w: %s: cannot %s: %w", kind, s.address, action, err)
}

func replyCode(err error) int {
	if reply, ok := errors.AsType[*amqp.Error](err); ok {
		return reply.Code
	}
	return 0
}
