package facts

import (
	"context"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file lists Nova's services, and matches them with the records.

// Services returns a list of Nova's services that was begun no earlier than the call. Concurrent callers share one
// request.
func (f *Facts) Services(ctx context.Context) ([]nova.Service, error) {
	services, err := f.services.Get(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, &nova.Error{Op: "list the compute services", Kind: nova.ErrNotSent, Message: "interrupted"}
	}
	return services, err
}

func (f *Facts) queryServices(ctx context.Context) ([]nova.Service, error) {
	f.listingSince.Store(new(f.Now()))
	services, err := f.Nova.Services(ctx)
	defer f.listingSince.Store(nil)
	if err == nil {
		f.Controllers.observeServices(services, history.ClockOf(f.Nova.Skew()), f.Now())
	}
	f.OnServices(services, err)
	return services, err
}

// NovaHangs reports whether a list of the services has been awaited for far longer than a working Nova needs.
func (f *Facts) NovaHangs() bool {
	since := f.listingSince.Load()
	return since != nil && f.Now().Sub(*since) > 2*WatchInterval
}

// Directory returns the means to find a host among services by any of its names.
func (f *Facts) Directory(services []nova.Service) hostname.Directory {
	return hostname.NewDirectory(services, f.Domain, history.ClockOf(f.Nova.Skew()))
}

// ServicesOf returns the hosts in Nova from which evacuations may have been requested under r.
func ServicesOf(directory hostname.Directory, r record.Record) []nova.Service {
	m := directory.Of(r)
	if m.State == hostname.Unique {
		return []nova.Service{m.Service}
	}
	return m.Candidates
}

// ServiceOf returns the service of r's host in Nova.
func (f *Facts) ServiceOf(ctx context.Context, r record.Record) (nova.Service, error) {
	services, err := f.Services(ctx)
	if err != nil {
		return nova.Service{}, err
	}
	m := f.Directory(services).Of(r)
	return m.Service, m.Err()
}

// NovaNow returns the time by Nova's clock.
func (f *Facts) NovaNow() history.Time { return history.ClockOf(f.Nova.Skew()).Time(f.Now()) }

// FencingTimeBy returns when the host of a record was fenced, by Nova's clock.
func (f *Facts) FencingTimeBy(r record.Record, clock history.Clock, marker record.NovaMarker) history.FencingTime {
	return clock.RecordedFencing(r, marker, f.Machine, f.Cache.FirstSeen(r))
}

// FencingTime is FencingTimeBy with the marker on the host's service, and the current skew of Nova's clock.
func (f *Facts) FencingTime(r record.Record, service nova.Service) history.FencingTime {
	marker, _ := record.ParseMarker(service.DisabledReason)
	return f.FencingTimeBy(r, history.ClockOf(f.Nova.Skew()), marker)
}

// OwnMarker reports whether a Nova marker belongs to this cluster: the host, or the controller of the owner that
// claimed it, is one of nodes. Several clusters may share one Nova. A host that another cluster evacuates has no record
// here, and none was lost.
func OwnMarker(marker record.NovaMarker, host string, nodes []string) bool {
	owner, _, _ := strings.Cut(marker.Claim, "/")
	ownerNode, _ := record.OwnerNode(owner)
	return slices.Contains(nodes, ownerNode) || marker.Node != "" && slices.Contains(nodes, marker.Node) ||
		hostname.NodeOf(nodes, host) != ""
}
