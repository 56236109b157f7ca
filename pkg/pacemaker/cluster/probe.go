package cluster

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// This file probes whether a machine is on.

// ProbeResult is what a TCP probe shows about a machine's power state. Higher values are stronger evidence that it
// is on.
type ProbeResult int

const (
	// NotProbed: there is no address to probe, for example because the node is a guest node or not a remote node.
	NotProbed ProbeResult = iota
	// Unreachable: there was no response. The machine is off, or cut off from the network.
	Unreachable
	// Reachable: the machine's kernel responded. It is powered on, but may still be booting.
	Reachable
	// Connectable: pacemaker_remote on the machine accepts connections.
	Connectable
)

// On reports whether the probe proves that the machine is powered on.
func (a ProbeResult) On() bool { return a > Unreachable }

// MinProbes is how many probes in a row must fail before a machine counts as off: a single packet may be lost.
const MinProbes = 3

const (
	// probeTimeout limits a probe; a response takes a millisecond within one network. It delays evacuations, as none
	// is requested before the host has been probed once.
	probeTimeout = 300 * time.Millisecond
	// remotePort is pacemaker_remote's default port (DEFAULT_REMOTE_PORT in Pacemaker).
	remotePort = "3121"
	// addressTTL is how long the addresses of remote nodes are cached.
	addressTTL = time.Minute
)

func dial(ctx context.Context, address string) error {
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close()
	}
	return err
}

// Probe checks whether a remote node is powered on, by connecting to its pacemaker_remote port. It returns NotProbed
// for any other node, and with any error, such as ErrUnresolved.
func (p *Power) Probe(ctx context.Context, node string) (ProbeResult, error) {
	address, err := p.address(ctx, node)
	if err != nil || address == "" {
		return NotProbed, err
	}
	return p.probe(ctx, address)
}

// probeResultOf classifies the result of a dial.
func probeResultOf(err error) ProbeResult {
	switch {
	case err == nil:
		return Connectable
	case errors.Is(err, syscall.ECONNREFUSED):
		return Reachable
	}
	return Unreachable
}

// sshPort is probed because a running machine either accepts or refuses connections on it.
const sshPort = "22"

// Probe checks whether the machine at an IP address is powered on; the result is at most Reachable. It returns
// NotProbed for an invalid, unspecified or loopback address, where a machine would only find itself.
func Probe(ctx context.Context, address string) ProbeResult {
	ip, err := netip.ParseAddr(address)
	if err != nil || ip.IsLoopback() || ip.IsUnspecified() {
		return NotProbed
	}
	return min(Reachable, probeResultOf(dial(ctx, net.JoinHostPort(address, sshPort))))
}

// address returns the host:port of a remote node's pacemaker_remote, or "" if there is no such remote node.
func (p *Power) address(ctx context.Context, node string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.addresses == nil || p.now().Sub(p.addressesAt) > addressTTL {
		out, code, err := run(ctx, 0, "cibadmin", "--query", "--xpath",
			"//primitive[@class='ocf' and @provider='pacemaker' and @type='remote']")
		if err != nil && code != tools.ExitNoSuch {
			return "", err
		}
		if p.addresses, err = parseRemotes(out); err != nil {
			return "", err
		}
		p.addressesAt = p.now()
	}
	return p.addresses[node], nil
}

// parseRemotes returns the addresses of remote nodes from their connection resources, whose IDs are the node names.
func parseRemotes(out []byte) (map[string]string, error) {
	connections, err := elements(out, "primitive")
	addresses := map[string]string{}
	for _, c := range connections {
		parameters := map[string]string{}
		for _, pair := range c.Find("instance_attributes", "nvpair") {
			if value := pair.Attr("value"); value != "" {
				parameters[pair.Attr("name")] = value
			}
		}
		addresses[c.Attr("id")] = RemoteAddress(c.Attr("id"), parameters)
	}
	return addresses, err
}

// RemoteAddress returns the host:port of a remote node's pacemaker_remote, given the id and the parameters of the node's
// connection resource.
func RemoteAddress(id string, parameters map[string]string) string {
	return net.JoinHostPort(cmp.Or(parameters["server"], parameters["addr"], id), cmp.Or(parameters["port"], remotePort))
}
