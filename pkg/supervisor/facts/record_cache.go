package facts

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// WriteSpacing is how long no record of any host must have changed before anything is written that is only for people.
// Each write makes Pacemaker's scheduler start over.
const WriteSpacing = 3 * time.Second

// RecordCache holds the records as last read, and tracks their appearance and disappearance. It is safe for concurrent
// use.
type RecordCache struct {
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
	appeared map[Fencing]history.FirstSeen
	// returned holds the last marker of each record whose host has returned to service. The CIB may roll back and show
	// the record again, although the host is alive.
	returned   map[outageID]record.NovaMarker
	reappeared []record.Stored // records that such a rollback has brought back
	// vanished holds the last seen value of each record that has disappeared from the CIB, until it has been compared
	// with Nova.
	vanished map[string]record.Stored
	// OnVanish is signalled for each record that disappears.
	OnVanish loop.Wakeup
	// changedAt is when a record was last seen to change, or was about to; see Facts.ReserveWrite.
	changedAt time.Time
}

func newRecordCache() *RecordCache {
	return &RecordCache{appeared: map[Fencing]history.FirstSeen{}, returned: map[outageID]record.NovaMarker{},
		vanished: map[string]record.Stored{}, OnVanish: make(loop.Wakeup, 1)}
}

// outageID identifies an outage: the time from a host's first fencing until its return to service. One record covers
// all of it.
type outageID struct{ host, id string }

func outageOf(r record.Record) outageID { return outageID{r.Host, r.ID} }

// Fencing identifies one fencing of a host.
type Fencing struct {
	outageID
	gen   int
	since int64
}

// FencingOf returns the fencing that r describes. The result is comparable.
func FencingOf(r record.Record) Fencing { return Fencing{outageOf(r), r.Gen, r.Since.Unix()} }

// Update stores freshly read records, and remembers those that have disappeared. queriedAt is when the query started,
// and now is when it returned. The result omits reappeared records of hosts that have returned to service; see
// Reappeared.
func (k *RecordCache) Update(records []record.Stored, queriedAt, now time.Time) []record.Stored {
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
		if _, known := k.appeared[FencingOf(r.Record)]; !known {
			k.appeared[FencingOf(r.Record)] = history.FirstSeen{After: k.read, Before: now}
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
			k.OnVanish.Signal()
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

// OnNotification records whether the store has detected a change since its previous notification.
func (k *RecordCache) OnNotification(changed bool, now time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if changed {
		k.unchanged = k.quiet
	} else {
		k.quiet = now
	}
}

// LastRead returns the time of the last read and the number of reads.
func (k *RecordCache) LastRead() (at time.Time, reads int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.read, k.reads
}

// Reappeared returns the records that are in the CIB again although their hosts have returned to service.
func (k *RecordCache) Reappeared() []record.Stored {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.reappeared
}

// Vanished returns the records that have disappeared and were not compared with Nova yet, ordered by host.
func (k *RecordCache) Vanished() []record.Stored {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.SortedFunc(maps.Values(k.vanished), func(a, b record.Stored) int { return cmp.Compare(a.Host, b.Host) })
}

// DropVanished forgets vanished records that have been restored, or were deleted on purpose.
func (k *RecordCache) DropVanished(records []record.Stored) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range records {
		if k.vanished[r.Host].Record == r.Record {
			delete(k.vanished, r.Host)
		}
	}
}

// ForgetReturn forgets that r's host has returned to service.
func (k *RecordCache) ForgetReturn(r record.Record) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.returned, outageOf(r))
}

// FirstSeen returns when this process saw the fencing of a record appear.
func (k *RecordCache) FirstSeen(r record.Record) history.FirstSeen {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.appeared[FencingOf(r)]
}

// FencedBy returns the latest time, by this machine's clock, at which r's host can have been fenced. FencedAt may be
// earlier by the interval between two reads. Without such an interval, the two are equal.
func (f *Facts) FencedBy(r record.Record) time.Time {
	if seen := f.Cache.FirstSeen(r); !seen.After.IsZero() && (r.StampedBy == "" || r.StampedBy != f.Machine) {
		return seen.Before
	}
	return f.FencedAt(r)
}

// FencedAt returns the earliest moment, by this machine's clock, at which the host of a record can have been fenced.
func (f *Facts) FencedAt(r record.Record) time.Time {
	switch seen := f.Cache.FirstSeen(r); {
	case r.StampedBy == f.Machine && r.StampedBy != "", seen.After.IsZero() && r.Since.Before(seen.Before):
		return r.Since
	case seen.After.IsZero():
		return seen.Before
	default:
		return seen.After
	}
}

// CachedRecords returns the records as last read. The caller must not modify them.
func (f *Facts) CachedRecords() []record.Stored {
	f.Cache.mu.Lock()
	defer f.Cache.mu.Unlock()
	return f.Cache.records
}

// Reads returns how often the records were read. A change of the CIB causes a read.
func (f *Facts) Reads() int {
	_, reads := f.Cache.LastRead()
	return reads
}

// Reread has the main loop read the records again. It does not wait for that.
func (f *Facts) Reread() { f.Wakeup.Signal() }

// ReserveWrite reports whether no record has changed for WriteSpacing. If so, it counts the caller's write as a change.
func (f *Facts) ReserveWrite() bool {
	k, now := f.Cache, f.Now()
	k.mu.Lock()
	defer k.mu.Unlock()
	if now.Sub(k.changedAt) < WriteSpacing {
		return false
	}
	k.changedAt = now
	return true
}
