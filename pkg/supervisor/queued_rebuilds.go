package supervisor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file finds the rebuild requests that other hosts' evacuations have left in a fenced host's RPC queue. The host
// must not start until their instances have moved. history/queued_requests.go has the other side: when they may be
// retried.

// retriedRebuildTimeout is the longest that an operator's admit waits for a rebuild whose first request is still in the
// host's queue. Then the host needs a purge. It is less than the time for which the command waits.
const retriedRebuildTimeout = 2 * time.Minute

// queuedRebuild returns a blocker if host's RPC queue may contain a request to rebuild an instance of another host.
// retried is as in nova.QueuedRebuild.
func (s *Supervisor) queuedRebuild(
	ctx context.Context, host string, cloud hostname.Directory,
) (found blocker, retried bool, err error) {
	for _, from := range s.sourcesFor(host, cloud) {
		rebuilds, err := nova.QueuedRebuilds(ctx, s.Nova, host, from.host)
		if err != nil {
			return blocker{}, false, err
		}
		for _, rebuild := range rebuilds {
			found = rebuildQueuedOnHost(rebuild.Server.QuotedName(), from.name, host)
			if rebuild.Retried {
				return found, true, nil
			}
		}
	}
	return found, false, nil
}
