// Package cib keeps the records of evacuations: in the configuration section of
// Pacemaker's CIB, reached through cibadmin, or in a locked file on a machine
// without a cluster.
//
// A record is changed only by compare-and-swap on its whole value, and created
// only if there is none, so that two writers never overwrite one another.
// This holds within one partition of the cluster. It does not hold across
// partitions: Pacemaker takes writes without quorum, and at the merge it keeps the
// CIB with the higher epoch. So callers check the quorum before they act.
package cib

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Records is a store of records. Its methods are named as in ClusterLabs' go-pacemaker
// (query, subscribe), so that a libcib backend could implement it.
type Records interface {
	// Query returns all records, ordered by host.
	Query(ctx context.Context) ([]Stored, error)
	// Create stores a record for a host that has none, or fails with ErrExists.
	Create(ctx context.Context, r record.Record) (Stored, error)
	// Replace puts r in the place of exactly old, or fails with ErrConflict.
	Replace(ctx context.Context, old Stored, r record.Record) (Stored, error)
	// Delete removes exactly old, or fails with ErrConflict where another value stands
	// there. A record that is gone already is no error.
	Delete(ctx context.Context, old Stored) error
	// Subscribe calls told until ctx ends, and returns then. changed is true if the records may
	// have changed: then the subscriber has to query. Every few seconds told hears that nothing
	// has changed since the last call. told may be called for nothing, late, or once for several
	// changes. A change may also go by unseen, so subscribers query now and then all the same.
	Subscribe(ctx context.Context, told func(changed bool))
}

// Stored is a record as it stands in the store.
type Stored struct {
	record.Record
	// Err is not nil if the stored value cannot be read as a record. Host is
	// set in any case, and the other fields as far as they could be read.
	Err error

	raw string
}

// Errors on which callers decide. Test them with errors.Is.
var (
	// ErrExists: the host has a record already.
	ErrExists = errors.New("the host has a record already")
	// ErrConflict: the store has another value than the caller expected. The caller has to query again.
	ErrConflict = errors.New("the record was changed by somebody else")
	// ErrUnavailable: the store cannot be reached, or did not answer in time. A write
	// that failed with this error may have happened all the same.
	ErrUnavailable = errors.New("cannot reach the records")
)

// Find returns the record of host.
func Find(records []Stored, host string) (Stored, bool) {
	for _, s := range records {
		if s.Host == host {
			return s, true
		}
	}
	return Stored{}, false
}

// tries is how often Modify tries its compare-and-swap. Each
// failure means that another writer's change went through.
const tries = 50

// Modify changes the record of host by compare-and-swap, and retries on a conflict. change gets the stored
// record; found is false if there is none. change returns the record to store, or false if nothing has to
// be written. Modify returns the record that is in the store afterwards, and whether it was written.
func Modify(ctx context.Context, store Records, host string,
	change func(r Stored, found bool) (record.Record, bool)) (Stored, bool, error) {
	for range tries {
		all, err := store.Query(ctx)
		if err != nil {
			return Stored{}, false, err
		}
		old, found := Find(all, host)
		next, write := change(old, found)
		if !write {
			return old, false, nil
		}
		var s Stored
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
	return Stored{}, false, fmt.Errorf("write the record of host %s: %w, %d times in a row", host, ErrConflict, tries)
}

// Plugged returns the records of the host for which a fence device is called. plug is the
// device's name of the host. node is the cluster's name of it; empty: it is the same.
func Plugged(all []Stored, plug, node string) []Stored {
	return slices.DeleteFunc(slices.Clone(all), func(r Stored) bool {
		return r.Host != plug && r.NodeName() != cmp.Or(node, plug)
	})
}

// NoteFenced records that a host is off for sure (see Plugged for plug and node). Repeated calls for one fencing
// change nothing. A malformed record is replaced, and what can be read of it is kept.
func NoteFenced(ctx context.Context, store Records, plug, node string, now record.Stamp) (Stored, bool, error) {
	return note(ctx, store, plug, node, func(host string, s Stored, found bool) (record.Record, bool) {
		node := cmp.Or(node, plug)
		if node == host {
			node = ""
		}
		switch {
		case !found:
			return record.NewlyFenced(host, node, now), true
		case s.Err != nil:
			return s.FencedUnreadable(node, now), true
		}
		return s.FencedAgain(node, now)
	})
}

// NoteBack records that a host was powered on again; without a record it does nothing.
func NoteBack(ctx context.Context, store Records, plug, node string, now time.Time) (Stored, bool, error) {
	return note(ctx, store, plug, node, func(_ string, s Stored, found bool) (record.Record, bool) {
		if !found || s.Err != nil {
			return s.Record, false
		}
		return s.WithPowerSeen(record.PowerOn, now)
	})
}

// note changes all records of the host for which a fence device is called. A host has one record,
// under the name by which it was first recorded. If there is none, change is asked for one under
// the plug. It is also asked for that if the host's record waits because nobody knows which host
// in Nova has its name: an operator may have corrected the host map since. note returns the
// record that is in the store afterwards; if there are several, the one with an owner.
func note(ctx context.Context, store Records, plug, node string,
	change func(host string, r Stored, found bool) (record.Record, bool)) (noted Stored, written bool, err error) {
	all, err := store.Query(ctx)
	if err != nil {
		return Stored{}, false, err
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
		s, changed, err := Modify(ctx, store, host, func(s Stored, found bool) (record.Record, bool) {
			return change(host, s, found)
		})
		if err != nil {
			return Stored{}, false, err
		}
		if noted.Host == "" || s.Owner != "" || host == plug && noted.Owner == "" {
			noted = s
		}
		written = written || changed
	}
	return noted, written, nil
}

// whole is a store that is written as a whole: a File or a Memory.
type whole interface {
	// update replaces the records by what change returns. If change fails, the records stay as they are.
	update(ctx context.Context, change func([]Stored) ([]Stored, error)) error
}

func create(ctx context.Context, in whole, r record.Record) (Stored, error) {
	if err := record.CheckHost(r.Host); err != nil {
		return Stored{}, err
	}
	added := stored(r.Host, r.Encode())
	return added, in.update(ctx, func(records []Stored) ([]Stored, error) {
		if _, found := Find(records, r.Host); found {
			return nil, fmt.Errorf("create the record of host %s: %w", r.Host, ErrExists)
		}
		return append(records, added), nil
	})
}

func replace(ctx context.Context, in whole, old Stored, r record.Record) (Stored, error) {
	changed := stored(old.Host, r.Encode())
	return changed, in.update(ctx, func(records []Stored) ([]Stored, error) {
		n := slices.IndexFunc(records, func(s Stored) bool { return s.Host == old.Host && s.raw == old.raw })
		if n < 0 {
			return nil, fmt.Errorf("write the record of host %s: %w", old.Host, ErrConflict)
		}
		records[n] = changed
		return records, nil
	})
}

func remove(ctx context.Context, from whole, old Stored) error {
	return from.update(ctx, func(records []Stored) ([]Stored, error) {
		if s, found := Find(records, old.Host); found && s.raw != old.raw {
			return nil, fmt.Errorf("delete the record of host %s: %w", old.Host, ErrConflict)
		}
		return slices.DeleteFunc(records, func(s Stored) bool { return s.Host == old.Host }), nil
	})
}

func stored(host, value string) Stored {
	r, err := record.Parse(host, value)
	return Stored{Record: r, Err: err, raw: value}
}

func sortByHost(records []Stored) {
	slices.SortFunc(records, func(a, b Stored) int { return strings.Compare(a.Host, b.Host) })
}
