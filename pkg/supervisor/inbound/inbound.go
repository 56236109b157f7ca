// Package inbound finds the instances that were on their way to a host when it died, by migration or by evacuation.
// Each is a reason to keep that host off, or out of service. Hosts are given by their names in Nova.
package inbound

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// Nova is the part of the Nova API that a Finder uses. *nova.Client implements it.
type Nova interface {
	nova.StartReader
	Server(ctx context.Context, id string) (nova.Server, error)
	AllocationsOn(ctx context.Context, host string) ([]string, error)
}

// Finder finds the instances that are bound for a host. It changes nothing, and remembers nothing.
type Finder struct {
	Facts *facts.Facts
	Nova  Nova
}

// EvacuationTimeout is the longest that a host's return to service waits for an instance whose evacuation
// targets it to be evacuated elsewhere.
const EvacuationTimeout = 10 * time.Minute

// Migration returns a blocker if an instance was being migrated to host when host died. The source waits a
// minute for the dead host, then sets the instance's host in Nova to it (nova/compute/manager.py,
// _post_live_migration_update_host). The instance must be evacuated from there before the host is powered on.
func (f *Finder) Migration(ctx context.Context, host string) (record.Message, error) {
	ids, err := f.Nova.AllocationsOn(ctx, host)
	if errors.Is(err, nova.ErrRefused) || errors.Is(err, nova.ErrNotFound) { // there is no other way to find out
		return record.Message{}, nil
	}
	if err != nil {
		return record.Message{}, err
	}
	evacuations, err := f.Nova.Evacuations(ctx, host, time.Time{})
	if err != nil {
		return record.Message{}, err
	}
	// An evacuated instance keeps its allocation until nova-compute starts. After that it may have been moved back.
	ids = slices.DeleteFunc(ids, func(id string) bool {
		return slices.ContainsFunc(evacuations, func(m nova.Migration) bool {
			return m.Instance == id && m.Source == host && m.Status == nova.StatusDone
		})
	})
	if ids, err = f.withoutOwn(ctx, host, ids); err != nil {
		return record.Message{}, err
	}
	for _, id := range ids {
		i, err := f.Nova.Server(ctx, id)
		switch {
		case errors.Is(err, nova.ErrNotFound): // the id is a migration's, or the instance was deleted
		case err != nil:
			return record.Message{}, err
		case i.Host != host && (i.TaskState == "migrating" || strings.HasPrefix(i.TaskState, "resize_")):
			return migrationToHost(i.QuotedName(), i.Host, host), nil
		}
	}
	return record.Message{}, nil
}

// Evacuation returns a blocker if an evacuation from another host chose host as its destination before host
// died, and is still open. active is true if the other host is being evacuated, so that the instance will soon be
// evacuated elsewhere.
//
// Nova never ends such an evacuation automatically. While host is forced down, every owner knows that and retries
// elsewhere. Once host has returned to service, the evacuation appears to be in progress until it is overdue.
func (f *Finder) Evacuation(
	ctx context.Context, host string, listed facts.Snapshot,
) (found record.Message, active bool, err error) {
	sources := f.sourcesFor(host, listed)
	if len(sources) > fewSources && f.holdsOnlyItsOwn(ctx, host) && f.isNoDestination(ctx, host) {
		return record.Message{}, false, nil
	}
	for _, from := range sources {
		open, err := nova.EvacuationsInProgress(ctx, f.Nova, from.host)
		if err != nil {
			return record.Message{}, false, err
		}
		for _, m := range open {
			isInbound := m.Dest == host
			if m.Dest == "" { // no destination has taken it yet
				isInbound, err = nova.HasAllocation(ctx, f.Nova, m.Instance, host)
			}
			switch {
			case err != nil:
				return record.Message{}, false, err
			case isInbound && from.stalled:
				found = stalledEvacuationTargetsHost(m.Instance, from.name, host)
			case isInbound:
				return evacuationTargetsHost(m.Instance, from.name), true, nil
			}
		}
	}
	return found, false, nil
}

// isNoDestination reports whether Nova shows that no open evacuation names host. One may do so without an allocation.
func (f *Finder) isNoDestination(ctx context.Context, host string) bool {
	evacuations, err := f.Nova.Evacuations(ctx, host, time.Time{})
	isInbound := func(m nova.Migration) bool { return m.Dest == host && m.Open() }
	return err == nil && !slices.ContainsFunc(evacuations, isInbound)
}
