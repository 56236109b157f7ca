// Package store keeps evacuation records: in the configuration section of Pacemaker's CIB, accessed through cibadmin,
// or in a locked file on a machine without a cluster.
//
// A record is updated only by compare-and-swap on its whole value, and created only if none exists, so two writers
// never overwrite each other. This guarantee holds within one cluster partition, not across partitions: Pacemaker
// accepts writes without quorum, and keeps the CIB with the higher epoch when partitions merge. Callers must
// therefore check quorum before they act.
package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Records is a store of records. Its methods are named as in ClusterLabs' go-pacemaker
// (query, subscribe), so that a libcib backend could implement it.
type Records interface {
	// Query returns all records, ordered by host.
	Query(ctx context.Context) ([]record.Stored, error)
	// Create stores a record for a host that has none, or fails with ErrExists.
	Create(ctx context.Context, r record.Record) (record.Stored, error)
	// Replace stores r if the stored value is still exactly old, and fails with ErrConflict otherwise.
	Replace(ctx context.Context, old record.Stored, r record.Record) (record.Stored, error)
	// Delete removes the record if its value is still exactly old, and fails with ErrConflict if it has changed.
	// Deleting a record that no longer exists is not an error.
	Delete(ctx context.Context, old record.Stored) error
	// Subscribe blocks until ctx is done. It calls notify(true) when the records may have changed, in which case the
	// subscriber must query them, and notify(false) every few seconds while nothing changes. Notifications may be
	// spurious, late or coalesced. A change may also be missed, so subscribers must still poll occasionally.
	Subscribe(ctx context.Context, notify func(changed bool))
}

// Store holds the records, the maintenance windows, the verifications and the notes.
type Store interface {
	Records
	Disarmings
	Verifications
	Sharings
	Notes
}

// Sentinel errors of a store. Test for them with errors.Is.
var (
	// ErrExists means that the host already has a record.
	ErrExists = errors.New("the host already has a record")
	// ErrConflict means that the stored value is not the expected one. The caller must query again.
	ErrConflict = errors.New("the record was changed concurrently")
	// ErrUnavailable means that the store is unreachable or timed out. A write that failed with this error may still
	// have been applied.
	ErrUnavailable = errors.New("cannot access the records")
)

// Find returns the record stored under exactly the name host, and whether there is one.
func Find(records []record.Stored, host string) (record.Stored, bool) {
	for n := range records {
		if records[n].Host == host {
			return records[n], true
		}
	}
	return record.Stored{}, false
}

// maxAttempts limits the compare-and-swap attempts of Modify. Each failed attempt means that another writer
// succeeded.
const maxAttempts = 50

// Modify updates the record of host by compare-and-swap, retrying on conflict. change receives the stored record
// (found is false if there is none) and returns the record to store, or false to skip the write. Modify returns the
// resulting stored record, and whether it wrote it.
func Modify(ctx context.Context, store Records, host string,
	change func(r record.Stored, found bool) (record.Record, bool)) (record.Stored, bool, error) {
	for range maxAttempts {
		all, err := store.Query(ctx)
		if err != nil {
			return record.Stored{}, false, err
		}
		old, found := Find(all, host)
		next, write := change(old, found)
		if !write {
			return old, false, nil
		}
		var s record.Stored
		if found {
			s, err = store.Replace(ctx, old, next)
		} else {
			s, err = store.Create(ctx, next)
		}
		if errors.Is(err, ErrConflict) || errors.Is(err, ErrExists) {
			continue
		}
		return s, err == nil, err
	}
	return record.Stored{}, false, fmt.Errorf("write the record of host %s: %w, %d times in a row", host, ErrConflict,
		maxAttempts)
}

// Plugged returns the records of the host that a fence device was called for. plug is the host's name at the fence
// device; node is its name in the cluster, or empty if that equals plug.
func Plugged(all []record.Stored, plug, node string) []record.Stored {
	return lists.Without(all, func(r record.Stored) bool {
		return r.Host != plug && r.NodeName() != cmp.Or(node, plug)
	})
}

// NoteFenced records that a host is known to be powered off, and returns its record and whether it was written. See
// Plugged for plug and node. Repeated calls for the same fencing change nothing. A malformed record is replaced,
// keeping the fields that can be parsed.
func NoteFenced(ctx context.Context, store Records, plug, node string, now record.Stamp) (record.Stored, bool, error) {
	return NoteFencedFor(ctx, store, plug, node, now, record.CauseUnknown, record.FoundUnknown)
}

