package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/timing"
)

// inboundEvacuationTimeout is the longest that a host's return to service waits for an instance whose evacuation
// targets it to be evacuated elsewhere.
const inboundEvacuationTimeout = 10 * time.Minute

// retriedRebuildTimeout is the longest that an operator's admit waits for a rebuild whose first request is still in the
// host's queue. It is less than the time for which the command waits.
const retriedRebuildTimeout = 2 * time.Minute

// runQuery runs q for a host and returns its result. Some queries also update the host's memory.
func (w *watch) runQuery(ctx context.Context, h *lifecycle.State, now snapshot, q lifecycle.Query) (res lifecycle.Result, err error) {
	name, memory := h.Match.Service.Host, w.memoryOf(h.Host)
	switch q {
	case lifecycle.QueryTurn:
		res.OK = w.turns.IsOurTurn(h.Host, q, w.s.Now())
	case lifecycle.QueryNameConflict:
		res.Blocker, err = w.s.nameConflict(ctx, h.Record, now)
	case lifecycle.QueryMovableInstances:
		memory.tried.MovableCheck = w.s.Now()
		res.OK, err = w.s.hasMovableInstances(ctx, h.Record, name)
	case lifecycle.QueryGate:
		res.OK, err = w.s.gateWaits(ctx, h.Record)
	case lifecycle.QueryQueuedRebuilds:
		res.Blocker, _, err = w.s.queuedRebuild(ctx, name, now.cloud)
	case lifecycle.QueryRetriedRebuilds:
		var retried bool
		if res.Blocker, retried, err = w.s.queuedRebuild(ctx, name, now.cloud); !retried || memory.pendingFor(q, w.s.Now()) >= retriedRebuildTimeout {
			res = lifecycle.Result{}
		}
	case lifecycle.QueryForeignEvacuations:
		// If the host's nova-compute started, it would destroy the disks of these instances, and no owner would retry
		// their evacuation if their destination died.
		var open []nova.Migration
		open, err = w.s.evacuationsInProgress(ctx, name)
		for _, m := range open {
			res.NewestID = max(res.NewestID, m.ID)
		}
		res.OK = res.NewestID > memory.followed
	case lifecycle.QueryLateArrivals: // a live migration to the host can end there up to a minute after its death
		var servers []nova.Server
		servers, err = w.s.Nova.Servers(ctx, name)
		res.OK = len(servers) > h.Skipped || slices.ContainsFunc(servers, func(i nova.Server) bool { return i.Partial })
	case lifecycle.QueryInboundMigrations:
		res.Blocker, err = w.s.inboundMigration(ctx, name)
	case lifecycle.QueryQueuedRPCs:
		res.Blocker, err = w.s.queuedRPC(ctx, h.Record, h.Match.Service, &memory.queueEmptyAt)
	case lifecycle.QueryEvacuations:
		res.Evacuations, err = w.s.Nova.Evacuations(ctx, name, time.Time{})
	case lifecycle.QueryInboundEvacuations:
		res.Blocker, res.OK, err = w.s.inboundEvacuation(ctx, name, now.cloud)
		if memory.pendingFor(q, w.s.Now()) >= inboundEvacuationTimeout { // its owner may wait for this host in turn
			res = lifecycle.Result{}
		}
	case lifecycle.QueryHealthyDelay:
		res.OK = memory.pendingFor(q, w.s.Now()) < w.s.HealthyDelay
	case lifecycle.QueryOutboundEvacuations:
		var open []nova.Migration
		if open, err = w.s.evacuationsInProgress(ctx, name); len(open) > 0 {
			res.Blocker = outboundEvacuations(len(open), name)
		}
	case lifecycle.QueryDownInstances:
		res, err = w.downInstances(ctx, h)
	case lifecycle.QueryComputeSilent:
		if res.OK = memory.pendingFor(q, w.s.Now()) >= history.HeartbeatTimeout; res.OK {
			delete(memory.since, q) // a repeated admit restarts the timeout
		}
	case lifecycle.QueryComputeOverdue:
		res.OK = memory.pendingFor(q, w.s.Now()) >= lifecycle.ComputeStartTime
	case lifecycle.QueryStranded:
		res, err = w.stranded(ctx, h)
	case lifecycle.QueryBootOverdue:
		res.OK = memory.pendingFor(q, w.s.Now()) >= timing.MaxBoot
	case lifecycle.QueryColdStart:
		res, err = w.s.coldStart(ctx, h.Record, h.Match.Service)
	case lifecycle.QueryNoBootBlocker:
		res.Blocker, err = w.s.noBootBlocker(ctx, h.Record, name, h.View)
	default:
		err = fmt.Errorf("no handler for the query %q", q)
	}
	return res, err
}

