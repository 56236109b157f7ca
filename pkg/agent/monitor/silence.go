package monitor

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file notices that the host is cut off from the controllers.

// contact follows the clients on other machines. A silence lasts while no keepalive connection is open, if one has
// fallen silent and no client has arrived since. So supervisors that stop, or that open no such connection, cause none.
// It is safe for concurrent use.
type contact struct {
	// onSilence is Server.OnSilence.
	onSilence func(isSilent bool)

	mu                sync.Mutex
	open              int
	hasLost, isSilent bool
}

// arrive notes a client that has proven the key.
func (c *contact) arrive() { c.change(func() { c.hasLost = false }) }

// follow returns when a keepalive connection has ended.
func (c *contact) follow(ctx context.Context, keepalive protocol.Keepalive) {
	c.change(func() { c.open++ })
	err := keepalive.Wait(ctx)
	c.change(func() {
		c.open--
		c.hasLost = c.hasLost || errors.Is(err, protocol.ErrFellSilent)
	})
}

func (c *contact) change(apply func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	apply()
	if isSilent := c.hasLost && c.open == 0; isSilent != c.isSilent {
		c.isSilent = isSilent
		c.onSilence(isSilent)
	}
}

// isFromAnotherMachine is false for the supervisor of a full member, which reaches its own monitor without a network.
func isFromAnotherMachine(conn net.Conn) bool {
	local, _ := conn.LocalAddr().(*net.TCPAddr)
	remote, _ := conn.RemoteAddr().(*net.TCPAddr)
	return local != nil && remote != nil && !remote.IP.IsLoopback() && !remote.IP.Equal(local.IP)
}

// takeKeepalive is exchange for a keepalive connection, which moves to one of maxKeepalives places.
func (s *serving) takeKeepalive(ctx context.Context, conn *tls.Conn, leave func()) error {
	select {
	case s.keepalives <- struct{}{}:
		defer func() { <-s.keepalives }()
	default:
		return errTooManyKeepalives
	}
	leave()
	keepalive, err := protocol.NewKeepalive(conn)
	if err != nil {
		return err
	}
	if !isFromAnotherMachine(conn) {
		return keepalive.Wait(ctx)
	}
	s.contact.follow(ctx, keepalive)
	return nil
}
