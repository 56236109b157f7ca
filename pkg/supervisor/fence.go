package supervisor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// disconnectTime is the timeout for the cluster to close its connection to a host before the host is fenced again.
// That takes a second or two, or longer if a resource on the host is slow to stop.
const disconnectTime, disconnectPollInterval = 15 * time.Second, 500 * time.Millisecond

// Fence has a node fenced, and returns when the node is off and recorded. disconnected is false if the cluster did not
// close its connection to the node in time; the node is fenced regardless.
//
// The node is banned first, because a broken connection counts as a failure of the host. The cluster would then fence
// the host once more, and with stonith-action=reboot power it on (seen on Pacemaker 2.1.5).
func Fence(ctx context.Context, power Power, view func(context.Context) (cluster.View, error),
	node string) (disconnected bool, err error) {
	waiting, cancel := context.WithTimeout(ctx, disconnectTime)
	defer cancel()
	for range loop.Every(waiting, disconnectPollInterval, loop.Immediately) {
		// Ban each time: another supervisor may just have unbanned the node.
		if power.BanRemote(waiting, node) != nil {
			continue
		}
		now, err := view(waiting)
		if n := now.Nodes[node]; err == nil && (!n.Remote || !n.Online) {
			disconnected = true
			break
		}
	}
	return disconnected, power.Off(ctx, node)
}
