package instancemonitor

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"syscall"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Client asks instance monitors for their reports. It is safe for concurrent use.
type Client struct {
	// KeyFile has Pacemaker's key. It is read for each request, so a new key needs no restart.
	KeyFile string
}

// The errors of Ask, besides ErrOtherKey. Their texts name no address, so that hosts with one fault share one message.
var (
	// ErrRefused means that the machine is on, and its monitor does not run or a firewall rejects the connection.
	ErrRefused = errors.New("the connection is refused")
	// ErrSilent means that the machine is off or hangs, or that a firewall drops the connection.
	ErrSilent = errors.New("there is no response")
)

// Ask returns the report of the monitor at an address, which has the form host:port. It takes eight seconds at most,
// and two if the machine is off.
func (c *Client) Ask(ctx context.Context, address string) (Report, error) {
	config, err := LoadKey(c.KeyFile)
	if err != nil {
		return Report{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	report, err := exchange(ctx, address, config)
	var timeout net.Error
	switch {
	case err == nil:
		return report, nil
	case errors.Is(err, syscall.ECONNREFUSED):
		return Report{}, ErrRefused
	case ctx.Err() != nil, errors.Is(err, syscall.EHOSTUNREACH), errors.As(err, &timeout) && timeout.Timeout():
		return Report{}, ErrSilent
	}
	return Report{}, err
}

func exchange(ctx context.Context, address string, config *tls.Config) (Report, error) {
	plain, err := (&net.Dialer{Timeout: handshakeTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return Report{}, err
	}
	defer plain.Close()
	defer context.AfterFunc(ctx, func() { plain.Close() })()
	return readReport(tls.Client(plain, config))
}

// Address returns the host:port of a node's monitor. connection is the host:port at which the cluster reaches a remote
// node, and is empty for a full member. A full member is asked at its hypervisor's address, or else by its name.
func Address(node, connection string, hypervisor nova.Hypervisor) string {
	if machine, _, err := net.SplitHostPort(connection); err == nil {
		return net.JoinHostPort(machine, Port)
	}
	if hypervisor.HasOwnAddress() {
		return net.JoinHostPort(hypervisor.Address, Port)
	}
	return net.JoinHostPort(node, Port)
}
