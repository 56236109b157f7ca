package losthosts

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file shares with the other supervisors what Pacemaker's status soon no longer shows.

// sharingTime is how long after the cluster's start another supervisor may still begin that follows that start. Its
// clock may be behind this one.
const sharingTime = coldStartTime + record.MaxClockSkew

// publishedList is a list of nodes, and when this supervisor last published it.
type publishedList struct {
	nodes []string
	at    time.Time
}

// shareShutdowns publishes the nodes that have shut down cleanly. Such a host may be fenced at any moment, and any
// supervisor may claim its record.
func (m *Monitor) shareShutdowns(ctx context.Context) error {
	return m.publishNodes(ctx, cluster.ShutDownNodes, func(h host) bool { return h.shutDown })
}

// shareReached pools what the supervisors know about the connections since a cold start. One that has restarted would
// otherwise take a host that has failed meanwhile for a late one.
func (m *Monitor) shareReached(ctx context.Context) error {
	if !m.facts.followsClusterStart() || m.facts.Now.Sub(m.facts.Coverage.Started) > sharingTime {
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

// publishNodes publishes the hosts that belong in a list, if they have changed or the cluster may have lost them.
func (m *Monitor) publishNodes(ctx context.Context, list cluster.NodeList, belongs func(host) bool) error {
	var nodes []string
	for _, h := range m.facts.hosts() {
		if belongs(h) {
			nodes = append(nodes, h.name)
		}
	}
	last, published := m.nodeLists[list]
	renewalDue := len(nodes) > 0 && m.facts.Now.Sub(last.at) >= cluster.RenewalInterval
	if m.Recovery == nil || published && slices.Equal(nodes, last.nodes) && !renewalDue {
		return nil
	}
	err := m.Recovery.Publish(ctx, list, nodes)
	if err == nil {
		m.nodeLists[list] = publishedList{nodes, m.facts.Now}
	}
	return err
}
