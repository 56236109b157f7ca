package parking

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// This file publishes what a Keeper sees, and Pacemaker's status soon no longer shows. cluster.Witness reads it.

// publishedList is a list of nodes, and when the Keeper last published it; zero if it never has.
type publishedList struct {
	nodes []string
	at    time.Time
}

// publishLists publishes the lists that have changed. After a read of the cluster it also renews the others: a restart of
// corosync loses them.
func (k *Keeper) publishLists(ctx context.Context) error {
	var unparked []string
	for _, n := range k.nodes {
		if n.leftUnparked {
			unparked = append(unparked, n.name)
		}
	}
	k.unparked.Store(&unparked)
	return errors.Join(k.publish(ctx, cluster.ShutDownNodes, unparked), k.publishReached(ctx))
}

// publishReached adds the nodes that are or have been in the cluster to those that any supervisor has listed. The list
// has the controllers too, so that it is never empty.
func (k *Keeper) publishReached(ctx context.Context) error {
	reached := slices.Clone(k.published[cluster.ReachedNodes].nodes)
	for name, state := range k.view.Nodes {
		if state.Live() && !state.Remote {
			reached = append(reached, name)
		}
	}
	for _, n := range k.nodes {
		if n.connection.WasEstablished() {
			reached = append(reached, n.name)
		}
	}
	if !k.isDue(cluster.ReachedNodes, sorted(reached)) {
		return nil
	}
	lists, err := k.Lists.Published(ctx, cluster.ReachedNodes)
	if err != nil {
		return err
	}
	for _, list := range lists {
		reached = append(reached, list...)
	}
	return k.publish(ctx, cluster.ReachedNodes, sorted(reached))
}

func sorted(nodes []string) []string { return slices.Compact(slices.Sorted(slices.Values(nodes))) }

func (k *Keeper) isDue(list cluster.NodeList, nodes []string) bool {
	last := k.published[list]
	needsRenewal := len(nodes) > 0 && k.readAt.Sub(last.at) >= cluster.RenewalInterval
	return last.at.IsZero() || !slices.Equal(nodes, last.nodes) || needsRenewal
}

func (k *Keeper) publish(ctx context.Context, list cluster.NodeList, nodes []string) error {
	if !k.isDue(list, nodes) {
		return nil
	}
	err := k.Lists.Publish(ctx, list, nodes)
	if err == nil {
		k.published[list] = publishedList{nodes, k.Now()}
	}
	return err
}

// Unparked returns the remote nodes that have left cleanly, and are not parked. It does not block.
func (k *Keeper) Unparked() []string { return *k.unparked.Load() }
