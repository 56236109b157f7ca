package nova

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file finds, from Nova alone, what the start of a dead host's nova-compute would harm.

// StartReader is the part of Client that the checks of this file use.
type StartReader interface {
	ActionReader
	AllocatedHosts(ctx context.Context, id string) ([]string, error)
}

// StartHazard is the first harm that CheckStart has found. At most one field is set. The zero value means none.
type StartHazard struct {
	// Leaving is the ID of an instance that is being evacuated from the host, which would destroy its disks.
	Leaving string
	// Request is a user's request for an instance that has left the host.
	Request QueuedRequest
	// Rebuild is the ID of another host's instance that the host would rebuild; see QueuedRebuilds.
	Rebuild string
	// OldDisks is true if the marker says that an evacuated instance may need the disk that the host would delete.
	OldDisks bool
}

// IsZero reports whether h stands for no hazard.
func (h StartHazard) IsZero() bool { return h == StartHazard{} }

// CheckStart returns what the start of a forced-down service would harm. services are all of the cloud's. It knows
// nothing of purges: a purged request remains pending in Nova for ever.
func CheckStart(ctx context.Context, cloud StartReader, service Service, services []Service) (StartHazard, error) {
	leaving, err := EvacuationsInProgress(ctx, cloud, service.Host)
	if err != nil {
		return StartHazard{}, err
	}
	if len(leaving) > 0 {
		return StartHazard{Leaving: leaving[0].Instance}, nil
	}
	check := QueueCheck{Host: service.Host}
	marker, _ := record.ParseMarker(service.DisabledReason)
	if marker.Unproven {
		return StartHazard{OldDisks: true}, nil
	}
	if !marker.Since.IsZero() {
		check.Died = marker.Since.Add(-record.MaxClockSkew)
	}
	request, err := check.Run(ctx, cloud)
	if err != nil || !request.IsZero() {
		return StartHazard{Request: request}, err
	}
	for _, other := range services {
		if !other.ForcedDown || other.Host == service.Host {
			continue
		}
		rebuilds, err := QueuedRebuilds(ctx, cloud, service.Host, other.Host)
		if err != nil {
			return StartHazard{}, err
		}
		if len(rebuilds) > 0 {
			return StartHazard{Rebuild: rebuilds[0].Server.ID}, nil
		}
	}
	return StartHazard{}, nil
}

// EvacuationsInProgress returns the evacuations from a host that are open, and whose instance Nova may be rebuilding.
func EvacuationsInProgress(ctx context.Context, cloud StartReader, host string) ([]Migration, error) {
	evacuations, err := cloud.Evacuations(ctx, host, time.Time{})
	open := slices.DeleteFunc(evacuations, func(m Migration) bool { return m.Source != host || !m.Open() })
	if err != nil || len(open) == 0 {
		return nil, err
	}
	servers, err := cloud.Servers(ctx, host)
	return slices.DeleteFunc(open, func(m Migration) bool {
		return !slices.ContainsFunc(servers, func(i Server) bool {
			return i.ID == m.Instance && (i.Partial || i.Rebuilding())
		})
	}), err
}

// QueuedRebuild is an evacuation's request to rebuild an instance, which may be in its dead destination's RPC queue.
// The instance has been or will be evacuated to a third host. If it has not moved by the time the destination reads
// the request, both hosts rebuild it.
type QueuedRebuild struct {
	Server Server
	// Retried is true if Nova is carrying out such a second evacuation now.
	Retried bool
}

// QueuedRebuilds returns the rebuilds that may be queued for host, of the instances that are still on source.
func QueuedRebuilds(ctx context.Context, cloud StartReader, host, source string) ([]QueuedRebuild, error) {
	// A host may be forced down for months, and have no instances.
	servers, err := cloud.Servers(ctx, source)
	if err != nil || len(servers) == 0 {
		return nil, err
	}
	evacuations, err := cloud.Evacuations(ctx, source, time.Time{})
	if err != nil {
		return nil, err
	}
	var found []QueuedRebuild
	for _, server := range servers {
		queued := slices.ContainsFunc(evacuations, func(m Migration) bool {
			return m.Instance == server.ID && m.Source == source && (m.Dest == "" || m.Dest == host) &&
				(m.Status == StatusAccepted || m.Status == StatusCompleted)
		})
		if !queued {
			continue
		}
		chosen, err := HasAllocation(ctx, cloud, server.ID, host)
		if err != nil {
			return nil, err
		}
		if !chosen {
			continue
		}
		open := lists.Without(evacuations, func(m Migration) bool {
			return m.Instance != server.ID || !m.Open()
		})
		found = append(found, QueuedRebuild{server, len(open) > 1 && server.Rebuilding()})
	}
	return found, nil
}

// HasAllocation reports whether an instance has an allocation on host, which means that the scheduler chose that host.
func HasAllocation(ctx context.Context, cloud StartReader, instance, host string) (bool, error) {
	hosts, err := cloud.AllocatedHosts(ctx, instance)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return slices.Contains(hosts, host), err
}
