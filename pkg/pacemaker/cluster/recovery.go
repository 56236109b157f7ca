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

// NodeList names a list of nodes that each supervisor keeps for the others. It is a private attribute, so it starts no
// transition. It outlasts the supervisor, and ends when its controller leaves the cluster.
type NodeList Attribute

const (
	// ShutDownNodes are the remote nodes that have left cleanly, and could not be parked.
	ShutDownNodes NodeList = "nova-evac-shut-down"
	// ReachedNodes are those that the cluster has reached since its start.
	ReachedNodes NodeList = "nova-evac-reached"
	// HeardMonitors has one host whose instance monitor has answered the supervisor, for as long as any monitor does.
	HeardMonitors NodeList = "nova-evac-heard-monitor"
)

// Lists holds each controller's lists. Recovery implements it.
type Lists interface {
	Publish(ctx context.Context, list NodeList, nodes []string) error
	Published(ctx context.Context, list NodeList) (map[string][]string, error)
}

// Publish replaces this controller's list.
func (r Recovery) Publish(ctx context.Context, list NodeList, nodes []string) error {
	return Attribute(list).Set(ctx, r.Node, strings.Join(nodes, ","))
}

// Published returns the list of each controller, unless it is empty.
func (Recovery) Published(ctx context.Context, list NodeList) (map[string][]string, error) {
	values, err := Attribute(list).Values(ctx)
	all := map[string][]string{}
	for controller, value := range values {
		all[controller] = strings.Split(value, ",")
	}
	return all, err
}
