package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/pacemaker"
)

// ProbeResult is what a machine's answer on the network tells of its power.
type ProbeResult int

const (
	// NotProbed: there is no address to ask. The node is a guest node, or no remote node.
	NotProbed ProbeResult = iota
	// Unreachable: nothing answers. The machine is off, or cannot be reached.
	Unreachable
	// Reachable: the machine's kernel answers. The machine is on, and may still be booting.
	Reachable
	// Connectable: the machine's pacemaker_remote takes connections.
	Connectable
)

// On reports whether the machine is on for certain.
func (a ProbeResult) On() bool { return a > Unreachable }

// GateState is what the cluster knows of the gate on a node.
type GateState int

const (
	// NoGate: no gate says that it holds nova-compute back.
	NoGate GateState = iota
	// GateHeard: a gate has said so once. That may be the leftover of a gate that is gone.
	GateHeard
	// GateHolds: a gate lives, and says so again and again.
	GateHolds
)

const (
	// answerTime bounds the wait for a machine's answer, which takes a millisecond in the same
	// network. An evacuation waits for it: no instance is sent before the host was asked once.
	answerTime = 300 * time.Millisecond
	// remotePort is where pacemaker_remote listens unless told otherwise
	// (Pacemaker, DEFAULT_REMOTE_PORT).
	remotePort = "3121"
	// addressLife is how long the addresses of remote nodes are kept before the cluster is asked again.
	addressLife = time.Minute
	// leaseLook is how long one look at the gates' leases serves all callers.
	leaseLook = time.Second
	// leaseLife is how long a gate is believed after it has changed its
	// lease. The gate's agent does that at each monitor, every ten seconds.
	leaseLife = 30 * time.Second
)

// leaseAttribute is the node attribute by which a gate attests that it holds nova-compute back. It
// is private, so that its changes start no transition. Its value changes as long as the gate lives.
const leaseAttribute Attribute = "nova-evac-gate-holds"

// Power has the cluster power compute hosts on and off, and tells whether
// they are on. Make one with NewPower; it is safe for concurrent use.
type Power struct {
	dial     func(ctx context.Context, address string) error
	now      func() time.Time
	resolver *Resolver

	mu          sync.Mutex
	addresses   map[string]string // of the remote nodes, by name
	addressesAt time.Time
	leases      map[string]lease
	leasesAt    time.Time
}

// lease is what a gate last said, and since when. renewed is
// true if the gate said something else before: then it lives.
type lease struct {
	value   string
	since   time.Time
	renewed bool
}

// NewPower makes a Power for the cluster that this machine belongs to.
func NewPower(now func() time.Time) *Power {
	return &Power{dial: dial, now: now, leases: map[string]lease{}, resolver: NewResolver(now)}
}

func dial(ctx context.Context, address string) error {
	conn, err := (&net.Dialer{Timeout: answerTime}).DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close()
	}
	return err
}

// On has a node powered on by the devices of its fencing level. A node that is on stays on.
func (p *Power) On(ctx context.Context, node string) error {
	_, _, err := pacemaker.Run(ctx, fenceTime, "stonith_admin", "--unfence", node)
	return err
}

// Off has a node fenced, and returns when the node is off and its hook was called. The node stays off, whatever the
// cluster's stonith-action is: Pacemaker does not change an action that is asked for by name (seen on Pacemaker 2.1.5).
func (p *Power) Off(ctx context.Context, node string) error {
	_, _, err := pacemaker.Run(ctx, fenceTime, "stonith_admin", "--fence", node)
	return err
}

// Probe asks a remote node's machine whether it is on. With ErrUnresolved the answer is Unasked.
func (p *Power) Probe(ctx context.Context, node string) (ProbeResult, error) {
	address, err := p.address(ctx, node)
	if err != nil || address == "" {
		return NotProbed, err
	}
	return p.probe(ctx, address)
}

// answerOf returns what the result of a dial says about a machine.
func answerOf(err error) ProbeResult {
	switch {
	case err == nil:
		return Connectable
	case errors.Is(err, syscall.ECONNREFUSED):
		return Reachable
	}
	return Unreachable
}

// sshPort accepts or refuses connections on a machine that runs.
const sshPort = "22"

// Probe asks the machine at an IP address whether it is on. It does
// not ask a loopback address: every machine would find itself there.
func Probe(ctx context.Context, address string) ProbeResult {
	ip, err := netip.ParseAddr(address)
	if err != nil || ip.IsLoopback() || ip.IsUnspecified() {
		return NotProbed
	}
	return min(Reachable, answerOf(dial(ctx, net.JoinHostPort(address, sshPort))))
}

// address gives the address of a remote node's pacemaker_remote.
// It is empty if the cluster has no remote node of that name.
func (p *Power) address(ctx context.Context, node string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.addresses == nil || p.now().Sub(p.addressesAt) > addressLife {
		out, code, err := run(ctx, 0, "cibadmin", "--query", "--xpath",
			"//primitive[@class='ocf' and @provider='pacemaker' and @type='remote']")
		if err != nil && code != pacemaker.ExitNoSuch {
			return "", err
		}
		if p.addresses, err = parseRemotes(out); err != nil {
			return "", err
		}
		p.addressesAt = p.now()
	}
	return p.addresses[node], nil
}