// NoteFencedFor is NoteFenced with the cause of the fencing, and how that has found the power.
func NoteFencedFor(
	ctx context.Context, store Records, plug, node string, now record.Stamp, cause record.Cause, power record.PowerFound,
) (record.Stored, bool, error) {
	return modifyPlugged(ctx, store, plug, node, func(host string, s record.Stored, found bool) (record.Record, bool) {
		node := cmp.Or(node, plug)
		if node == host {
			node = ""
		}
		switch {
		case !found:
			return record.NewlyFenced(host, node, now).WithCause(cause).WithFound(power), true
		case s.Err != nil:
			return s.FencedUnreadable(node, now).WithFound(s.FoundAfter(power)), true
		}
		next, changed := s.FencedAgain(node, now)
		if next.Gen > s.Gen && !s.Unfinished() { // otherwise the first fencing counts, which the owner may have yet to judge
			next = next.WithCause(cause)
		}
		next = next.WithFound(s.FoundAfter(power))
		return next, changed || next.Found != s.Found
	})
}

// NotePowerOn records that a fenced host was powered on, and returns its record and whether it was written. It does
// nothing if the host has no record, or a malformed one.
func NotePowerOn(ctx context.Context, store Records, plug, node string, now time.Time) (record.Stored, bool, error) {
	return modifyPlugged(ctx, store, plug, node, func(_ string, s record.Stored, found bool) (record.Record, bool) {
		if !found || s.Err != nil {
			return s.Record, false
		}
		return s.WithPowerSeen(record.PowerOn, now)
	})
}

// modifyPlugged applies change to every record of the host that a fence device was called for, and returns the
// resulting stored record; of several, it prefers one with an owner.
//
// A host normally has one record, under the name by which it was first recorded. If it has none, change is called to
// create one under plug. The same happens if its record is held because the name matches no unique Nova host: an
// operator may have corrected the host map since.
func modifyPlugged(ctx context.Context, store Records, plug, node string,
	change func(host string, r record.Stored, found bool) (record.Record, bool),
) (result record.Stored, written bool, err error) {
	all, err := store.Query(ctx)
	if err != nil {
		return record.Stored{}, false, err
	}
	var hosts []string
	recorded := false
	for _, r := range Plugged(all, plug, node) {
		hosts = append(hosts, r.Host)
		recorded = recorded || r.Host == plug || r.Hold != record.HeldByName
	}
	if !recorded {
		hosts = append(hosts, plug)
	}
	for _, host := range hosts {
		s, changed, err := Modify(ctx, store, host, func(s record.Stored, found bool) (record.Record, bool) {
			return change(host, s, found)
		})
		if err != nil {
			return record.Stored{}, false, err
		}
		if result.Host == "" || s.Owner != "" || host == plug && result.Owner == "" {
			result = s
		}
		written = written || changed
	}
	return result, written, nil
}

// bulkStore is a store that rewrites all its records on every update: File or Memory.
type bulkStore interface {
	// update atomically replaces the records with the result of change. If change fails, nothing is written.
	update(ctx context.Context, change func([]record.Stored) ([]record.Stored, error)) error
}

func create(ctx context.Context, store bulkStore, r record.Record) (record.Stored, error) {
	if err := record.CheckHost(r.Host); err != nil {
		return record.Stored{}, err
	}
	added := record.ParseStored(r.Host, r.Encode())
	return added, store.update(ctx, func(records []record.Stored) ([]record.Stored, error) {
		if _, found := Find(records, r.Host); found {
			return nil, fmt.Errorf("create the record of host %s: %w", r.Host, ErrExists)
		}
		return append(records, added), nil
	})
}

func replace(ctx context.Context, store bulkStore, old record.Stored, r record.Record) (record.Stored, error) {
	changed := record.ParseStored(old.Host, r.Encode())
	return changed, store.update(ctx, func(records []record.Stored) ([]record.Stored, error) {
		n := slices.IndexFunc(records, func(s record.Stored) bool { return s.Host == old.Host && s.Raw() == old.Raw() })
		if n < 0 {
			return nil, fmt.Errorf("write the record of host %s: %w", old.Host, ErrConflict)
		}
		records[n] = changed
		return records, nil
	})
}

func remove(ctx context.Context, store bulkStore, old record.Stored) error {
	return store.update(ctx, func(records []record.Stored) ([]record.Stored, error) {
		if s, found := Find(records, old.Host); found && s.Raw() != old.Raw() {
			return nil, fmt.Errorf("delete the record of host %s: %w", old.Host, ErrConflict)
		}
		return slices.DeleteFunc(records, func(s record.Stored) bool { return s.Host == old.Host }), nil
	})
}

func sortByHost(records []record.Stored) {
	slices.SortFunc(records, func(a, b record.Stored) int { return strings.Compare(a.Host, b.Host) })
}
