package instancemonitor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// Monitors asks the instance monitor of any host, by the host's name in Nova. An error means that nothing is known, and
// its text can follow that name. HostClient implements it.
type Monitors interface {
	// Report returns the host's domains, and its marks as in Report.Of.
	Report(ctx context.Context, host string) (Report, error)
	// Disks returns the answer of the host's own nova-compute, within AskTimeout and QuestionTimeout.
	Disks(ctx context.Context, host string, q DiskQuestion) (DiskAnswer, error)
	// Guests returns the requested instances that have a domain on the host, within AskTimeout. It sets the request's
	// Host. After an error it is unknown whether a removal has begun.
	Guests(ctx context.Context, host string, r GuestRequest) (map[string]Guest, error)
	// Sample has the host's monitor sample some guests, within AskTimeout. Later reports have their Pulses.
	Sample(ctx context.Context, host string, r PulseRequest) error
	// Keepalive opens a keepalive connection to the machine of a node. The caller must call Wait.
	Keepalive(ctx context.Context, node Node) (Keepalive, error)
}

// Node is a compute host as the cluster has it.
type Node struct {
	Name string
	// Connection is the host:port at which the cluster reaches a remote node. It is empty for a full member.
	Connection string
	// Host is its name in Nova. It is empty if Nova has not listed the node.
	Host string
}

// Key returns the name by which Monitors asks the node: Host, or else a name that no host can have. Such a node may
// have a guest too.
func (n Node) Key() string {
	if n.Host == "" {
		return "node " + n.Name
	}
	return n.Host
}

// Locate returns the node with a Key, or zero if the cluster is not known to have it.
type Locate func(ctx context.Context, host string) Node

// Among returns the Locate that finds these nodes.
func Among(nodes []Node) Locate {
	byKey := make(map[string]Node, len(nodes))
	for _, n := range nodes {
		byKey[n.Key()] = n
	}
	return func(_ context.Context, host string) Node { return byKey[host] }
}

// Node returns the node of a host. A host that is not found is taken for a full member of the same name.
func (locate Locate) Node(ctx context.Context, host string) Node {
	if n := locate(ctx, host); n.Name != "" {
		return n
	}
	return Node{Name: host, Host: host}
}

// Hypervisors has Nova's addresses of the hosts. *nova.Client implements it, with a cache.
type Hypervisors interface {
	Hypervisor(ctx context.Context, host string) (nova.Hypervisor, error)
}

// HostClient implements Monitors. It finds the address of a host's monitor, and checks who has answered there. It keeps
// a name's addresses while the name servers fail. It is safe for concurrent use.
type HostClient struct {
	client      *Client
	locate      Locate
	hypervisors Hypervisors
	resolve     func(ctx context.Context, address string) ([]string, error)
}

// NewHostClient returns a HostClient. keyFile is as in Client.
func NewHostClient(keyFile string, locate Locate, hypervisors Hypervisors) *HostClient {
	return &HostClient{client: &Client{KeyFile: keyFile}, locate: locate, hypervisors: hypervisors,
		resolve: cluster.NewResolver(time.Now).Resolve}
}

// Report implements Monitors.
func (c *HostClient) Report(ctx context.Context, host string) (Report, error) {
	node := c.locate.Node(ctx, host)
	report, err := askNode(ctx, c, node, func(address string) (Report, error) { return c.client.Ask(ctx, address) })
	return report.Of(node.Host), err
}

// Disks implements Monitors.
func (c *HostClient) Disks(ctx context.Context, host string, q DiskQuestion) (DiskAnswer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, AskTimeout+QuestionTimeout, ErrSilent)
	defer cancel()
	answer, err := askNode(ctx, c, c.locate.Node(ctx, host), func(address string) (DiskAnswer, error) {
		return c.client.AskDisks(ctx, address, q)
	})
	if err != nil {
		return DiskAnswer{}, err
	}
	return answer.Of(host)
}

// Guests implements Monitors. It may repeat a request at another address, which is harmless: a monitor starts a removal
// only once, and only for its own host.
func (c *HostClient) Guests(ctx context.Context, host string, r GuestRequest) (map[string]Guest, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, AskTimeout, ErrSilent)
	defer cancel()
	r.Host = host
	return askNode(ctx, c, c.locate.Node(ctx, host), func(address string) (map[string]Guest, error) {
		return c.client.AskGuests(ctx, address, r)
	})
}

// Sample implements Monitors.
func (c *HostClient) Sample(ctx context.Context, host string, r PulseRequest) error {
	ctx, cancel := context.WithTimeoutCause(ctx, AskTimeout, ErrSilent)
	defer cancel()
	_, err := askNode(ctx, c, c.locate.Node(ctx, host), func(address string) (struct{}, error) {
		return struct{}{}, c.client.AskPulses(ctx, address, r)
	})
	return err
}

// Keepalive implements Monitors.
func (c *HostClient) Keepalive(ctx context.Context, node Node) (Keepalive, error) {
	return askNode(ctx, c, node, func(address string) (Keepalive, error) { return c.client.OpenKeepalive(ctx, address) })
}

// askNode calls ask with the addresses of a node's monitor, until one call succeeds. The error is that of an address
// that has answered, if one has: the monitor may listen at only one.
func askNode[Answer any](
	ctx context.Context, c *HostClient, node Node, ask func(address string) (Answer, error),
) (Answer, error) {
	var none Answer
	machine, err := c.machineOf(ctx, node)
	if err != nil {
		return none, fmt.Errorf("find its address: %w", err)
	}
	addresses, err := c.resolve(ctx, net.JoinHostPort(machine, Port))
	for _, address := range addresses {
		answer, failure := ask(address)
		if failure == nil {
			return answer, nil
		}
		if err == nil || errors.Is(err, ErrRefused) || errors.Is(err, ErrSilent) {
			err = failure
		}
	}
	return none, err
}

// machineOf returns the name or the IP address at which a node is asked. That of a remote node is its connection's. A
// full member is asked at its hypervisor's address, or else by its name.
func (c *HostClient) machineOf(ctx context.Context, node Node) (string, error) {
	if machine, _, err := net.SplitHostPort(node.Connection); err == nil {
		return machine, nil
	}
	if node.Host == "" {
		return node.Name, nil
	}
	hypervisor, err := c.hypervisors.Hypervisor(ctx, node.Host)
	if hypervisor.HasOwnAddress() {
		return hypervisor.Address, err
	}
	return node.Name, err
}

// Of returns the report as that of a host, by its name in Nova. The marks of another host are replaced by an error. The
// domains stay, because a monitor that does not know its nova-compute still has to show a second guest. Another host's
// machine is dropped.
func (r Report) Of(host string) Report {
	if r.Marks != nil && r.Marks.Host != "" && r.Marks.Host != host {
		r.Marks = &Marks{Error: CheckHost(host, r.Marks.Host).Error()}
		if host != "" {
			r.Machine = Machine{}
		}
	}
	return r
}

// Of returns the answer if it is that of a host, by its name in Nova, and otherwise an error.
func (a DiskAnswer) Of(host string) (DiskAnswer, error) {
	if err := CheckHost(host, a.Host); err != nil {
		return DiskAnswer{}, err
	}
	return a, nil
}
