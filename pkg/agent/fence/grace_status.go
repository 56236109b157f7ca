package fence

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// QueryGracePeriods returns the hosts that fence_nova_patience is currently probing before their power is cut. It
// returns none if the cluster does not respond, so that `status` still shows the records.
func QueryGracePeriods(ctx context.Context) []status.Host {
	values, err := cluster.Attribute(GracePeriodAttribute).Values(ctx)
	if err != nil {
		return nil
	}
	return GracePeriodHosts(values, time.Now())
}

// GracePeriodHosts converts the values that fence_nova_patience has published into status entries.
func GracePeriodHosts(values map[string]string, now time.Time) (hosts []status.Host) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		node := cluster.NodeOfKey(name)
		grace, active := ParseGracePeriod(values[name], now)
		if !active {
			continue
		}
		problem := "It is silent: it may hang, or its network may have failed."
		if grace.Hosts > 1 {
			problem = fmt.Sprintf("It became unreachable together with %d other hosts: the network may have failed.",
				grace.Hosts-1)
		}
		message := record.NoActionNeeded(record.ReasonGracePeriod, problem,
			fmt.Sprintf("Its power stays on until %s, and is not cut if it responds by then. "+
				"Meanwhile the cluster recovers nothing else.",
				grace.Until.UTC().Format(time.RFC3339)),
		).WithCommand("power it off now, with all its guests", "nova-evac host --fence "+node)
		hosts = append(hosts, status.Host{Host: node, Phase: status.Asked, Since: grace.Since,
			Updated: grace.Since}.WithStatus(record.Join(message)))
	}
	return hosts
}
