package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// This file finds the rebuild requests that other hosts' evacuations have left in a fenced host's RPC queue. The host
// must not start until their instances have moved. history/queued_requests.go has the other side: when they may be
// retried.

// retriedRebuildTimeout is the longest that an operator's admit waits for a rebuild whose first request is still in the
// host's queue. It is less than the time for which the command waits.
const retriedRebuildTimeout = 2 * time.Minute

// queuedRebuild returns a blocker if host's RPC queue may contain a request to rebuild an instance of another host.
// That instance has been or will be evacuated to a third host. If it has not moved by the time nova-compute reads the
// request, both hosts rebuild it. retried is true if Nova is carrying out such a second evacuation now.
func (s *Supervisor) queuedRebuild(
	ctx context.Context, host string, cloud hostname.Directory,
) (found blocker, retried bool, err error) {
	for _, from := range s.sources(cloud) {
		// A host may be forced down for months, and have no instances.
		servers, err := s.Nova.Servers(ctx, from.host)
		if err != nil {
			return blocker{}, false, err
		}
		if len(servers) == 0 {
			continue
		}
		evacuations, err := s.Nova.Evacuations(ctx, from.host, time.Time{})
		if err != nil {
			return blocker{}, false, err
		}
		for _, server := range servers {
			queued := slices.ContainsFunc(evacuations, func(m nova.Migration) bool {
				return m.Instance == server.ID && m.Source == from.host && (m.Dest == "" || m.Dest == host) &&
					(m.Status == nova.StatusAccepted || m.Status == nova.StatusCompleted)
			})
			if !queued {
				continue
			}
			chosen, err := s.hasAllocation(ctx, server.ID, host)
			if err != nil {
				return blocker{}, false, err
			}
			if !chosen {
				continue
			}
			found = rebuildQueuedOnHost(server.QuotedName(), from.name, host)
			open := slices.DeleteFunc(slices.Clone(evacuations), func(m nova.Migration) bool {
				return m.Instance != server.ID || !m.Open()
			})
			if len(open) > 1 && server.Rebuilding() {
				return found, true, nil
			}
		}
	}
	return found, false, nil
}
