package supervisor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// recordCache holds the records as last read, and tracks their appearance and disappearance. It is safe for concurrent
// use.
type recordCache struct {
	mu      sync.Mutex
	records []record.Stored
	// read is when the records were last read, and reads is the number of reads.
	read  time.Time
	reads int
	// quiet is when the store last reported no change. unchanged is the last such time before the store reported a
	// change; only that report proves that the store detects changes.
	quiet, unchanged time.Time
	// appeared is when this process saw each fencing appear in the records. Entries outlive their records, because a
	// record may reappear in the CIB.
	appeared map[fencing]history.FirstSeen
	// returned holds the last marker of each record whose host has returned to service. The CIB may roll back and show
	// the record again, although the host is alive.
	returned   map[outageID]record.NovaMarker
	reappeared []record.Stored // records that such a rollback has brought back
	// vanished holds the last seen value of each record that has disappeared from the CIB, until it has been compared
	// with Nova. onVanish is signalled for each.
	vanished map[string]record.Stored
	onVanish loop.Wakeup
	// changedAt is when a record was last seen to change, or was about to; see reserveWrite.
	changedAt time.Time
}

func newRecordCache() *recordCache {
	return &recordCache{appeared: map[fencing]history.FirstSeen{}, returned: map[outageID]record.NovaMarker{},
		vanished: map[string]record.Stored{}, onVanish: make(loop.Wakeup, 1)}
}

// outageID identifies an outage: the time from a host's first fencing until its return to service. One record covers
// all of it.
type outageID struct{ host, id string }

func outageOf(r record.Record) outageID { return outageID{r.Host, r.ID} }

// fencing identifies one fencing of a host.
type fencing struct {
	outageID
	gen   int
	since int64
}

func fencingOf(r record.Record) fencing { return fencing{outageOf(r), r.Gen, r.Since.Unix()} }

// update stores freshly read records, and remembers those that have disappeared. queriedAt is when the query started,
// and now is when it returned. The result omits reappeared records of hosts that have returned to service; see
// deleteReappeared.
func (k *recordCache) update(records []record.Stored, queriedAt, now time.Time) []record.Stored {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reads++
	if !slices.EqualFunc(records, k.records, func(a, b record.Stored) bool { return a.Record == b.Record }) {
		k.changedAt = now
	}
	if k.unchanged.After(k.read) {
		k.read = k.unchanged
	}
	for _, r := range records {
		if _, known := k.appeared[fencingOf(r.Record)]; !known {
			k.appeared[fencingOf(r.Record)] = history.FirstSeen{After: k.read, Before: now}
			// If a host dies while its old record has reappeared, the hook continues from that record's generation.
			delete(k.returned, outageOf(r.Record))
		}
	}
	k.read = queriedAt
	for _, r := range k.records {
		// Between two reads, a host may return to service and get the record of its next outage.
		next, found := store.Find(records, r.Host)
		if r.Err != nil || found && (next.Err != nil || next.ID == r.ID) {
			continue
		}
		if !r.Unfinished() {
			k.returned[outageOf(r.Record)] = r.NovaMarker()
		}
		if !found && r.Request != record.RequestForget {
			k.vanished[r.Host] = r
			k.onVanish.Signal()
		}
	}
	k.reappeared, k.records = nil, nil
	for _, r := range records {
		if then, known := k.returned[outageOf(r.Record)]; known && r.Err == nil && !r.NovaMarker().LaterThan(then) {
			k.reappeared = append(k.reappeared, r)
			continue
		}
		k.records = append(k.records, r)
	}
	return k.records
}

// onNotification records whether the store has detected a change since its previous notification.
func (k *recordCache) onNotification(changed bool, now time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if changed {
		k.unchanged = k.quiet
	} else {
		k.quiet = now
	}
}

// all returns the records as last read. The caller must not modify them.
func (k *recordCache) all() []record.Stored {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.records
}

// lastRead returns the time of the last read and the number of reads.
func (k *recordCache) lastRead() (at time.Time, reads int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.read, k.reads
}

// reappearedRecords returns the records that are in the CIB again although their hosts have returned to service.
func (k *recordCache) reappearedRecords() []record.Stored {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.reappeared
}

// reserveWrite reports whether no record has changed for writeSpacing. If so, it counts the caller's write as a change.
func (k *recordCache) reserveWrite(now time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if now.Sub(k.changedAt) < writeSpacing {
		return false
	}
	k.changedAt = now
	return true
}

// vanishedRecords returns the records that have disappeared and were not compared with Nova yet, ordered by host.
func (k *recordCache) vanishedRecords() []record.Stored {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.SortedFunc(maps.Values(k.vanished), func(a, b record.Stored) int { return cmp.Compare(a.Host, b.Host) })
}

// dropVanished forgets vanished records that have been restored, or were deleted on purpose.
func (k *recordCache) dropVanished(records []record.Stored) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range records {
		if k.vanished[r.Host].Record == r.Record {
			delete(k.vanished, r.Host)
		}
	}
}

// forgetReturn forgets that r's host has returned to service.
func (k *recordCache) forgetReturn(r record.Record) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.returned, outageOf(r))
}

// firstSeen returns when this process saw the fencing of a record appear.
func (k *recordCache) firstSeen(r record.Record) history.FirstSeen {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.appeared[fencingOf(r)]
}

// fencedBy returns the latest time, by this machine's clock, at which r's host can have been fenced. fencedAt may be
// earlier by the interval between two reads. Without such an interval, the two are equal.
func (s *Supervisor) fencedBy(r record.Record) time.Time {
	if seen := s.cache.firstSeen(r); !seen.After.IsZero() && (r.StampedBy == "" || r.StampedBy != s.Machine) {
		return seen.Before
	}
	return s.fencedAt(r)
}

// fencedAt returns the earliest moment, by this machine's clock, at which the host of a record can have been fenced.
func (s *Supervisor) fencedAt(r record.Record) time.Time {
	switch seen := s.cache.firstSeen(r); {
	case r.StampedBy == s.Machine && r.StampedBy != "", seen.After.IsZero() && r.Since.Before(seen.Before):
		return r.Since
	case seen.After.IsZero():
		return seen.Before
	default:
		return seen.After
	}
}

// deleteReappeared deletes the records that a rollback of the CIB has brought back after their hosts returned to
// service. A host that is still forced down, or disabled by nova-evac, has not returned, and keeps its record. So does
// one whose record reports instances that are down: the watch deletes that once they run.
func (s *Supervisor) deleteReappeared(ctx context.Context) error {
	reappeared := s.cache.reappearedRecords()
	if len(reappeared) == 0 {
		return nil
	}
	services, err := s.Nova.Services(ctx)
	if err != nil {
		return err
	}
	for _, r := range reappeared {
		outOfService := slices.ContainsFunc(servicesOf(s.cloud(services), r.Record), nova.Service.OutOfService)
		if r.ReportsGuestsDown() || outOfService {
			s.cache.forgetReturn(r.Record)
			s.reread()
			continue
		}
		s.Log.WithField("host", r.Host).Warn("the record reappeared although the host is back in service: deleted")
		if err := s.Records.Delete(ctx, r); err != nil {
			return err
		}
	}
	return nil
}
