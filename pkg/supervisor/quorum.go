package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// leaseDuration is how long a confirmation of quorum is valid. If the cluster stops responding, quorum may be lost.
	leaseDuration = 3 * time.Second
	// leaseRenewInterval is the interval between quorum queries while this supervisor has claims.
	leaseRenewInterval = time.Second
)

// Reasons why this node has no lease, other than a failed query.
var (
	errNotSeenYet  = errors.New("it has not queried the cluster yet")
	errNoQuorum    = errors.New("its partition has no quorum")
	errQuorumGoing = errors.New("quorum was lost while it claimed a host")
)

// quorumLease is this node's permission to change the cloud, granted while its partition has quorum.
type quorumLease struct {
	mu      sync.Mutex
	granted time.Time // when the last query that confirmed quorum started
	refusal error     // why the lease is revoked, or nil
}

// CheckQuorum returns an error unless quorum was confirmed within leaseDuration and not revoked since. It does no I/O,
// and is called before every mutating request and every write.
func (s *Supervisor) CheckQuorum() error {
	s.lease.mu.Lock()
	defer s.lease.mu.Unlock()
	if s.lease.refusal != nil {
		return fmt.Errorf("this node must not act: %w", s.lease.refusal)
	}
	if age := s.Now().Sub(s.lease.granted); age > leaseDuration {
		return fmt.Errorf("this node must not act: the cluster has not responded for %v", age.Round(time.Second))
	}
	return nil
}

// ensureQuorum is like CheckQuorum, but queries the cluster if the lease is not valid. It is for work without a claim.
func (s *Supervisor) ensureQuorum(ctx context.Context) error {
	if s.CheckQuorum() == nil {
		return nil
	}
	_, err := s.quorum.get(ctx)
	return err
}

func (s *Supervisor) queryQuorum(ctx context.Context) (bool, error) {
	queriedAt := s.Now()
	quorum, err := s.Members.Quorum(ctx)
	if err == nil && !quorum {
		err = errNoQuorum
	}
	if err != nil {
		s.revokeLease(ctx, err)
		return false, err
	}
	s.lease.mu.Lock()
	regained := s.lease.refusal != nil
	s.lease.granted, s.lease.refusal = queriedAt, nil
	s.lease.mu.Unlock()
	if regained {
		s.Log.Info("this controller may act: the cluster has quorum")
	}
	return true, nil
}

// revokeLease revokes the lease, unless the failure is due to the supervisor stopping.
func (s *Supervisor) revokeLease(ctx context.Context, why error) {
	if ctx.Err() != nil {
		return
	}
	s.lease.mu.Lock()
	changed := s.lease.refusal == nil || s.lease.refusal.Error() != why.Error()
	s.lease.refusal = why
	s.lease.mu.Unlock()
	if changed {
		s.Log.Warnf("this controller must not act: %v", why)
	}
}

// renewLease queries quorum every second while this supervisor has claims. The main loop cannot do that, because it may
// block for longer than a lease lasts.
func (s *Supervisor) renewLease(ctx context.Context) {
	for range loop.Every(ctx, leaseRenewInterval, loop.AfterInterval) {
		if s.claims.count() > 0 {
			_, _ = s.quorum.get(ctx) // CheckQuorum reports the result
		}
	}
}

// quorateRecords wraps the store for this supervisor. It writes only with a valid lease, because Pacemaker also accepts
// writes without quorum. Concurrent callers of Query share one query.
type quorateRecords struct {
	store.Store
	s       *Supervisor
	queries *sharedQuery[[]record.Stored]
}

func (p quorateRecords) Create(ctx context.Context, r record.Record) (record.Stored, error) {
	if err := p.s.ensureQuorum(ctx); err != nil {
		return record.Stored{}, err
	}
	created, err := p.Store.Create(ctx, r)
	return created, p.outdated(err)
}

func (p quorateRecords) Replace(ctx context.Context, old record.Stored, r record.Record) (record.Stored, error) {
	if err := p.s.ensureQuorum(ctx); err != nil {
		return record.Stored{}, err
	}
	replaced, err := p.Store.Replace(ctx, old, r)
	return replaced, p.outdated(err)
}

func (p quorateRecords) Delete(ctx context.Context, old record.Stored) error {
	if err := p.s.ensureQuorum(ctx); err != nil {
		return err
	}
	return p.outdated(p.Store.Delete(ctx, old))
}

// outdated returns err, and triggers a read of the records if err shows that they have changed.
func (p quorateRecords) outdated(err error) error {
	if errors.Is(err, store.ErrConflict) || errors.Is(err, store.ErrExists) {
		p.s.reread()
	}
	return err
}

func (p quorateRecords) Query(ctx context.Context) ([]record.Stored, error) {
	records, err := p.queries.get(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	return slices.Clone(records), err
}
