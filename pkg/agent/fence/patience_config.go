package fence

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

const (
	// DefaultPatience is the default grace period of fence_nova_patience. A switch reboots in 90 s.
	DefaultPatience = 90 * time.Second
	// OffTimeoutParameter names the parameter that holds Pacemaker's timeout for the device's off action.
	OffTimeoutParameter = "pcmk_off_timeout"
	// OffMargin is how much that timeout must exceed the grace period, because the device reads the cluster before and
	// after probing.
	OffMargin = 30 * time.Second
)

// PatienceOf returns the grace period of a fence_nova_patience device.
func PatienceOf(device cib.Primitive) time.Duration {
	if d, err := ocf.PatienceParameter.Duration(device.Parameters[ocf.PatienceParameter.Name]); err == nil {
		return d
	}
	return DefaultPatience
}

// SplitBrainRisks returns the resources and groups that would run on two nodes if fence_nova_patience spared their
// host. allowed reports whether Pacemaker would let a resource or group run on a node.
func SplitBrainRisks(c cib.Config, allowed func(id, node string) bool) (ids []string) {
	var spared []string
	for _, r := range c.Remotes() {
		if !r.Guest && c.MaySpare(r.Name) {
			spared = append(spared, r.Name)
		}
	}
	for _, p := range c.Primitives {
		id := p.ID
		if p.Group != "" {
			id = p.Group
		}
		mayRun := func(node string) bool { return allowed(id, node) }
		if c.IsSingleton(p) && !slices.Contains(ids, id) && slices.ContainsFunc(spared, mayRun) {
			ids = append(ids, id)
		}
	}
	return ids
}

// OffLimit returns the time after which Pacemaker kills a device's action off.
func OffLimit(c cib.Config, device cib.Primitive) (limit time.Duration, known bool) {
	if limit, applies := c.DeviceTimeout(device.Parameters[OffTimeoutParameter]); applies {
		return limit, true
	}
	return cib.Duration(c.Property("stonith-timeout"))
}
