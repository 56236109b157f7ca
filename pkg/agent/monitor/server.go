package monitor

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Server answers each connection that proves the key with one Report, or with the answer to one DiskQuestion,
// GuestRequest or PulseRequest, or keeps it open as a keepalive connection.
type Server struct {
	// KeyFile has Pacemaker's key. It is read for each connection, so a new key needs no restart.
	KeyFile string
	// Domains lists the host's domains, and returns when its context ends.
	Domains func(context.Context) ([]protocol.Domain, error)
	// PanicLog returns that part of a report at once. Without it, the report lacks it, like that of 0.9.0.
	PanicLog func() protocol.PanicLog
	// Marks returns that part of a report at once. Answer is StorageWatch.Answer, which checks the question itself.
	Marks  func() protocol.Marks
	Answer func(context.Context, protocol.DiskQuestion) (protocol.DiskAnswer, error)
	// Guests is Remover.Answer, which checks the request itself.
	Guests func(context.Context, protocol.GuestRequest) (map[string]protocol.Guest, error)
	// OnSilence is StorageWatch.OnSilence. It is called when a silence begins or ends, and must not block. Without it,
	// the server takes no keepalive connection, like that of 0.9.0.
	OnSilence func(isSilent bool)
	// Machine is that part of a report. Without it, the server reports none, like that of 0.9.0.
	Machine func() protocol.Machine
	// Sample is Sampler.Request, and Pulses is Sampler.Pulses. Without these two, the server is like that of 0.9.0.
	Sample func(protocol.PulseRequest) error
	Pulses func([]protocol.Domain) map[string]protocol.Pulse
	// Log gets libvirt's failures and the refused clients at the level debug. Anybody could fill a log with the latter.
	Log *logrus.Entry

	// questionLimit replaces maxQuestions in tests, where so many handshakes could outlast the first question.
	questionLimit int
	// handshakeLimit replaces protocol.HandshakeTimeout in tests, which may get no CPU for that long.
	handshakeLimit time.Duration
}

// Serve accepts connections until ctx ends or the listener fails. It closes the listener, and returns when all its
// connections have ended. The error is nil if ctx has ended.
func (s Server) Serve(ctx context.Context, listener net.Listener) error {
	var connections sync.WaitGroup
	defer connections.Wait()
	defer listener.Close()
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	places := make(chan struct{}, maxConnections)
	all := &serving{Server: s, questions: make(chan struct{}, cmp.Or(s.questionLimit, maxQuestions)),
		keepalives: make(chan struct{}, maxKeepalives), contact: contact{onSilence: s.OnSilence}}
	for {
		places <- struct{}{}
		conn, err := listener.Accept()
		if ctx.Err() != nil && err != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("accept a connection: %w", err)
		}
		connections.Go(func() {
			leave := sync.OnceFunc(func() { <-places })
			defer leave()
			if err := all.exchange(ctx, conn, leave); err != nil {
				s.Log.Debugf("answer %s: %v", conn.RemoteAddr(), err)
			}
		})
	}
}

// serving is what the connections of one call of Serve share.
type serving struct {
	Server
	keys protocol.KeyCache
	// questions and keepalives have an element for each connection of their kind.
	questions, keepalives       chan struct{}
	questionBytes, requestBytes budget
	contact                     contact
}

// exchange sends one message to a client that proves the key, and closes the connection. leave gives up the
// connection's place among maxConnections.
func (s *serving) exchange(ctx context.Context, plain net.Conn, leave func()) error {
	config, err := s.keys.Load(s.KeyFile)
	if err != nil {
		s.Log.Warn(err) // the client sees only a closed connection
		return plain.Close()
	}
	// A list without the client's protocol would fail the handshake. An empty one tells it that the monitor is too old.
	conn := tls.Server(plain, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config.NextProtos = lists.Without(hello.SupportedProtos, s.lacks)
		return config, nil
	}})
	defer conn.Close()
	handshake, cancel := context.WithTimeout(ctx, cmp.Or(s.handshakeLimit, protocol.HandshakeTimeout))
	defer cancel()
	if err := conn.HandshakeContext(handshake); err != nil {
		return err
	}
	if isFromAnotherMachine(conn) {
		s.contact.arrive()
	}
	kind, limit := conn.ConnectionState().NegotiatedProtocol, protocol.ExchangeTimeout
	switch kind {
	case protocol.KeepaliveProtocol:
		return s.takeKeepalive(ctx, conn, leave)
	case protocol.DisksProtocol:
		limit = questionTimeout + time.Second
	}
	ctx, cancel = context.WithTimeout(ctx, limit)
	defer cancel()
	defer context.AfterFunc(ctx, func() { plain.Close() })()
	switch kind {
	case protocol.DisksProtocol:
		return s.takeQuestion(ctx, conn, leave)
	case protocol.GuestsProtocol:
		return sendReply(conn, s.replyWithGuests(ctx, conn))
	case protocol.PulsesProtocol:
		return sendReply(conn, s.takePulseRequest(conn))
	}
	return json.NewEncoder(conn).Encode(s.report(ctx))
}

