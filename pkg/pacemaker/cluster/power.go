package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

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

// NewPower returns a Power for the local node's cluster.
func NewPower(now func() time.Time) *Power {
	return &Power{dial: dial, now: now, leases: map[string]lease{}, resolver: NewResolver(now)}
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
