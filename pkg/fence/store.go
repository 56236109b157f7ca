package fence

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// constraintStore is a store that can write a constraint together with a record. cib.Pacemaker implements it.
type constraintStore interface {
	CreateWithConstraint(ctx context.Context, r record.Record, remote, constraint string) (cib.Stored, error)
}

// offStore is the store of one call of off. It saves round trips to the CIB, each of which is a process: it reads the
// records only once before each write, and bans the node in the transaction that creates its record. One change of
// the CIB instead of two also saves Pacemaker a run of its scheduler.
type offStore struct {
	cib.Records
	node   string
	mayBan func() bool
	banned bool // the ban was written together with the record

	cached  []cib.Stored
	isValid bool // cached was read after the last write
}

func (s *offStore) Query(ctx context.Context) (_ []cib.Stored, err error) {
	if !s.isValid {
		s.cached, err = s.Records.Query(ctx)
		s.isValid = err == nil
	}
	return s.cached, err
}

func (s *offStore) Replace(ctx context.Context, old cib.Stored, r record.Record) (cib.Stored, error) {
	s.isValid = false
	return s.Records.Replace(ctx, old, r)
}

// Create falls back on writing the record alone, so that no problem with the ban can fail a fencing.
func (s *offStore) Create(ctx context.Context, r record.Record) (cib.Stored, error) {
	s.isValid = false
	if store, ok := s.Records.(constraintStore); ok && s.mayBan() {
		if stored, err := store.CreateWithConstraint(ctx, r, s.node, cluster.BanConstraint(s.node)); err == nil {
			s.banned = true
			return stored, nil
		}
	}
	return s.Records.Create(ctx, r)
}
