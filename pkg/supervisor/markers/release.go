package markers

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file adds a host's release to its Nova marker, for a gate that reaches only Nova. That gate runs
// nova.CheckStart, which still finds a request that a purge has dropped, or that an operator has overruled.
//
// The marker is written only if that check finds something. So most recoveries need no further write, which would
// advance the service's updated_at, and could arrive after the host's return to service. Nothing has to withdraw the
// release: every owner replaces the marker with its own before it requests an evacuation.

// releaseKey identifies one release of a host. A reopened record has another claim.
type releaseKey struct {
	fencing facts.Fencing
	claim   string
	// isWithheld is true while the host waits for the proof of a disk instead.
	isWithheld bool
	// isOff is true while nothing shows that the host is on.
	isOff bool
}

// schedule returns the time until the first check of the supervisor with a rank, and between its further ones.
//
// The supervisors take turns, because a repeated write would look like a heartbeat. They repeat the check, because the
// gate cannot tell for which host a later request is queued. It costs two requests for each instance, and a host may be
// off for months. But it may also boot unnoticed, while the first supervisor is cut off from Nova.
func (key releaseKey) schedule(rank int) (first, interval time.Duration) {
	if key.isOff && !key.isWithheld {
		return time.Duration(rank) * timing.MaxBoot, time.Duration(rank+1) * timing.MaxBoot
	}
	return time.Duration(rank) * markerInterval, lifecycle.ComputeStartTime
}

// WatchReleases marks the releases in Nova, and those that wait for a proof, until ctx ends.
func (k *Keeper) WatchReleases(ctx context.Context) {
	due := map[releaseKey]time.Time{}
	var failures loop.FailureLog
	for range loop.Every(ctx, facts.WatchInterval, loop.AfterInterval) {
		next := map[releaseKey]time.Time{}
		all := k.Facts.CachedRecords()
		for _, r := range append(k.released(all), k.unproven(all)...) {
			key := releaseKey{facts.FencingOf(r.Record), r.Claim, r.HoldsGate(), r.Power == record.PowerOff}
			mark := k.markRelease
			if key.isWithheld {
				mark = k.markUnproven
			}
			first, interval := key.schedule(k.Facts.Rank(k.Facts.Views.Last()))
			at, known := due[key]
			if !known {
				at = k.Now().Add(first)
			}
			if !k.Now().Before(at) {
				err := mark(ctx, r.Record)
				at = k.Now().Add(interval)
				if err != nil && ctx.Err() == nil {
					at = k.Now().Add(markerInterval)
				}
				if ctx.Err() == nil {
					failures.Observe(err, k.Log.WithField("host", r.Host), "mark the release in Nova")
				}
			}
			next[key] = at
		}
		due = next
	}
}

// MarkLastReleases marks the releases once, even if ctx has ended. It is for a command in a shell, which ends as soon
// as it has released its hosts.
func (k *Keeper) MarkLastReleases(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), markerInterval)
	defer cancel()
	all, err := k.Facts.Records.Query(ctx)
	if err != nil {
		return // the command reports that the cluster does not respond
	}
	for _, r := range k.released(all) {
		if err := k.markRelease(ctx, r.Record); err != nil {
			k.Log.WithField("host", r.Host).Warnf("mark the release in Nova: %v. "+
				"If the host's gate stays closed, run: nova-evac admit %s", err, r.Host)
		}
	}
}

// released returns the records of this supervisor's hosts that are released. A rebooted host was never held.
func (k *Keeper) released(all []record.Stored) []record.Stored {
	return lists.Without(all, func(r record.Stored) bool {
		return r.Err != nil || r.HoldsGate() || r.IsReboot() || !k.Handles(r.Record)
	})
}

// markRelease adds the release to the marker of r's host, if its gate needs that.
func (k *Keeper) markRelease(ctx context.Context, r record.Record) error {
	services, err := k.Nova.Services(ctx)
	if err != nil {
		return err
	}
	before := k.Facts.Directory(services).Of(r)
	marker, marked := record.ParseMarker(before.Service.DisabledReason)
	if before.State != hostname.Unique || !before.Service.ForcedDown || marker.Released ||
		!stillCurrent(r, before.Service) {
		return nil
	}
	hazard, err := nova.CheckStart(ctx, k.Nova, before.Service, services)
	if err != nil || hazard.IsZero() || hazard.Leaving != "" {
		return err
	}
	if !marked { // Masakari has overwritten it
		marker = r.NovaMarker()
	}
	marker.Released = true
	return k.rewrite(ctx, r, before.Service, marker, func(now record.Stored) bool { return !now.HoldsGate() })
}

// rewrite replaces the marker of r's host, unless its service has changed, or isAsRead rejects one of its records.
func (k *Keeper) rewrite(
	ctx context.Context, r record.Record, service nova.Service, marker record.NovaMarker,
	isAsRead func(record.Stored) bool,
) error {
	if !service.CanStore(marker.DisabledReason()) {
		k.Log.WithField("host", r.Host).Warn("the operator's disabled_reason is too long to append the release " +
			"to it. If the host's gate reaches only Nova, shorten that reason, and keep the marker in brackets")
		return nil
	}
	// The check may have taken a while, and the write must not replace a later claim or an operator's reason.
	if current, err := k.isUnchanged(ctx, r, service, isAsRead); err != nil || !current {
		return err
	}
	if err := k.Facts.EnsureQuorum(ctx); err != nil {
		return err
	}
	reason, _ := service.ForceDownUpdate(marker.DisabledReason())
	return k.Nova.Disable(ctx, service, reason)
}

// isUnchanged queries Nova and the records again. It reports whether the service has the same state and reason,
// and none of the host's records has an owner or is rejected by isAsRead.
func (k *Keeper) isUnchanged(
	ctx context.Context, r record.Record, service nova.Service, isAsRead func(record.Stored) bool,
) (bool, error) {
	services, err := k.Nova.Services(ctx)
	if err != nil {
		return false, err
	}
	all, err := k.Facts.Records.Query(ctx)
	if err != nil {
		return false, err
	}
	directory := k.Facts.Directory(services)
	now, records := directory.Of(r).Service, directory.ByHost(all)[service.Host]
	unchanged := now.ForcedDown && now.DisabledReason == service.DisabledReason
	busy := slices.ContainsFunc(records, func(r record.Stored) bool {
		return r.Err != nil || !isAsRead(r) || r.Owner != ""
	})
	return unchanged && len(records) > 0 && !busy, nil
}
