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

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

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

// GateState is the state of a node's gate, the resource that keeps nova-compute from starting on a fenced host.
type GateState int

const (
	// NoGate: the node has no gate lease, or its lease has expired.
	NoGate GateState = iota
	// GateHeard: a lease exists but has not been seen to change. It may belong to a gate that no longer runs.
	GateHeard
	// GateHolds: a gate is running and renewing its lease.
	GateHolds
)

// Holds reports whether a gate is blocking nova-compute.
func (g GateState) Holds() bool { return g == GateHolds }

const (
	// probeTimeout limits a probe; a response takes a millisecond within one network. It delays evacuations, as none
	// is requested before the host has been probed once.
	probeTimeout = 300 * time.Millisecond
	// remotePort is pacemaker_remote's default port (DEFAULT_REMOTE_PORT in Pacemaker).
	remotePort = "3121"
	// addressTTL is how long the addresses of remote nodes are cached.
	addressTTL = time.Minute
	// leasePollInterval is how long one query of the gates' leases is cached for all callers.
	leasePollInterval = time.Second
	// leaseTTL is how long a gate's lease is valid after a renewal. The gate's agent renews it at each monitor,
	// every ten seconds.
	leaseTTL = 30 * time.Second
)

// leaseAttribute is the node attribute by which a gate attests that it is blocking nova-compute. Its value keeps
// changing while the gate runs. It is private, so the changes start no transition.
const leaseAttribute Attribute = "nova-evac-gate-holds"

// awaitsRelease ends the lease of a gate. Without it, 0.8.0 would not trust the gate to wait for its release.
const awaitsRelease = "r"

// Power powers compute hosts on and off through the cluster's fence devices, and probes whether they are on. Use
// NewPower to create one. It is safe for concurrent use.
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

// lease is the last observed value of a gate's leaseAttribute, and when it was first seen. renewed is true if it
// replaced a different value, which proves that the gate is running.
type lease struct {
	value   string
	since   time.Time
	renewed bool
}

// NewPower returns a Power for the local node's cluster.
func NewPower(now func() time.Time) *Power {
	return &Power{dial: dial, now: now, leases: map[string]lease{}, resolver: NewResolver(now)}
}

func dial(ctx context.Context, address string) error {
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close()
	}
	return err
}

// ErrNoDeviceSucceeded means that Pacemaker has failed to power a node on. Its own words for a dead BMC are "No data
// available".
var ErrNoDeviceSucceeded = errors.New("no fence device has succeeded; the BMC may be down, or refuse the login")

// On powers a node on through the devices of its fencing level. It has no effect on a node that is already on. It
// refuses a node that fails CheckUnshared.
func (p *Power) On(ctx context.Context, node string) error {
	if err := p.CheckUnshared(ctx, node); err != nil {
		return err
	}
	_, code, err := tools.Run(ctx, fenceTimeout, "stonith_admin", "--unfence", node)
	if code > 0 && !tools.Away(err) {
		return fmt.Errorf("%w (%w)", ErrNoDeviceSucceeded, err)
	}
	return err
}

