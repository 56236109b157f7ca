package fence

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// constraintStore can write a record and a constraint in one transaction. It is implemented by store.Pacemaker.
type constraintStore interface {
	CreateWithConstraint(ctx context.Context, r record.Record, remote, constraint string) (record.Stored, error)
}

// offStore wraps the record store for one off action, to save round trips to the CIB, each of which starts a process.
// It reads the records only once before each write, and bans the node in the transaction that creates its record.
// Changing the CIB once instead of twice also saves Pacemaker a scheduler run.
type offStore struct {
	store.Records
	node   string
	mayBan func() bool
	banned bool // the ban was written together with the record

	cached     []record.Stored
	cacheValid bool // cached was read after the last write
}

// Query returns the records, from the cache if nothing was written since they were read.
func (s *offStore) Query(ctx context.Context) (_ []record.Stored, err error) {
	if !s.cacheValid {
		s.cached, err = s.Records.Query(ctx)
		s.cacheValid = err == nil
	}
	return s.cached, err
}

// Replace replaces a record and invalidates the cache.
func (s *offStore) Replace(ctx context.Context, old record.Stored, r record.Record) (record.Stored, error) {
	s.cacheValid = false
	return s.Records.Replace(ctx, old, r)
}

// Create writes the record together with the ban, if allowed. It falls back to writing the record alone, so that a
// problem with the ban cannot fail a fencing.
func (s *offStore) Create(ctx context.Context, r record.Record) (record.Stored, error) {
	s.cacheValid = false
	if store, ok := s.Records.(constraintStore); ok && s.mayBan() {
		if stored, err := store.CreateWithConstraint(ctx, r, s.node, cluster.BanConstraint(s.node)); err == nil {
			s.banned = true
			return stored, nil
		}
	}
	return s.Records.Create(ctx, r)
}
