package markers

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
func (k *Keeper) removeOutlivedMarkers(ctx context.Context, services []nova.Service, sent removals) error {
	// The return to service removes the marker of a host that has a record, and a vanished record may yet be restored.
	recorded := k.Facts.Directory(services).ByHost(slices.Concat(k.Facts.CachedRecords(), k.Facts.Cache.Vanished()))
	var failures []error
	for _, service := range services {
		if marker, outlived := service.OutlivedMarker(); outlived && len(recorded[service.Host]) == 0 {
			failures = append(failures, k.removeMarker(ctx, service.Host, marker, sent))
		}
	}
	for _, host := range slices.Sorted(maps.Keys(sent)) {
		ended := k.Now().After(sent[host])
		err := k.repairMarker(ctx, host)
		if ended && err == nil {
			delete(sent, host)
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// removeMarker removes an outlived marker, unless it is another cluster's, or the host was fenced in the meantime.
func (k *Keeper) removeMarker(ctx context.Context, host string, marker record.NovaMarker, sent removals) error {
	view, err := k.Facts.ViewNow(ctx)
	if err != nil || !view.Quorum || !facts.OwnMarker(marker, host, slices.Collect(maps.Keys(view.Nodes))) {
		return err
	}
	service, records, err := k.rereadHost(ctx, host)
	if _, outlived := service.OutlivedMarker(); err != nil || !outlived || len(records) > 0 {
		return err
	}
	if err := k.Facts.EnsureQuorum(ctx); err != nil {
		return err
	}
	err = k.Nova.Unmark(ctx, service)
	sent[host] = k.Now().Add(k.APITimeout)
	if err == nil {
		k.Log.WithField("host", host).Warnf("the host is up and has no record: the marker of its last fencing was "+
			"removed from its disabled_reason (%q)", service.DisabledReason)
	}
	return err
}

// repairMarker writes the marker again if a host that is recorded and forced down has none. An owner writes it only
// once. Without it the record could not be restored, and a gate that reaches only Nova would open.
func (k *Keeper) repairMarker(ctx context.Context, host string) error {
	service, records, err := k.rereadHost(ctx, host)
	if _, marked := service.FencingMarker(); err != nil || marked || !service.ForcedDown || len(records) == 0 {
		return err
	}
	r := records[0]
	if r.Err != nil || r.Request == record.RequestForget {
		return nil
	}
	if err := k.Facts.EnsureQuorum(ctx); err != nil {
		return err
	}
	reason, _ := service.HookUpdate(k.Facts.FencingTime(r.Record, service).AddTo(r.NovaMarker()))
	return k.Nova.ForceDown(ctx, service, reason)
}

// rereadHost returns a host's records and its service, which is read last, and is zero if it was deleted.
func (k *Keeper) rereadHost(ctx context.Context, host string) (nova.Service, []record.Stored, error) {
	all, err := k.Facts.Records.Query(ctx)
	if err != nil {
		return nova.Service{}, nil, err
	}
	services, err := k.Nova.Services(ctx)
	if err != nil {
		return nova.Service{}, nil, err
	}
	directory := k.Facts.Directory(services)
	service, _ := history.ServiceOf(directory.Services, host)
	return service, directory.ByHost(all)[host], nil
}
