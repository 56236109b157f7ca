package supervisor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// This file finds the evacuations that are in progress anywhere in the cloud, whoever has requested them.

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
			all = append(all, source{service.Host, service.Host, !service.Fenced()})
		}
	}
	return all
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

// hasAllocation reports whether an instance has an allocation on host, which means that the scheduler chose that host.
func (s *Supervisor) hasAllocation(ctx context.Context, instance, host string) (bool, error) {
	hosts, err := s.Nova.AllocatedHosts(ctx, instance)
	if errors.Is(err, nova.ErrNotFound) {
		return false, nil
	}
	return slices.Contains(hosts, host), err
}
