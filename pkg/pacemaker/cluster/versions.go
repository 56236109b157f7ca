package cluster

import (
	"context"
	"time"
)

// Each supervisor publishes these attributes for its node while it runs.
const (
	// VersionAttribute holds the supervisor's version.
	VersionAttribute Attribute = "nova-evac-version"
	// ClockAttribute holds the clock skew between the supervisor's machine and Nova, which only that machine can
	// measure.
	ClockAttribute Attribute = "nova-evac-clock"
)

// GateVersionAttribute holds the version of a compute host's gate. The cluster forgets it when
// the node leaves, so the package nova-evac-compute has a timer that sets it again.
const GateVersionAttribute Attribute = "nova-evac-gate-version"

// AnnounceGate sets GateVersionAttribute on this node. An empty version deletes it.
func AnnounceGate(ctx context.Context, version string) error {
	return GateVersionAttribute.setHere(ctx, version)
}

// RestartWatchAttribute is set while a compute host would restart its nova-compute at a supervisor's request.
const RestartWatchAttribute Attribute = "nova-evac-restart-watch"

// AnnounceRestartWatch sets or deletes RestartWatchAttribute on this node.
func AnnounceRestartWatch(ctx context.Context, runs bool) error {
	if !runs {
		return RestartWatchAttribute.setHere(ctx, "")
	}
	return RestartWatchAttribute.setHere(ctx, "yes")
}

// Clocks returns the clock skew between each supervisor's machine and Nova, by node.
func Clocks(ctx context.Context) (map[string]time.Duration, error) {
	values, err := ClockAttribute.Values(ctx)
	if err != nil {
		return nil, err
	}
	clocks := map[string]time.Duration{}
	for node, value := range values {
		if d, err := time.ParseDuration(value); err == nil {
			clocks[node] = d
		}
	}
	return clocks, nil
}

// RenewalInterval is the least time after which an unchanged private attribute is set again. If corosync restarts under
// Pacemaker, the attributes are lost, and the supervisor may survive.
const RenewalInterval = time.Minute

// Keep keeps a node's attribute at the result of value, until ctx is done. It then clears the attribute, which says
// that a supervisor runs there.
//
// changes counts the changes in the cluster. The attribute is renewed after each, so that an idle supervisor starts no
// process.
func (a Attribute) Keep(ctx context.Context, node string, value func() string, changes func() uint64) {
	keep(ctx, value, changes, func(ctx context.Context, value string) error { return a.Set(ctx, node, value) })
}

func keep(ctx context.Context, value func() string, changes func() uint64, set func(context.Context, string) error) {
	tick := time.NewTicker(RenewalInterval)
	defer tick.Stop()
	for published, seen := "", uint64(0); ; {
		current, count := value(), changes()
		due := current != published || current != "" && count != seen
		if due && set(ctx, current) == nil { // on error, retry at the next tick
			published, seen = current, count
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
			defer cancel()
			_ = set(cleanup, "")
			return
		}
	}
}
