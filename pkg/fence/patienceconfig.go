package fence

import (
	"slices"
	"time"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

const (
	// DefaultPatience is how long fence_nova_patience asks hosts by default: a switch reboots in 90 s.
	DefaultPatience = 90 * time.Second
	// OffTimeout is the parameter with Pacemaker's limit for the device. The limit has to be longer
	// than the device's patience by OffMargin: the device reads the cluster before and after it asks.
	OffTimeout = "pcmk_off_timeout"
	OffMargin  = 30 * time.Second
)

// PatienceOf gives how long a fence_nova_patience device asks hosts.
func PatienceOf(device cibconfig.Primitive) time.Duration {
	if d, known := cibconfig.Duration(device.Parameters[agents.PatienceTime.Name]); known && d > 0 {
		return min(d, agents.PatienceTime.MaxDuration)
	}
	return DefaultPatience
}

// MayRunTwice names the resources and groups that would run twice if fence_nova_patience spared
// their host. may reports whether Pacemaker would let a resource, or a group, run on a node.
func MayRunTwice(c cibconfig.Config, may func(id, node string) bool) (ids []string) {
	var asked []string
	for _, r := range c.Remotes() {
		if !r.Guest && c.MaySpare(r.Name) {
			asked = append(asked, r.Name)
		}
	}
	for _, p := range c.Primitives {
		id := p.ID
		if p.Group != "" {
			id = p.Group
		}
		mayRun := func(node string) bool { return may(id, node) }
		if c.Single(p) && !slices.Contains(ids, id) && slices.ContainsFunc(asked, mayRun) {
			ids = append(ids, id)
		}
	}
	return ids
}
