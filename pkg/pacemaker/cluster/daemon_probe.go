package cluster

import (
	"context"
	"errors"
	"io"
	"net"
	"time"
)

// DialTime limits the connection attempt of ProbeDaemon. It allows for one lost packet, which Linux sends again
// after a second.
const DialTime = 2 * time.Second

// nextAddressDelay is how much later each further address of a host is dialled, as in package net.
const nextAddressDelay = 300 * time.Millisecond

// AddressResolver turns a host:port into ip:ports. *Resolver implements it.
type AddressResolver interface {
	Resolve(ctx context.Context, address string) ([]string, error)
}

// keepAlive notices after 10 s that a host has died, as the monitor of its connection would.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 9}

// ProbeDaemon returns Connectable only if pacemaker-remoted itself answers at a host:port, whereas the kernel of a frozen
// daemon would satisfy Power.Probe. It returns Reachable if the port is closed, and otherwise Unreachable.
//
// It connects, closes its own side, calls accepted, and waits until the daemon closes the other side or ctx ends. Keep
// that one connection: a blocked daemon accepts none, and its backlog holds only ten, so a host that is probed again and
// again would soon seem dead.
func ProbeDaemon(ctx context.Context, names AddressResolver, address string, accepted func()) ProbeResult {
	resolved, err := names.Resolve(ctx, address) // outside DialTime: a slow name server must not make a host seem dead
	if err != nil {
		return Unreachable
	}
	conn, result := dialAny(ctx, resolved)
	if conn == nil {
		return result
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if conn.(*net.TCPConn).CloseWrite() != nil {
		return Unreachable
	}
	accepted()
	if _, err := conn.Read(make([]byte, 1)); err != nil && !errors.Is(err, io.EOF) {
		return Unreachable
	}
	return Connectable
}

// dialAny returns a connection to the first address that accepts one. Otherwise failure is Reachable if all addresses
// refuse it; the daemon may listen on only one. dialAny staggers the dials, so that a host with several addresses normally
// spends only one place of its backlog.
func dialAny(ctx context.Context, addresses []string) (first net.Conn, failure ProbeResult) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type dialed struct {
		conn net.Conn
		err  error
	}
	results := make(chan dialed)
	for n, address := range addresses {
		go func() {
			select {
			case <-time.After(time.Duration(n) * nextAddressDelay):
			case <-ctx.Done():
			}
			conn, err := (&net.Dialer{Timeout: DialTime, KeepAliveConfig: keepAlive}).DialContext(ctx, "tcp", address)
			results <- dialed{conn, err}
		}()
	}
	failure = Reachable
	for range addresses {
		switch d := <-results; {
		case d.err != nil:
			failure = min(failure, probeResultOf(d.err))
		case first == nil:
			first = d.conn
			cancel()
		default:
			d.conn.Close()
		}
	}
	return first, failure
}
