package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// inboundEvacuationTimeout is how long the return of a host waits at most until an instance that is headed for it was sent elsewhere.
const inboundEvacuationTimeout = 10 * time.Minute

func (w *watch) runQuery(ctx context.Context, h *hostState, q query) (a result, err error) {
	name, remembered := h.match.Service.Host, w.memoryOf(h.Host)
	switch q {
	case queryTurn:
		a.ok = w.turns.mine(h.Host, q, w.s.Now())
	case queryNameConflict:
		a.blocker, err = w.s.nameConflict(ctx, h.Record, h.snapshot)
	case queryMovableInstances:
		remembered.movableCheckedAt = w.s.Now()
		a.ok, err = w.hasMovableInstances(ctx, h.match.Service)
	case queryQueuedRebuilds:
		a.blocker, err = w.s.queuedRebuild(ctx, name, h.cloud)
	case queryForeignEvacuations:
		// If the host's nova-compute started, it would destroy the disks of these instances, and nobody would send
		// them again if their destination died.
		var open []nova.Migration
		open, err = w.s.evacuationsInProgress(ctx, name)
		for _, m := range open {
			if m.ID > remembered.followed {
				remembered.followed, a.ok = m.ID, true
			}
		}
	case queryLateArrivals: // a live migration to the host can end there up to a minute after its death
		var there []nova.Server
		there, err = w.s.Nova.Servers(ctx, name)
		a.ok = len(there) > h.Skipped || slices.ContainsFunc(there, func(i nova.Server) bool { return i.Partial })
	case queryInboundMigrations:
		a.blocker, err = w.s.inboundMigration(ctx, name)
	case queryQueuedRPCs:
		a.blocker, err = w.queuedRPC(ctx, h.Host, name)
	case queryEvacuations:
		a.evacuations, err = w.s.Nova.Evacuations(ctx, name, time.Time{})
	case queryInboundEvacuations:
		a.blocker, a.ok, err = w.s.inboundEvacuation(ctx, name, h.cloud)
		if remembered.pendingFor(q, w.s.Now()) >= inboundEvacuationTimeout { // its owner may wait for this host in turn
			a = result{}
		}
	case queryHealthyDelay:
		a.ok = remembered.pendingFor(q, w.s.Now()) < w.s.HealthyDelay
	case queryOutboundEvacuations:
		var open []nova.Migration
		if open, err = w.s.evacuationsInProgress(ctx, name); len(open) > 0 {
			a.blocker = leaving(len(open), name)
		}
	case queryDownInstances:
		a, err = w.downInstances(ctx, h)
	case queryComputeSilent:
		if a.ok = remembered.pendingFor(q, w.s.Now()) >= history.HeartbeatTimeout; a.ok {
			delete(remembered.since, q) // an operator who repeats his wish waits anew
		}
	case queryComputeOverdue:
		a.ok = remembered.pendingFor(q, w.s.Now()) >= computeStartTime
	default:
		err = fmt.Errorf("nobody answers the question %q", q)
	}
	return a, err
}

// hasMovableInstances reports whether a host that stays off has instances that could leave it.
func (w *watch) hasMovableInstances(ctx context.Context, service nova.Service) (bool, error) {
	servers, err := w.s.Nova.Servers(ctx, service.Host)
	on := rules.HostFacts{Zone: service.Zone}
	return slices.ContainsFunc(servers,
		func(i nova.Server) bool { return evacuate.SkipReason(i, on, w.s.Policy) == evacuate.NoReason }), err
}

// inboundMigration returns an obstacle if an instance was being moved to a host when that host died. The instance's old host
// waits a minute for the dead one, and then has Nova say that the instance is there (nova/compute/manager.py,
// _post_live_migration_update_host). The instance has to be evacuated from there before the host is powered on.
func (s *Supervisor) inboundMigration(ctx context.Context, host string) (blocker, error) {
	ids, err := s.Nova.AllocationsOn(ctx, host)
	if errors.Is(err, nova.ErrRefused) || errors.Is(err, nova.ErrNotFound) { // then nothing else could tell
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
		// An evacuated instance keeps its room until nova-compute starts. After that it may have been moved back.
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
			return comingHere(nameOf(i), i.Host, host), nil
		}
	}
	return blocker{}, nil
}

// evacuationsInProgress returns the evacuations from a host that are open, and whose instance Nova may be rebuilding.
func (s *Supervisor) evacuationsInProgress(ctx context.Context, host string) ([]nova.Migration, error) {
	evacuations, err := s.Nova.Evacuations(ctx, host, time.Time{})
	open := slices.DeleteFunc(evacuations, func(m nova.Migration) bool { return m.Source != host || !m.Open() })
	if err != nil || len(open) == 0 {
		return nil, err
	}
	servers, err := s.Nova.Servers(ctx, host)
	return slices.DeleteFunc(open, func(m nova.Migration) bool {
		return !slices.ContainsFunc(servers, func(i nova.Server) bool {
			return i.ID == m.Instance && (i.Partial || strings.HasPrefix(i.TaskState, "rebuild"))
		})
	}), err
}

