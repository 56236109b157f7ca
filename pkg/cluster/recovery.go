package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// reconnectAttribute is a node attribute whose only purpose is to change.
const reconnectAttribute = "nova-evac-reconnect"

// Recovery is what the supervisor on Node needs to recover hosts that the cluster does not fence.
type Recovery struct{ Node string }

// Reconnect starts a transition, in which the cluster connects to every remote node that has left cleanly. Pacemaker 3
// otherwise waits for the next change, or for cluster-recheck-interval. A cleanup does nothing, because there is no
// failure (both seen on Pacemaker 3.0.0).
func (r Recovery) Reconnect(ctx context.Context) error {
	_, _, err := run(ctx, 0, "attrd_updater", "--name", reconnectAttribute, "--node", r.Node,
		"--update", fmt.Sprint(time.Now().UnixMilli()), "--delay", "0")
	return err
}

// shutdownsAttribute lists the nodes that a supervisor has seen shut down cleanly. It is private, so that it starts
// no transition.
const shutdownsAttribute Attribute = "nova-evac-shut-down"

// PublishShutdowns tells the other supervisors which nodes have shut down cleanly.
func (r Recovery) PublishShutdowns(ctx context.Context, nodes []string) error {
	return shutdownsAttribute.Set(ctx, r.Node, strings.Join(nodes, ","))
}

// Shutdowns returns what each controller has last published with PublishShutdowns.
func (Recovery) Shutdowns(ctx context.Context) (map[string][]string, error) {
	values, err := shutdownsAttribute.Values(ctx)
	all := map[string][]string{}
	for controller, value := range values {
		all[controller] = strings.Split(value, ",")
	}
	return all, err
}