// hasMovableInstances reports whether a powered-off host has instances that could be evacuated now.
func (s *Supervisor) hasMovableInstances(ctx context.Context, r record.Record, host string) (bool, error) {
	// A host may be off for months, and usually has no instances.
	if servers, err := s.Nova.Servers(ctx, host); err != nil || len(servers) == 0 {
		return false, err
	}
	count, _, err := s.observation(r, host).Movable(ctx, s.Nova, s.policyFor(r), s.Now)
	return count > 0, err
}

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
			return i.ID == m.Instance && (i.Partial || i.Rebuilding())
		})
	}), err
}

// queuedRebuild returns a blocker if host's RPC queue may contain a request to rebuild an instance of another host.
// That instance has been or will be evacuated to a third host. If it has not moved by the time nova-compute reads the
// request, both hosts rebuild it. retried is true if Nova is carrying out such a second evacuation now.
func (s *Supervisor) queuedRebuild(ctx context.Context, host string, cloud hostname.Directory) (found blocker, retried bool, err error) {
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
			open := slices.DeleteFunc(slices.Clone(evacuations), func(m nova.Migration) bool { return m.Instance != server.ID || !m.Open() })
			if len(open) > 1 && server.Rebuilding() {
				return found, true, nil
			}
		}
	}
	return found, false, nil
}

// hasAllocation reports whether an instance has an allocation on host, which means that the scheduler chose that host.
func (s *Supervisor) hasAllocation(ctx context.Context, instance, host string) (bool, error) {
	hosts, err := s.Nova.AllocatedHosts(ctx, instance)
	if errors.Is(err, nova.ErrNotFound) {
		return false, nil
	}
	return slices.Contains(hosts, host), err
}

// source is a host whose instances are to be evacuated.
type source struct {
	name string // as it is recorded
	host string // Nova's name of it
	// stalled is true if nothing is evacuating the host now.
	stalled bool
}

// sources returns the hosts that are being evacuated: those with an unfinished record, and those that are forced down
// without a record here, which another cluster or an operator evacuates. Hosts unknown to Nova are omitted, since no
// evacuation from them can have been requested.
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
			all = append(all, source{service.Host, service.Host, !service.Marked()})
		}
	}
	return all
}

// inboundEvacuation returns a blocker if an evacuation from another host chose host as its destination before host
// died, and is still open. active is true if the other host is being evacuated, so that the instance will soon be
// evacuated elsewhere.
//
// Nova never ends such an evacuation automatically. While host is forced down, every owner knows that and retries
// elsewhere. Once host has returned to service, the evacuation appears to be in progress until it is overdue.
func (s *Supervisor) inboundEvacuation(ctx context.Context, host string,
	cloud hostname.Directory) (found blocker, active bool, err error) {
	for _, from := range s.sources(cloud) {
		open, err := s.evacuationsInProgress(ctx, from.host)
		if err != nil {
			return blocker{}, false, err
		}
		for _, m := range open {
			inbound := m.Dest == host
			if m.Dest == "" { // no destination has taken it yet
				inbound, err = s.hasAllocation(ctx, m.Instance, host)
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