// errClientLeft ends a question that nobody waits for any more.
var errClientLeft = errors.New("the client has closed the connection")

// takeQuestion is exchange for a question, which moves the connection to one of maxQuestions places.
func (s *serving) takeQuestion(ctx context.Context, conn *tls.Conn, leave func()) error {
	select {
	case s.questions <- struct{}{}:
		defer func() { <-s.questions }()
	default:
		return sendReply(conn, protocol.DiskReply{Error: errTooMany.Error()})
	}
	leave()
	// A client that gives up asks again, and its old questions would fill the places.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchClient := func() {
		_, _ = io.Copy(io.Discard, conn) // it ends with the connection
		cancel(errClientLeft)
	}
	return sendReply(conn, s.replyWithDisks(ctx, conn, func() { go watchClient() }))
}

// sendReply also discards what the client still sends, for a short time. A client reads no refusal before it has sent
// its whole request, and closing a connection with unread data would reset it.
func sendReply(conn *tls.Conn, reply any) error {
	if err := json.NewEncoder(conn).Encode(reply); err != nil {
		return err
	}
	if conn.CloseWrite() == nil && conn.SetReadDeadline(time.Now().Add(protocol.ExchangeTimeout)) == nil {
		_, _ = io.Copy(io.Discard, conn) // the reply is sent either way
	}
	return nil
}

func (s Server) lacks(name string) bool {
	switch name {
	case protocol.DisksProtocol, protocol.GuestsProtocol:
		return false
	case protocol.KeepaliveProtocol:
		return s.OnSilence == nil
	case protocol.PulsesProtocol:
		return s.Sample == nil
	}
	return true
}

func (s *serving) replyWithGuests(ctx context.Context, from io.Reader) protocol.GuestReply {
	var r protocol.GuestRequest
	release, err := s.requestBytes.decode(from, &r)
	defer release()
	if err != nil {
		return protocol.GuestReply{Error: err.Error()}
	}
	guests, err := s.Guests(ctx, r)
	if err != nil {
		return protocol.GuestReply{Error: err.Error()}
	}
	return protocol.GuestReply{Host: r.Host, Guests: guests}
}

func (s *serving) takePulseRequest(from io.Reader) protocol.PulseReply {
	var r protocol.PulseRequest
	release, err := s.requestBytes.decode(from, &r)
	defer release()
	if err == nil {
		err = s.Sample(r)
	}
	if err != nil {
		return protocol.PulseReply{Error: err.Error()}
	}
	return protocol.PulseReply{}
}

// replyWithDisks calls onRead when it has read a whole question.
func (s *serving) replyWithDisks(ctx context.Context, from io.Reader, onRead func()) protocol.DiskReply {
	var q protocol.DiskQuestion
	release, err := s.questionBytes.decode(from, &q)
	defer release()
	if err != nil {
		return protocol.DiskReply{Error: err.Error()}
	}
	onRead()
	answer, err := s.Answer(ctx, q)
	if err != nil {
		return protocol.DiskReply{Error: err.Error()}
	}
	return protocol.DiskReply{DiskAnswer: answer}
}

func withLibvirtTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, protocol.LibvirtTimeout,
		fmt.Errorf("no answer within %v", protocol.LibvirtTimeout))
}

func (s Server) report(ctx context.Context) protocol.Report {
	ctx, cancel := withLibvirtTimeout(ctx)
	defer cancel()
	domains, err := s.Domains(ctx)
	report := protocol.Report{Domains: domains}
	if err != nil {
		s.Log.Debugf("query libvirt: %v", err)
		report = protocol.Report{LibvirtError: err.Error()}
	}
	if err == nil && s.Pulses != nil {
		report.Pulses = s.Pulses(domains)
	}
	if s.Machine != nil {
		report.Machine = s.Machine()
	}
	if s.PanicLog != nil {
		report.PanicLog = s.PanicLog()
	}
	if s.Marks != nil {
		report.Marks = new(s.Marks())
	}
	return report
}
