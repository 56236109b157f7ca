package instancemonitor

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"time"
)

// This file has the keepalive connection, which carries nothing after its handshake. The kernels exchange TCP's probes,
// so a program that stalls, or a host that thrashes, does not look silent.

// SilenceTime is how long after a peer's last packet a keepalive connection fails at the latest.
const SilenceTime = (1 + keepaliveProbes) * keepaliveInterval

// keepaliveProbes is two, so that one lost packet is no silence.
const keepaliveInterval, keepaliveProbes = time.Second, 2

// ErrFellSilent means that the machine at the other end of a keepalive connection has stopped answering. A program that
// ends, or a machine that has restarted, closes the connection instead.
var ErrFellSilent = errors.New("it has fallen silent")

// Keepalive is one end of a keepalive connection.
type Keepalive interface {
	// Wait closes the connection when it or ctx ends. It returns ErrFellSilent after a silence, and otherwise nil.
	Wait(ctx context.Context) error
}

// NewKeepalive starts the probes on a connection whose handshake has agreed on KeepaliveProtocol.
func NewKeepalive(conn *tls.Conn) (Keepalive, error) {
	tcp, isTCP := conn.NetConn().(*net.TCPConn)
	if !isTCP {
		return nil, errors.New("a keepalive connection needs TCP")
	}
	err := tcp.SetKeepAliveConfig(net.KeepAliveConfig{
		Enable: true, Idle: keepaliveInterval, Interval: keepaliveInterval, Count: keepaliveProbes,
	})
	return idleConnection{tcp}, err
}

type idleConnection struct{ io.ReadCloser }

func (c idleConnection) Wait(ctx context.Context) error {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	_, err := c.Read(make([]byte, 1))
	// Unanswered probes end with ETIMEDOUT, or with whatever ARP or a router has last said about them.
	if errno, isOfKernel := errors.AsType[syscall.Errno](err); isOfKernel && errno != syscall.ECONNRESET {
		return ErrFellSilent
	}
	return nil
}

// OpenKeepalive connects to the monitor at an address, within the limits of Ask. The caller must call Wait.
func (c *Client) OpenKeepalive(ctx context.Context, address string) (Keepalive, error) {
	conn, err := c.connect(ctx, address, []string{KeepaliveProtocol})
	if err != nil {
		return nil, err
	}
	keepalive, err := NewKeepalive(conn)
	if err != nil {
		conn.NetConn().Close()
		return nil, err
	}
	return keepalive, nil
}
