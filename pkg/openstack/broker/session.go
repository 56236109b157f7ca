package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	// maxSessions limits the concurrent sessions with one node when many hosts fail together.
	maxSessions = 16
	// nodeTimeout limits a node's part in a purge, and again in its verification.
	nodeTimeout = 3 * time.Second
	// loginTimeout is longer, because RabbitMQ takes three seconds to refuse a password.
	loginTimeout = nodeTimeout + time.Second
	// heartbeat makes RabbitMQ drop our consumer within three intervals, if this process freezes or loses power.
	heartbeat = 5 * time.Second
	// closeTimeout limits the farewell, which only spares RabbitMQ's log a warning.
	closeTimeout = 200 * time.Millisecond
)

var errSilent = errors.New("no answer in time")

// nodeLimit limits the sessions with one node. Each node has its own, so that a silent one takes no places from others.
type nodeLimit struct {
	places semaphore
	// timeouts counts the logins that the node has not answered.
	timeouts atomic.Int64
}

// session is a connection to one node. The end of its context resets the connection, which ends any request, and
// removes its consumer.
type session struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	address string
	conn    *amqp.Connection
	channel *amqp.Channel
	tls     tls.ConnectionState
	// reset closes the socket at once.
	reset  func()
	places semaphore
}

// open logs in to a node, as soon as it has fewer than maxSessions.
func (c *Client) open(ctx context.Context, t transport, n node) (*session, error) {
	stored, _ := c.nodes.LoadOrStore(n.address, &nodeLimit{places: make(semaphore, maxSessions)})
	limit := stored.(*nodeLimit)
	s := &session{ctx: ctx, address: n.address, places: limit.places, reset: func() {}}
	timeouts := limit.timeouts.Load()
	if err := s.places.acquire(ctx); err != nil {
		return nil, s.failure("connect", err)
	}
	// Otherwise each batch of sessions would wait for a silent node in turn.
	if limit.timeouts.Load() > timeouts {
		s.places.release()
		return nil, s.failure("connect", errSilent)
	}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	defer s.limit(loginTimeout)()
	if err := s.connect(t, n); err != nil {
		if errors.Is(err, errSilent) {
			limit.timeouts.Add(1)
		}
		s.end()
		return nil, err
	}
	return s, nil
}

// limit ends the session after a time, unless stop is called before.
func (s *session) limit(d time.Duration) (stop func() bool) {
	return time.AfterFunc(d, func() { s.cancel(errSilent) }).Stop
}

func (s *session) connect(t transport, n node) error {
	socket, err := new(net.Dialer).DialContext(s.ctx, "tcp", n.address)
	if err != nil {
		return s.failure("connect", err)
	}
	s.reset = func() {
		// Without this, the kernel would keep retransmitting a purge, which might arrive after the host's return.
		_ = socket.(*net.TCPConn).SetLinger(0)
		socket.Close()
	}
	context.AfterFunc(s.ctx, s.reset)
	return s.login(t, n, socket)
}

func (s *session) login(t transport, n node, socket net.Conn) (err error) {
	if t.tls != nil {
		config := t.tls.Clone()
		config.ServerName, _, _ = net.SplitHostPort(n.address)
		secured := tls.Client(socket, config)
		if err := secured.Handshake(); err != nil {
			return s.failure("start TLS", err)
		}
		socket, s.tls = secured, secured.ConnectionState()
	}
	config := amqp.Config{Vhost: t.vhost, Locale: "en_US", Properties: amqp.Table{"connection_name": "nova-evac"},
		Heartbeat: heartbeat, SASL: []amqp.Authentication{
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
	if s.ctx.Err() == nil {
		_ = s.conn.CloseDeadline(time.Now().Add(closeTimeout))
	}
	s.end()
}

func (s *session) end() {
	s.reset()
	s.cancel(nil)
	s.places.release()
}

// request runs f, which makes one request, on an open channel, unless the context has ended. RabbitMQ closes a channel
// after each error.
func (s *session) request(f func(*amqp.Channel) error) (err error) {
	if s.channel == nil && s.ctx.Err() == nil {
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

// closeChannel removes the session's consumer, and requeues what it holds.
func (s *session) closeChannel() {
	if s.channel != nil {
		_ = s.request((*amqp.Channel).Close)
		s.channel = nil
	}
}

// look returns a queue's numbers of consumers and of ready messages.
func (s *session) look(queue string) (q amqp.Queue, err error) {
	err = s.request(declarePassively(queue, &q))
	return q, err
}

func declarePassively(queue string, result *amqp.Queue) func(*amqp.Channel) error {
	return func(c *amqp.Channel) (err error) {
		*result, err = c.QueueDeclarePassive(queue, false, false, false, false, nil)
		return err
	}
}

// purge drops the messages of a queue that no consumer holds.
func (s *session) purge(queue string) error {
	return s.request(func(c *amqp.Channel) error {
		_, err := c.QueuePurge(queue, false)
		return err
	})
}

// isMissing reports whether RabbitMQ says that a queue does not exist. It has the same code for a queue that it cannot
// reach, such as a durable one whose node is down, and which keeps its messages. Only the text differs.
func isMissing(err error) bool {
	reply, ok := errors.AsType[*amqp.Error](err)
	return ok && reply.Code == amqp.NotFound && strings.HasPrefix(reply.Reason, "NOT_FOUND - no queue ")
}

// socketAddresses matches what net.OpError puts before its cause. The AMQP client passes some errors on as text.
var socketAddresses = regexp.MustCompile(`^(read|write) tcp \S+: `)

// failure gives an error its type, and names the node. It omits the local address, which differs at each attempt.
func (s *session) failure(action string, err error) error {
	kind := ErrUnavailable
	if code := replyCode(err); s.ctx.Err() != nil {
		err = context.Cause(s.ctx)
	} else if code == amqp.AccessRefused || code == amqp.NotAllowed {
		kind = ErrRefused
	} else if unverified, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		kind, err = ErrUnverified, unverified.Err
	}
	if reply, ok := errors.AsType[*amqp.Error](err); ok {
		err = errors.New(socketAddresses.ReplaceAllString(reply.Reason, ""))
	} else if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err
	}
	return fmt.Errorf("%w: %s: cannot %s: %w", kind, s.address, action, err)
}

func replyCode(err error) int {
	if reply, ok := errors.AsType[*amqp.Error](err); ok {
		return reply.Code
	}
	return 0
}
