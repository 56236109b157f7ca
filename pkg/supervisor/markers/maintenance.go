package markers

import (
	"context"
	"errors"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/windows"
)

// This file adds the beginning and the end of a maintenance to a host's marker. The operator's command does that itself,
// unless Nova is down or the host is being evacuated.

// lags has, by host, in how many consecutive lists of services its marker was behind its record.
type lags map[string]int

// markMaintenances updates the markers that are behind, and returns the next lags. The supervisors take turns, because
// a repeated write would look like a heartbeat.
func (k *Keeper) markMaintenances(ctx context.Context, services []nova.Service, before lags) (lags, error) {
	after := lags{}
	var failures []error
	for _, r := range k.Facts.CachedRecords() {
		if r.Err != nil || r.Maintenance.Serial == 0 {
			continue
		}
		service := k.Facts.Directory(services).Of(r.Record).Service
		reason, isDue := windows.MarkerUpdate(r.Record, service)
		if !isDue {
			continue
		}
		after[r.Host] = before[r.Host] + 1
		if after[r.Host] <= k.Facts.Rank(k.Facts.Views.Last()) {
			continue
		}
		marker, _ := record.ParseMarker(reason)
		failures = append(failures, k.rewrite(ctx, r.Record, service, marker, func(now record.Stored) bool {
			_, isStillDue := windows.MarkerUpdate(now.Record, service)
			return isStillDue && now.Maintenance == r.Maintenance
		}))
	}
	return after, errors.Join(failures...)
}

// recreate writes a record that has vanished. Its maintenance comes first, so that no supervisor finds it without.
func (k *Keeper) recreate(ctx context.Context, r record.Record) (err error) {
	r.Maintenance = record.MaintenanceNote{}
	if r.Maintenance, err = k.Windows.RepairWindow(ctx, r); err != nil {
		return err
	}
	_, err = k.Facts.Records.Create(ctx, r)
	return err
}
