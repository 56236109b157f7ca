package novasim

import (
	"cmp"
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// Monitors stands for the network and the hosts' monitors. A test may replace each function. As an
// instancemonitor.Monitors, it checks who has answered as the real client does, and takes each host for its own node.
type Monitors struct {
	OnReport func(ctx context.Context, node instancemonitor.Node) (instancemonitor.Report, error)
	OnDisks  func(ctx context.Context, host string, q instancemonitor.DiskQuestion) (instancemonitor.DiskAnswer, error)
	OnGuests func(ctx context.Context, r instancemonitor.GuestRequest) (map[string]instancemonitor.Guest, error)
	// OnSample is nil for monitors that take no PulseRequest, like those of 0.9.0.
	OnSample func(ctx context.Context, host string, r instancemonitor.PulseRequest) error
	// OnKeepalive is nil for monitors that take no keepalive connection, like those of 0.9.0.
	OnKeepalive func(ctx context.Context, node instancemonitor.Node) (instancemonitor.Keepalive, error)
}

// Monitors returns the cloud's monitors, which answer at once.
func (c *Cloud) Monitors() *Monitors {
	return &Monitors{
		OnReport: func(_ context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
			return c.Monitor(cmp.Or(node.Host, node.Name))
		},
		OnDisks: func(_ context.Context, host string, q instancemonitor.DiskQuestion) (instancemonitor.DiskAnswer, error) {
			return c.AskDisks(host, q)
		},
		OnGuests: func(_ context.Context, r instancemonitor.GuestRequest) (map[string]instancemonitor.Guest, error) {
			return c.AskGuests(r)
		},
	}
}

// Report implements instancemonitor.Monitors.
func (m *Monitors) Report(ctx context.Context, host string) (instancemonitor.Report, error) {
	return m.Connect(instancemonitor.Among(nil)).Report(ctx, host)
}

// Disks implements instancemonitor.Monitors.
func (m *Monitors) Disks(
	ctx context.Context, host string, q instancemonitor.DiskQuestion,
) (instancemonitor.DiskAnswer, error) {
	answer, err := m.OnDisks(ctx, host, q)
	if err != nil {
		return instancemonitor.DiskAnswer{}, err
	}
	return answer.Of(host)
}

// Guests implements instancemonitor.Monitors.
func (m *Monitors) Guests(
	ctx context.Context, host string, r instancemonitor.GuestRequest,
) (map[string]instancemonitor.Guest, error) {
	r.Host = host
	return m.OnGuests(ctx, r)
}

// Sample implements instancemonitor.Monitors.
func (m *Monitors) Sample(ctx context.Context, host string, r instancemonitor.PulseRequest) error {
	if m.OnSample == nil {
		return instancemonitor.ErrTooOld
	}
	return m.OnSample(ctx, host, r)
}

// Keepalive implements instancemonitor.Monitors.
func (m *Monitors) Keepalive(ctx context.Context, node instancemonitor.Node) (instancemonitor.Keepalive, error) {
	if m.OnKeepalive == nil {
		return nil, instancemonitor.ErrTooOld
	}
	return m.OnKeepalive(ctx, node)
}

// Connect returns the monitors for a caller that knows the hosts' nodes.
func (m *Monitors) Connect(locate instancemonitor.Locate) instancemonitor.Monitors {
	return locatingMonitors{m, locate}
}

type locatingMonitors struct {
	*Monitors
	locate instancemonitor.Locate
}

func (m locatingMonitors) Report(ctx context.Context, host string) (instancemonitor.Report, error) {
	node := m.locate.Node(ctx, host)
	report, err := m.OnReport(ctx, node)
	return report.Of(node.Host), err
}