// parseRemotes reads the addresses of remote nodes from their connection resources, which
// have the nodes' names.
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

// elements gives the elements with a name in cibadmin's output, which may be empty.
func elements(out []byte, name string) ([]*cibconfig.Element, error) {
	root, err := readXML("cibadmin", out)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return named(root, name), nil
}

// apartPrefix begins the id of a constraint that keeps the cluster from connecting to a node.
const apartPrefix = "nova-evac-off-"

// BanRemote keeps the cluster from connecting to a remote node that is off, by a location constraint
// on the node's connection resource. While the cluster tries to connect, it shows the node as online,
// and its transition waits. When the start times out, the cluster fences the node again (seen on
// Pacemaker 2.1.5). A node without a connection resource is left alone. A second call changes nothing.
func (p *Power) BanRemote(ctx context.Context, node string) error {
	address, err := p.address(ctx, node)
	if err != nil || address == "" {
		return err
	}
	id := apartPrefix + node
	_, code, err := run(ctx, 0, "cibadmin", "--create", "--scope", "constraints", "--xml-text",
		fmt.Sprintf(`<rsc_location id="%s" rsc="%s"><rule id="%[1]s-rule" score="-INFINITY"><expression id="%[1]s-everywhere" attribute="#uname" operation="defined"/></rule></rsc_location>`, id, node))
	if err != nil && code != pacemaker.ExitExists {
		return fmt.Errorf("keep the cluster from connecting to %s: %w", node, err)
	}
	return nil
}

// UnbanRemote lets the cluster connect to a remote node again. It leaves
// alone what an operator has configured for the connection resource.
func (p *Power) UnbanRemote(ctx context.Context, node string) error {
	_, code, err := run(ctx, 0, "cibadmin", "--delete", "--xml-text",
		fmt.Sprintf(`<rsc_location id="%s%s"/>`, apartPrefix, node))
	if err != nil && code != pacemaker.ExitNoSuch {
		return fmt.Errorf("let the cluster connect to %s: %w", node, err)
	}
	return nil
}

// BannedNode gives the node that a constraint of BanRemote is for,
// by the constraint's id. ours is false for any other constraint.
func BannedNode(constraint string) (node string, ours bool) {
	return strings.CutPrefix(constraint, apartPrefix)
}

// BannedRemotes names the nodes that BanRemote keeps apart.
func (p *Power) BannedRemotes(ctx context.Context) ([]string, error) {
	out, code, err := run(ctx, 0, "cibadmin", "--query", "--xpath",
		"//rsc_location[starts-with(@id,'"+apartPrefix+"')]")
	if code == pacemaker.ExitNoSuch {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return parseApart(out)
}

func parseApart(out []byte) (nodes []string, err error) {
	constraints, err := elements(out, "rsc_location")
	for _, c := range constraints {
		nodes = append(nodes, strings.TrimPrefix(c.Attr("id"), apartPrefix))
	}
	return nodes, err
}

// Gate says what is known of the gate on a node. A gate holds if
// its lease has changed, until half a minute after the last change.
func (p *Power) Gate(ctx context.Context, node string) (GateState, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now()
	if now.Sub(p.leasesAt) >= leaseLook {
		values, err := leaseAttribute.Values(ctx)
		if err != nil {
			return NoGate, err
		}
		p.leasesAt = now
		p.hear(values, now)
	}
	l, known := p.leases[node]
	switch {
	case !known || now.Sub(l.since) >= leaseLife:
		return NoGate, nil
	case !l.renewed:
		return GateHeard, nil
	}
	return GateHolds, nil
}

// hear remembers the leases of all gates, by node, as they are now.
func (p *Power) hear(values map[string]string, now time.Time) {
	heard := map[string]lease{}
	for node, value := range values {
		l, known := p.leases[node]
		if !known || l.value != value {
			l = lease{value, now, known}
		}
		heard[node] = l
	}
	p.leases = heard
}

// parseAttributes reads what attrd_updater --query prints: name="…" host="…" value="…",
// a line for each node (tools/attrd_updater.c).
func parseAttributes(out []byte) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(string(out)) {
		_, rest, _ := strings.Cut(line, `host="`)
		host, rest, found := strings.Cut(rest, `" value="`)
		value, _, ended := strings.Cut(rest, `"`)
		if found && ended && value != "" {
			values[host] = value
		}
	}
	return values
}

// AttestGate renews the lease of the gate on this node. If holds is false, it deletes the lease.
func AttestGate(ctx context.Context, holds bool, now time.Time) error {
	args := []string{"--name", string(leaseAttribute), "--delete"}
	if holds {
		args = append(args[:2], "--update", fmt.Sprint(now.UnixMilli()), "--private", "--delay", "0")
	}
	_, _, err := run(ctx, 0, "attrd_updater", args...)
	return err
}

// MinProbes is how many probes in a row must fail before a machine counts as off: a single packet may be lost.
const MinProbes = 3
