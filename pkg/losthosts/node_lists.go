package losthosts

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/cluster"
)

// This file shares with the other supervisors what Pacemaker's status soon no longer shows.

// shareShutdowns publishes the nodes that have shut down cleanly. Such a host may be fenced at any moment, and any
// supervisor may claim its record.
func (m *Monitor) shareShutdowns(ctx context.Context) error {
	return m.publishNodes(ctx, cluster.ShutDownNodes, func(h host) bool { return h.shutDown })
}

// shareReached pools what the supervisors know about the connections since a cold start. One that has restarted would
// otherwise take a host that has failed meanwhile for a late one.
func (m *Monitor) shareReached(ctx context.Context) error {
	if !m.facts.followsClusterStart() {
		return nil
	}
	if hosts := m.facts.hosts(); slices.ContainsFunc(hosts, func(h host) bool { return !h.wasConnected }) {
		lists, err := m.Recovery.Published(ctx, cluster.ReachedNodes)
		if err != nil {
			return err
		}
		for _, reached := range lists {
			for _, h := range hosts {
				h.wasConnected = h.wasConnected || slices.Contains(reached, h.name)
			}
		}
	}
	return m.publishNodes(ctx, cluster.ReachedNodes, func(h host) bool { return h.wasConnected })
}

// publishNodes publishes the hosts that belong in a list, if they have changed.
func (m *Monitor) publishNodes(ctx context.Context, list cluster.NodeList, belongs func(host) bool) error {
	var nodes []string
	for _, h := range m.facts.hosts() {
		if belongs(h) {
			nodes = append(nodes, h.name)
		}
	}
	if last, published := m.nodeLists[list]; m.Recovery == nil || published && slices.Equal(nodes, last) {
		return nil
	}
	err := m.Recovery.Publish(ctx, list, nodes)
	if err == nil {
		m.nodeLists[list] = nodes
	}
	return err
}