// Off fences a node, and returns once the node is off and its hook has run. The node stays off regardless of
// stonith-action: Pacemaker does not override an explicitly requested action (seen on Pacemaker 2.1.5). It refuses a
// node that fails CheckUnshared.
func (p *Power) Off(ctx context.Context, node string) error {
	if err := p.CheckUnshared(ctx, node); err != nil {
		return err
	}
	// Without the attribute, the fencing only takes longer.
	_ = requestAttribute.Set(ctx, KeyOf(node), fmt.Sprint(p.now().Unix()))
	_, _, err := tools.Run(ctx, fenceTimeout, "stonith_admin", "--fence", node)
	_ = requestAttribute.Set(context.WithoutCancel(ctx), KeyOf(node), "")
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

// elements returns the elements called name in cibadmin's output, which may be empty.
func elements(out []byte, name string) ([]*cib.Element, error) {
	root, err := readXML("cibadmin", out)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return named(root, name), nil
}

// banPrefix is the ID prefix of the location constraints that BanRemote creates.
const banPrefix = "nova-evac-off-"

// BanRemote stops the cluster from connecting to a powered-off remote node, with a location constraint on the node's
// connection resource. It is idempotent, and does nothing for a node without such a resource.
//
// While the cluster tries to connect, it shows the node as online and its transition blocks; when the start times
// out, it fences the node again (seen on Pacemaker 2.1.5).
func (p *Power) BanRemote(ctx context.Context, node string) error {
	address, err := p.address(ctx, node)
	if err != nil || address == "" {
		return err
	}
	_, code, err := run(ctx, 0, "cibadmin", "--create", "--scope", "constraints", "--xml-text", BanConstraint(node))
	if err != nil && code != tools.ExitExists {
		return fmt.Errorf("keep the cluster from connecting to %s: %w", node, err)
	}
	return nil
}

// BanConstraint returns the XML of the constraint that BanRemote creates.
func BanConstraint(node string) string {
	return fmt.Sprintf(`<rsc_location id="%s" rsc="%s"><rule id="%[1]s-rule" score="-INFINITY">`+
		`<expression id="%[1]s-everywhere" attribute="#uname" operation="defined"/></rule></rsc_location>`,
		banPrefix+node, node)
}

// UnbanRemote removes the constraint of BanRemote, if there is one. An operator's own settings for the connection
// resource are not affected.
func (p *Power) UnbanRemote(ctx context.Context, node string) error {
	_, code, err := run(ctx, 0, "cibadmin", "--delete", "--xml-text",
		fmt.Sprintf(`<rsc_location id="%s%s"/>`, banPrefix, node))
	if err != nil && code != tools.ExitNoSuch {
		return fmt.Errorf("let the cluster connect to %s: %w", node, err)
	}
	return nil
}

// BannedNode returns the node banned by the constraint with the given ID. ours is false unless BanRemote created the
// constraint.
func BannedNode(constraint string) (node string, ours bool) {
	return strings.CutPrefix(constraint, banPrefix)
}

// BannedRemotes returns the nodes that are currently banned by BanRemote.
func (p *Power) BannedRemotes(ctx context.Context) ([]string, error) {
	out, code, err := run(ctx, 0, "cibadmin", "--query", "--xpath",
		"//rsc_location[starts-with(@id,'"+banPrefix+"')]")
	if code == tools.ExitNoSuch {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return parseBanned(out)
}

func parseBanned(out []byte) (nodes []string, err error) {
	constraints, err := elements(out, "rsc_location")
	for _, c := range constraints {
		nodes = append(nodes, strings.TrimPrefix(c.Attr("id"), banPrefix))
	}
	return nodes, err
}

// Gate returns the state of a node's gate. It is GateHolds once the lease has been seen to change, until leaseTTL
// after the last change.
func (p *Power) Gate(ctx context.Context, node string) (GateState, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now()
	if now.Sub(p.leasesAt) >= leasePollInterval {
		values, err := leaseAttribute.Values(ctx)
		if err != nil {
			return NoGate, err
		}
		p.leasesAt = now
		p.updateLeases(values, now)
	}
	l, known := p.leases[node]
	switch {
	case !known || now.Sub(l.since) >= leaseTTL:
		return NoGate, nil
	case !l.renewed:
		return GateHeard, nil
	}
	return GateHolds, nil
}

// updateLeases replaces the known leases with the current attribute values, by node.
func (p *Power) updateLeases(values map[string]string, now time.Time) {
	leases := map[string]lease{}
	for node, value := range values {
		l, known := p.leases[node]
		if !known || l.value != value {
			l = lease{value, now, known}
		}
		leases[node] = l
	}
	p.leases = leases
}

// parseAttributes parses the output of attrd_updater --query, which has one line per node: name="…" host="…"
// value="…" (tools/attrd_updater.c).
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
	if !holds {
		return leaseAttribute.setHere(ctx, "")
	}
	return leaseAttribute.setHere(ctx, fmt.Sprint(now.UnixMilli(), awaitsRelease))
}

// MinProbes is how many probes in a row must fail before a machine counts as off: a single packet may be lost.
const MinProbes = 3
