package instancemonitor

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
)

// Port is the TCP port of every instance monitor, the one after pacemaker_remote's.
const Port = "3122"

const (
	// maxConnections is how many clients are served at once. Others wait in the kernel's backlog.
	maxConnections = 32
	// handshakeTimeout is how long a client without the key can occupy one of those places.
	handshakeTimeout = 2 * time.Second
	// libvirtTimeout is how long libvirt may take to list its domains.
	libvirtTimeout = 5 * time.Second
	// exchangeTimeout limits a whole connection, at both ends.
	exchangeTimeout = handshakeTimeout + libvirtTimeout + time.Second
)

// Server answers each connection that proves the key with one Report.
type Server struct {
	// KeyFile has Pacemaker's key. It is read for each connection, so a new key needs no restart.
	KeyFile string
	// Domains lists the host's domains, and returns when its context ends.
	Domains func(context.Context) ([]Domain, error)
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
	places := make(chan struct{}, maxConnections)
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
			defer func() { <-places }()
			if err := s.answer(ctx, conn); err != nil {
				s.Log.Debugf("answer %s: %v", conn.RemoteAddr(), err)
			}
		})
	}
}

func (s Server) answer(ctx context.Context, plain net.Conn) error {
	config, err := LoadKey(s.KeyFile)
	if err != nil {
		s.Log.Warn(err) // the client sees only a closed connection
		return plain.Close()
	}
	conn := tls.Server(plain, config)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { plain.Close() })()
	handshake, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := conn.HandshakeContext(handshake); err != nil {
		return err
	}
	return json.NewEncoder(conn).Encode(s.report(ctx))
}

func (s Server) report(ctx context.Context) Report {
	ctx, cancel := context.WithTimeoutCause(ctx, libvirtTimeout, fmt.Errorf("no answer within %v", libvirtTimeout))
	defer cancel()
	domains, err := s.Domains(ctx)
	if err != nil {
		s.Log.Debugf("query libvirt: %v", err)
		return Report{LibvirtError: err.Error()}
	}
	return Report{Domains: domains}
}
