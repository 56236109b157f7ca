package supervisor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// This file removes the markers of hosts that are up again and have no record. If an operator forced such a host down,
// its marker would pass for that of a lost record. An older release leaves them, and so does a return by hand.

// removals has, by host, until when a request to remove its marker can take effect.
type removals map[string]time.Time

// removeOutlivedMarkers removes the markers that this cluster's hosts have outlived.
//
// Nova's API has no preconditions, so a removal overwrites the marker of a fencing that overtakes it. Each is therefore
// noted in sent, and its host is watched until the request has ended.
func (s *Supervisor) removeOutlivedMarkers(ctx context.Context, services []nova.Service, sent removals) error {
	// The return to service removes the marker of a host that has a record, and a vanished record may yet be restored.
	recorded := s.facts.Directory(services).ByHost(slices.Concat(s.facts.CachedRecords(), s.facts.Cache.Vanished()))
	var failures []error
	for _, service := range services {
		if marker, outlived := service.OutlivedMarker(); outlived && len(recorded[service.Host]) == 0 {
			failures = append(failures, s.removeMarker(ctx, service.Host, marker, sent))
		}
	}
	for _, host := range slices.Sorted(maps.Keys(sent)) {
		ended := s.Now().After(sent[host])
		err := s.repairMarker(ctx, host)
		if ended && err == nil {
			delete(sent, host)
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// removeMarker removes an outlived marker, unless it is another cluster's, or the host was fenced in the meantime.
func (s *Supervisor) removeMarker(ctx context.Context, host string, marker record.NovaMarker, sent removals) error {
	view, err := s.facts.ViewNow(ctx)
	if err != nil || !view.Quorum || !facts.OwnMarker(marker, host, slices.Collect(maps.Keys(view.Nodes))) {
		return err
	}
	service, records, err := s.rereadHost(ctx, host)
	if _, outlived := service.OutlivedMarker(); err != nil || !outlived || len(records) > 0 {
		return err
	}
	if err := s.facts.EnsureQuorum(ctx); err != nil {
		return err
	}
	err = s.Nova.Unmark(ctx, service)
	sent[host] = s.Now().Add(s.Policy.APITimeout)
	if err == nil {
		s.Log.WithField("host", host).Warnf("the host is up and has no record: the marker of its last fencing was "+
			"removed from its disabled_reason (%q)", service.DisabledReason)
	}
	return err
}

// repairMarker writes the marker again if a host that is recorded and forced down has none. An owner writes it only
// once. Without it the record could not be restored, and a gate that reaches only Nova would open.
func (s *Supervisor) repairMarker(ctx context.Context, host string) error {
	service, records, err := s.rereadHost(ctx, host)
	if _, marked := service.FencingMarker(); err != nil || marked || !service.ForcedDown || len(records) == 0 {
		return err
	}
	r := records[0]
	if r.Err != nil || r.Request == record.RequestForget {
		return nil
	}
	if err := s.facts.EnsureQuorum(ctx); err != nil {
		return err
	}
	reason, _ := service.HookUpdate(s.facts.FencingTime(r.Record, service).AddTo(r.NovaMarker()))
	return s.Nova.ForceDown(ctx, service, reason)
}

// rereadHost returns a host's records and its service, which is read last, and is zero if it was deleted.
func (s *Supervisor) rereadHost(ctx context.Context, host string) (nova.Service, []record.Stored, error) {
	all, err := s.Records.Query(ctx)
	if err != nil {
		return nova.Service{}, nil, err
	}
	services, err := s.Nova.Services(ctx)
	if err != nil {
		return nova.Service{}, nil, err
	}
	cloud := s.facts.Directory(services)
	service, _ := history.ServiceOf(cloud.Services, host)
	return service, cloud.ByHost(all)[host], nil
}