// queuedRebuild returns an obstacle if a host's queue may have a request to rebuild an instance of another host. The
// instance was sent to a third host since, or will be. If it has not left its host when nova-compute finds the request,
// both hosts rebuild it.
func (s *Supervisor) queuedRebuild(ctx context.Context, host string, cloud hostname.Directory) (blocker, error) {
	for _, from := range s.sources(cloud) {
		// A host may be forced down for months, and have no instances.
		servers, err := s.Nova.Servers(ctx, from.host)
		if err != nil {
			return blocker{}, err
		}
		if len(servers) == 0 {
			continue
		}
		evacuations, err := s.Nova.Evacuations(ctx, from.host, time.Time{})
		if err != nil {
			return blocker{}, err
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
				return blocker{}, err
			}
			if chosen {
				return queuedHere(nameOf(server), from.name, host), nil
			}
		}
	}
	return blocker{}, nil
}

// hasAllocation reports whether the scheduler has chosen a host for an instance.
func (s *Supervisor) hasAllocation(ctx context.Context, instance, host string) (bool, error) {
	hosts, err := s.Nova.AllocatedHosts(ctx, instance)
	if errors.Is(err, nova.ErrNotFound) {
		return false, nil
	}
	return slices.Contains(hosts, host), err
}

// source is a host whose instances are to leave it.
type source struct {
	name string // as it is recorded
	host string // Nova's name of it
	// waits: nobody evacuates it now.
	waits bool
}

// sources returns the hosts that are being evacuated: those whose records say so, and all that are forced down and have
// no record here. Another cluster or an operator evacuates the latter. A host that Nova does not know is left out:
// nothing can have been sent from it.
func (s *Supervisor) sources(cloud hostname.Directory) []source {
	var all []source
	recorded := map[string]bool{}
	for _, r := range s.cache.all() {
		for _, service := range servicesOf(cloud, r.Record) {
			recorded[service.Host] = true
			if r.Err == nil && r.Unfinished() {
				all = append(all, source{r.Host, service.Host, r.OnHold()})
			}
		}
	}
	for _, service := range cloud.Services {
		if service.ForcedDown && !recorded[service.Host] {
			all = append(all, source{service.Host, service.Host, !service.DisabledByUs()})
		}
	}
	return all
}

// inboundEvacuation returns an obstacle if another host's evacuation has sent an instance to a host before that host died, and is
// still open. Nova never ends such an evacuation by itself. While the host is forced down, every owner knows that, and
// sends the instance elsewhere. Once the host is let in, the evacuation looks for 20 minutes like one that goes on.
// goesOn is true if the other host is being evacuated, so that the instance is sent elsewhere soon.
func (s *Supervisor) inboundEvacuation(ctx context.Context, host string,
	cloud hostname.Directory) (found blocker, goesOn bool, err error) {
	for _, from := range s.sources(cloud) {
		open, err := s.evacuationsInProgress(ctx, from.host)
		if err != nil {
			return blocker{}, false, err
		}
		for _, m := range open {
			headed := m.Dest == host
			if m.Dest == "" { // no destination has taken it yet
				headed, err = s.hasAllocation(ctx, m.Instance, host)
			}
			switch {
			case err != nil:
				return blocker{}, false, err
			case headed && from.waits:
				found = sentFromWaiting(m.Instance, from.name, host)
			case headed:
				return sentHere(m.Instance, from.name), true, nil
			}
		}
	}
	return found, false, nil
}

// actionQueryConcurrency is how many instances are asked about at once.
const actionQueryConcurrency = 8

// queuedRPC returns an obstacle if a user has asked something of an instance after its host had died, and before the
// instance was evacuated. Nova has put that request into the host's queue, and takes none back. When the host is
// powered on, its nova-compute stops the instance on its new host, or starts a second guest of it (see
// nova.Client.Unread).
//
// Neither a clock nor a record tells how old the request may be: the host may have been fenced twice since, or
// forgotten. But a nova-compute that starts completes the newest evacuations from its host, and then reads its queue.
// So no request waits for an instance whose newest evacuation is completed.
//
// This costs a request for each instance. So if none waits, they are asked about again only after another evacuation.
func (w *watch) queuedRPC(ctx context.Context, recorded, host string) (blocker, error) {
	evacuations, err := w.s.Nova.Evacuations(ctx, host, time.Time{})
	if err != nil || len(evacuations) == 0 || evacuations[0] == w.memoryOf(recorded).queueEmptyAt {
		return blocker{}, err
	}
	newest := map[string]nova.Migration{}
	for _, m := range evacuations {
		if m.Source == host && m.ID > newest[m.Instance].ID {
			newest[m.Instance] = m
		}
	}
	ids := slices.Sorted(maps.Keys(newest))
	messages := make([]blocker, len(ids))
	group, asking := errgroup.WithContext(ctx)
	group.SetLimit(actionQueryConcurrency)
	for n, id := range ids {
		if newest[id].Status == nova.StatusCompleted {
			continue
		}
		group.Go(func() error {
			names, err := w.s.Nova.PendingActions(asking, id, host)
			if errors.Is(err, nova.ErrNotFound) { // it was deleted
				return nil
			}
			if len(names) > 0 {
				messages[n] = queuedUserRequest(recorded, host, id, names[0])
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return blocker{}, err
	}
	first := cmp.Or(messages...)
	if first.IsZero() {
		w.memoryOf(recorded).queueEmptyAt = evacuations[0]
	}
	return first, nil
}
