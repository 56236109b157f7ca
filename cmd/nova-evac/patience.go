package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/fence"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// askedHosts returns the hosts that fence_nova_patience asks now, before their power is cut. It returns none if the
// cluster does not answer, so that `status` still shows the records.
func askedHosts(ctx context.Context) []status.Host {
	values, err := cluster.Attribute(fence.GracePeriodAttribute).Values(ctx)
	if err != nil {
		return nil
	}
	return asked(values, time.Now())
}

// asked reads what fence_nova_patience has noted of each node.
func asked(values map[string]string, now time.Time) (hosts []status.Host) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		node := fence.GracePeriodNode(name)
		a, still := fence.ParseGracePeriod(values[name], now)
		if !still {
			continue
		}
		says := record.NoActionNeeded(record.ReasonGracePeriod,
			fmt.Sprintf("It became unreachable together with %d other hosts: the network may have failed.", a.Hosts-1),
			fmt.Sprintf("Its power stays on until %s, and is not cut if it responds by then. "+
				"Meanwhile the cluster recovers nothing else.",
				a.Until.UTC().Format(time.RFC3339)),
		).WithCommand("power it off now, with all its guests", "nova-evac host --fence "+node)
		hosts = append(hosts, status.Host{Host: node, Phase: status.Asked, Since: a.Since, Updated: a.Since}.WithStatus(record.Join(says)))
	}
	return hosts
}
