package monitor

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

const (
	// maxConnections is how many clients are served at once. Others wait in the kernel's backlog.
	maxConnections = 32
	// maxQuestions is how many questions wait at once. They have places of their own, so that a storage that hangs
	// keeps no report waiting.
	maxQuestions = 512
)

// Server answers each connection that proves the key with one Report, or with the answer to one DiskQuestion or
// GuestRequest.
type Server struct {
	// KeyFile has Pacemaker's key. It is read for each connection, so a new key needs no restart.
	KeyFile string
	// Domains lists the host's domains, and returns when its context ends.
	Domains func(context.Context) ([]protocol.Domain, error)
	// Marks returns that part of a report at once. Answer is StorageWatch.Answer, which checks the question itself.
	// Without these two, the server is like that of 0.8.0.
	Marks  func() protocol.Marks
	Answer func(context.Context, protocol.DiskQuestion) (protocol.DiskAnswer, error)
	// Guests is Remover.Answer, which checks the request itself. Without it, the server takes none, like that of 0.8.0.
	Guests func(context.Context, protocol.GuestRequest) (map[string]protocol.Guest, error)
	// Log gets libvirt's failures and the refused clients at the level debug. Anybody could fill a log with the latter.
	Log *logrus.Entry
}

// Serve accepts connections until ctx ends or the listener fails. It closes the listener, and returns when all its
// connections have ended. The error is nil if ctx has ended.
func (s Server) Serve(ctx context.Context, listener net.Listener) error {
	var connections sync.WaitGroup
	defer connections.Wait()
	defer listener.Close()
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	places, questions := make(chan struct{}, maxConnections), make(chan struct{}, maxQuestions)
	var keys protocol.KeyCache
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
			err := s.exchange(ctx, conn, &keys, func(ctx context.Context, conn *tls.Conn) any {
				switch conn.ConnectionState().NegotiatedProtocol {
				case protocol.DisksProtocol:
					leave()
					return s.replyWithDisks(ctx, conn, questions)
				case protocol.GuestsProtocol:
					return s.replyWithGuests(ctx, conn)
				}
				return s.report(ctx)
			})
			if err != nil {
				s.Log.Debugf("answer %s: %v", conn.RemoteAddr(), err)
			}
		})
	}
}

// exchange sends one message to a client that proves the key, and closes the connection.
func (s Server) exchange(ctx context.Context, plain net.Conn, keys *protocol.KeyCache,
	message func(context.Context, *tls.Conn) any) error {
	config, err := keys.Load(s.KeyFile)
	if err != nil {
		s.Log.Warn(err) // the client sees only a closed connection
		return plain.Close()
	}
	// A list without the client's protocol would fail the handshake. An empty one tells it that the monitor is too old.
	conn := tls.Server(plain, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config.NextProtos = slices.DeleteFunc(slices.Clone(hello.SupportedProtos), s.lacks)
		return config, nil
	}})
	defer conn.Close()
	handshake, cancel := context.WithTimeout(ctx, protocol.HandshakeTimeout)
	defer cancel()
	if err := conn.HandshakeContext(handshake); err != nil {
		return err
	}
	limit := protocol.ExchangeTimeout
	if conn.ConnectionState().NegotiatedProtocol == protocol.DisksProtocol {
		limit = questionTimeout + time.Second
	}
	ctx, cancel = context.WithTimeout(ctx, limit)
	defer cancel()
	defer context.AfterFunc(ctx, func() { plain.Close() })()
	return json.NewEncoder(conn).Encode(message(ctx, conn))
}

func (s Server) lacks(name string) bool {
	switch name {
	case protocol.DisksProtocol:
		return s.Answer == nil
	case protocol.GuestsProtocol:
		return s.Guests == nil
	}
	return true
}

func (s Server) replyWithGuests(ctx context.Context, from io.Reader) protocol.GuestReply {
	var r protocol.GuestRequest
	if err := protocol.Decode(from, "the request", &r); err != nil {
		return protocol.GuestReply{Error: err.Error()}
	}
	guests, err := s.Guests(ctx, r)
	if err != nil {
		return protocol.GuestReply{Error: err.Error()}
	}
	return protocol.GuestReply{Host: r.Host, Guests: guests}
}

func (s Server) replyWithDisks(ctx context.Context, from io.Reader, places chan struct{}) protocol.DiskReply {
	select {
	case places <- struct{}{}:
		defer func() { <-places }()
	default:
		return protocol.DiskReply{Error: "its monitor has too many questions"}
	}
	var q protocol.DiskQuestion
	if err := protocol.Decode(from, "the question", &q); err != nil {
		return protocol.DiskReply{Error: err.Error()}
	}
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
	if s.Marks != nil {
		report.Marks = new(s.Marks())
	}
	return report
}
