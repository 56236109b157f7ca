package supervisor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file finds the instances that were on their way to a host when it died, by migration or by evacuation.

// inboundEvacuationTimeout is the longest that a host's return to service waits for an instance whose evacuation
// targets it to be evacuated elsewhere.
const inboundEvacuationTimeout = 10 * time.Minute

// inboundMigration returns a blocker if an instance was being migrated to host when host died. The source waits a
// minute for the dead host, then sets the instance's host in Nova to it (nova/compute/manager.py,
// _post_live_migration_update_host). The instance must be evacuated from there before the host is powered on.
func (s *Supervisor) inboundMigration(ctx context.Context, host string) (blocker, error) {
	ids, err := s.Nova.AllocationsOn(ctx, host)
	if errors.Is(err, nova.ErrRefused) || errors.Is(err, nova.ErrNotFound) { // there is no other way to find out
		return blocker{}, nil
	}
	if err != nil {
		return blocker{}, err
	}
	evacuations, err := s.Nova.Evacuations(ctx, host, time.Time{})
	if err != nil {
		return blocker{}, err
	}
	for _, id := range ids {
		// An evacuated instance keeps its allocation until nova-compute starts. After that it may have been moved back.
		if slices.ContainsFunc(evacuations, func(m nova.Migration) bool {
			return m.Instance == id && m.Source == host && m.Status == nova.StatusDone
		}) {
			continue
		}
		i, err := s.Nova.Server(ctx, id)
		switch {
		case errors.Is(err, nova.ErrNotFound): // the id is a migration's, or the instance was deleted
		case err != nil:
			return blocker{}, err
		case i.Host != host && (i.TaskState == "migrating" || strings.HasPrefix(i.TaskState, "resize_")):
			return migrationToHost(i.QuotedName(), i.Host, host), nil
		}
	}
	return blocker{}, nil
}

// inboundEvacuation returns a blocker if an evacuation from another host chose host as its destination before host
// died, and is still open. active is true if the other host is being evacuated, so that the instance will soon be
// evacuated elsewhere.
//
// Nova never ends such an evacuation automatically. While host is forced down, every owner knows that and retries
// elsewhere. Once host has returned to service, the evacuation appears to be in progress until it is overdue.
func (s *Supervisor) inboundEvacuation(ctx context.Context, host string,
	cloud hostname.Directory) (found blocker, active bool, err error) {
	for _, from := range s.sourcesFor(host, cloud) {
		open, err := s.evacuationsInProgress(ctx, from.host)
		if err != nil {
			return blocker{}, false, err
		}
		for _, m := range open {
			inbound := m.Dest == host
			if m.Dest == "" { // no destination has taken it yet
				inbound, err = nova.HasAllocation(ctx, s.Nova, m.Instance, host)
			}
			switch {
			case err != nil:
				return blocker{}, false, err
			case inbound && from.stalled:
				found = stalledEvacuationTargetsHost(m.Instance, from.name, host)
			case inbound:
				return evacuationTargetsHost(m.Instance, from.name), true, nil
			}
		}
	}
	return found, false, nil
}
