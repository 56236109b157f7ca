package reconnect

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// probeState is what a probe has found so far.
type probeState int32

const (
	connecting probeState = iota
	// unanswered: the host's kernel has accepted the connection and keeps it alive. pacemaker-remoted has not read it.
	unanswered
	answered
	// unreachable: the host refuses the connection, or is silent.
	unreachable
)

// probe is one question to a host's pacemaker-remoted.
type probe interface {
	state() probeState
	age() time.Duration
	stop()
}

// dialTime allows for one lost packet, which Linux sends again after a second.
const dialTime = 2 * time.Second

// nextAddressDelay is how much later each further address of a host is dialled, as in package net.
const nextAddressDelay = 300 * time.Millisecond

// resolver turns a host:port into ip:ports. *cluster.Resolver implements it.
type resolver interface {
	Resolve(ctx context.Context, address string) ([]string, error)
}

// keepAlive notices after 10 s that a host has died, as the monitor of its connection would.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 9}

type tcpProbe struct {
	began  time.Time
	cancel context.CancelFunc
	found  atomic.Int32
}

// startProbe connects to pacemaker-remoted, closes its own side, and waits for the daemon to close the
// other. It keeps this one connection: a blocked daemon accepts none, and its backlog holds only ten,
// so a host that is probed again and again would soon seem dead.
func startProbe(ctx context.Context, names resolver, address string) probe {
	ctx, cancel := context.WithCancel(ctx)
	p := &tcpProbe{began: time.Now(), cancel: cancel}
	go func() { p.found.Store(int32(p.run(ctx, names, address))) }()
	return p
}

func (p *tcpProbe) run(ctx context.Context, names resolver, address string) probeState {
	resolved, err := names.Resolve(ctx, address) // outside dialTime: a slow name server must not make a host seem dead
	if err != nil {
		return unreachable
	}
	conn := dialAny(ctx, resolved)
	if conn == nil {
		return unreachable
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if conn.(*net.TCPConn).CloseWrite() != nil {
		return unreachable
	}
	p.found.Store(int32(unanswered))
	if _, err := conn.Read(make([]byte, 1)); err != nil && !errors.Is(err, io.EOF) {
		return unreachable
	}
	return answered
}

// dialAny returns a connection to the first address that accepts one, or nil. It staggers the dials, so that a host with
// several addresses normally spends only one place of its backlog.
func dialAny(ctx context.Context, addresses []string) (first net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conns := make(chan net.Conn)
	for n, address := range addresses {
		go func() {
			select {
			case <-time.After(time.Duration(n) * nextAddressDelay):
			case <-ctx.Done():
			}
			conn, _ := (&net.Dialer{Timeout: dialTime, KeepAliveConfig: keepAlive}).DialContext(ctx, "tcp", address)
			conns <- conn
		}()
	}
	for range addresses {
		switch conn := <-conns; {
		case conn == nil:
		case first == nil:
			first = conn
			cancel()
		default:
			conn.Close()
		}
	}
	return first
}

func (p *tcpProbe) state() probeState  { return probeState(p.found.Load()) }
func (p *tcpProbe) age() time.Duration { return time.Since(p.began) }
func (p *tcpProbe) stop()              { p.cancel() }
