package markers

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// markerInterval is the interval at which the records are compared with Nova's services. It matters only for a loss
	// that this supervisor has not noticed, and one service list every half minute is a negligible load on Nova.
	markerInterval = 30 * time.Second
	// restoreDelay is how long the owner, which has the most recent copy, is given to restore a vanished record. It is
	// also the retry interval.
	restoreDelay = 2 * facts.ClaimTick
)

// Run restores records that the CIB has lost, from memory or from their Nova markers, and removes the markers
// that their hosts have outlived, until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	foreign, sent := map[string]record.NovaMarker{}, removals{}
	var behind lags
	var failures loop.FailureLog
	for ctx.Err() == nil {
		vanished := k.Facts.Cache.Vanished()
		services, err := k.Nova.Services(ctx)
		if err == nil {
			err = k.compareMarkers(ctx, services, vanished, foreign)
		}
		switch {
		case err == nil:
			k.Facts.Cache.DropVanished(vanished)
			k.Facts.Probes.Forget(vanished)
			behind, err = k.markMaintenances(ctx, services, behind)
			err = errors.Join(err, k.removeOutlivedMarkers(ctx, services, sent))
		case len(vanished) > 0:
			k.Facts.Cache.OnVanish.Signal()
		}
		if ctx.Err() == nil {
			failures.Observe(err, k.Log, "compare the records with Nova")
		}
		select {
		case <-ctx.Done():
		case <-time.After(markerInterval):
		case <-k.Facts.Cache.OnVanish:
			loop.Sleep(ctx, restoreDelay)
		}
	}
}

// compareMarkers compares the records with the Nova markers once, and restores what was lost. It reads the records
// after services were listed: the hook writes the record before the marker, so every marker in Nova had a record.
// vanished are the records that this supervisor saw disappear. foreign holds, by host, the markers of other clusters
// that were already logged.
func (k *Keeper) compareMarkers(
	ctx context.Context, services []nova.Service, vanished []record.Stored, foreign map[string]record.NovaMarker,
) error {
	directory := k.Facts.Directory(services)
	lastSeen := directory.ByHost(vanished)
	// If the cached records agree with Nova, the store need not be queried.
	if len(lostRecords(services, directory.ByHost(k.Facts.CachedRecords()), lastSeen)) == 0 {
		return nil
	}
	k.Facts.Reread() // the store may not have reported that the records have changed
	all, err := k.Facts.Records.Query(ctx)
	if err != nil {
		return err
	}
	for _, lost := range lostRecords(services, directory.ByHost(all), lastSeen) {
		log := k.Log.WithField("host", lost.host)
		if r := lost.stored; r != nil && lost.marker.SameFencing(r.NovaMarker()) {
			next := r.Record
			next.Node, next.Updated = lost.marker.Node, k.Now()
			if err := k.Facts.Change(ctx, *r, next); err != nil {
				return err
			}
			continue
		}
		view, err := k.Facts.ViewNow(ctx)
		switch {
		case err != nil:
			return err
		case !view.Quorum:
			return facts.ErrNoQuorum
		}
		if lost.lastSeen == nil && !facts.OwnMarker(lost.marker, lost.host, slices.Collect(maps.Keys(view.Nodes))) {
			if foreign[lost.host] != lost.marker {
				foreign[lost.host] = lost.marker
				log.Warnf("nova-evac of another cluster has forced this host down (%s), and is evacuating it. "+
					"If there is no such cluster, run: nova-evac host %s", lost.marker.DisabledReason(), lost.host)
			}
			continue
		}
		err = k.restore(ctx, lost, view, directory.Clock)
		switch {
		case errors.Is(err, store.ErrExists), errors.Is(err, store.ErrConflict), errors.Is(err, errReturned):
			continue // another supervisor was faster, or the host returned to service
		case err != nil:
			return err
		}
		log.Warnf("the record of fencing no. %d was lost; it was restored", lost.marker.Gen)
	}
	return nil
}

// lostRecord is a record that is missing from the store, or is behind its Nova marker.
type lostRecord struct {
	host    string // Nova's name
	service nova.Service
	marker  record.NovaMarker
	stored  *record.Stored // nil if the store has no record of the host
	// lastSeen is the record before it vanished; nil if this supervisor did not see that, or the marker is more recent.
	lastSeen *record.Stored
}

// lostRecords returns the records that are gone, were rolled back, or lack only the host's node name. records are the
// stored ones and vanished those that have disappeared, both by the hosts' names in Nova.
func lostRecords(services []nova.Service, records, vanished map[string][]record.Stored) []lostRecord {
	var lost []lostRecord
	for _, service := range services {
		marker, fenced := service.FencingMarker()
		one, hostRecords := lostRecord{host: service.Host, service: service, marker: marker}, records[service.Host]
		if last := vanished[service.Host]; len(hostRecords) == 0 && len(last) > 0 && stillCurrent(last[0].Record, service) {
			one.marker, one.lastSeen = last[0].NovaMarker(), &last[0]
			lost = append(lost, one)
			continue
		}
		if !fenced {
			continue
		}
		if len(hostRecords) == 0 {
			lost = append(lost, one)
			continue
		}
		// Of a host's several records, the marker describes the one that was evacuated last.
		r := hostRecords[max(0, slices.IndexFunc(hostRecords, func(r record.Stored) bool { return r.ID == marker.ID }))]
		nameless := r.Node == "" && marker.Node != "" && marker.Node != r.Host && marker.SameFencing(r.NovaMarker())
		if r.Err == nil && (nameless || laterInNova(marker, r.Record)) {
			one.stored = &r
			lost = append(lost, one)
		}
	}
	return lost
}

