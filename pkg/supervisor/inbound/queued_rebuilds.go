package inbound

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// This file finds the rebuild requests that other hosts' evacuations have left in a fenced host's RPC queue. The host
// must not start until their instances have moved. history/queued_requests.go has the other side: when they may be
// retried.

// QueuedRebuild returns a blocker if host's RPC queue may contain a request to rebuild an instance of another host.
// retried is as in nova.QueuedRebuild.
func (f *Finder) QueuedRebuild(
	ctx context.Context, host string, listed facts.Snapshot,
) (found record.Message, retried bool, err error) {
	sources := f.sourcesFor(host, listed)
	if len(sources) > fewSources && f.holdsOnlyItsOwn(ctx, host) {
		return record.Message{}, false, nil
	}
	for _, from := range sources {
		rebuilds, err := nova.QueuedRebuilds(ctx, f.Nova, host, from.host)
		if err != nil {
			return record.Message{}, false, err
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