// stillCurrent reports whether a vanished record still describes its host: Nova has the host down for the same fencing
// and claim. If Masakari has overwritten the marker, the vanished record is the only trace of the fencing.
func stillCurrent(r record.Record, service nova.Service) bool {
	marker, fenced := service.FencingMarker()
	// While a host returns, forced_down may be cleared long before the host is enabled: see planForceUp.
	if returning := marker.Gen > 0 && r.Phase == record.Returning; !fenced && !returning {
		return service.ForcedDown && service.DisabledReason == nova.MasakariReason
	}
	return marker.SameFencing(r.NovaMarker()) && (marker.Claim == "" || marker.Claim == r.Claim)
}

// laterInNova reports whether a Nova marker may belong to a later fencing than the host's record. If their IDs differ,
// their order is unknown, and a host with a finished record is evacuated once more. An unfinished record has an
// evacuation anyway, whose owner finds the claim in Nova and waits.
func laterInNova(marker record.NovaMarker, r record.Record) bool {
	return marker.LaterThan(r.NovaMarker()) || marker.OtherRecord(r.NovaMarker()) && !r.Unfinished()
}

// mayBeOver reports whether only a marker speaks for the record, and the host may have outlived that. Releases before
// 0.3.0 return a host to service without removing a marker that follows an operator's reason. If that operator later
// forces the host down, only updated_at differs from a host whose record was lost.
func (l lostRecord) mayBeOver(clock history.Clock) bool {
	corroborated := l.lastSeen != nil || l.stored != nil && l.stored.Unfinished()
	isOfLaterRelease := l.marker.Maintenance.Serial > 0
	return !corroborated && !isOfLaterRelease && l.service.TakenOutOfUse() && !clock.UntouchedSinceFencing(l.service)
}

// heldIfUnproven returns the record r that restores l, on hold if its fencing may be over. Such a record moves no
// instance and switches no power, but keeps the host's gate closed in case it was really lost.
func (l lostRecord) heldIfUnproven(r record.Record, clock history.Clock) record.Record {
	if !l.mayBeOver(clock) {
		return r
	}
	return r.Held(record.HeldByOperator, record.Join(fencingUnproven(r.Host, r.Since)), r.Updated)
}

func (k *Keeper) restore(ctx context.Context, lost lostRecord, view cluster.View, clock history.Clock) error {
	if lost.stored != nil {
		corrected := lost.stored.CorrectedFrom(lost.marker, k.Now())
		_, err := k.Facts.Records.Replace(ctx, *lost.stored, lost.heldIfUnproven(corrected, clock))
		return err
	}
	if err := k.stillFenced(ctx, lost); err != nil {
		return err
	}
	if lost.lastSeen != nil { // unlike the marker, it has any operator's hold and the power state
		return k.recreate(ctx, lost.lastSeen.Record)
	}
	r := record.FromMarker(lost.host, lost.marker, k.Now())
	if r.Node == "" { // the lost record had the node's name; this one has Nova's, which may be a full one
		r.Node = hostname.NodeOf(slices.Collect(maps.Keys(view.Nodes)), lost.host)
	}
	if lost.marker.Maintenance.IsInForce() && r.Claim != "" { // its evacuation had begun, so that is not postponed
		r = r.Resuming(k.Now())
	}
	return k.recreate(ctx, lost.heldIfUnproven(r, clock))
}

// errReturned means that the marker that was read is no longer in Nova.
var errReturned = errors.New("the host has returned to service in the meantime")

// stillFenced queries Nova again, and returns errReturned if the host has returned to service. That may have happened
// between the first query of Nova and the read of the records, in which case the record was rightly deleted.
func (k *Keeper) stillFenced(ctx context.Context, lost lostRecord) error {
	services, err := k.Nova.Services(ctx)
	if err != nil {
		return err
	}
	m := k.Facts.Directory(services).Named(lost.host)
	if m.State != hostname.Unique {
		return m.Err()
	}
	if !m.Service.ForcedDown && lost.lastSeen == nil || m.Service.DisabledReason != lost.service.DisabledReason {
		return errReturned
	}
	return nil
}

// DeleteReappeared deletes the records that a rollback of the CIB has brought back after their hosts returned to
// service. A host that is still forced down, or disabled by nova-evac, has not returned, and keeps its record. So does
// one whose record reports instances that are down: the watch deletes that once they run.
func (k *Keeper) DeleteReappeared(ctx context.Context) error {
	reappeared := k.Facts.Cache.Reappeared()
	if len(reappeared) == 0 {
		return nil
	}
	services, err := k.Nova.Services(ctx)
	if err != nil {
		return err
	}
	for _, r := range reappeared {
		own := facts.ServicesOf(k.Facts.Directory(services), r.Record)
		outOfService := slices.ContainsFunc(own, nova.Service.OutOfService)
		if r.ReportsGuestsDown() || outOfService {
			k.Facts.Cache.ForgetReturn(r.Record)
			k.Facts.Reread()
			continue
		}
		if _, err := k.Windows.RepairWindow(ctx, r.Record); err != nil { // an ended maintenance may be back with it
			return err
		}
		k.Log.WithField("host", r.Host).Warn("the record reappeared although the host is back in service: deleted")
		if err := k.Facts.Records.Delete(ctx, r); err != nil {
			return err
		}
	}
	return nil
}
