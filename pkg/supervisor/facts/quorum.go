package facts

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
	errNotSeenYet = errors.New("it has not queried the cluster yet")
	// ErrNoQuorum means that the cluster has answered, and this node is in a minority.
	ErrNoQuorum = errors.New("its partition has no quorum")
)

// quorumLease is this node's permission to change the cloud, granted while its partition has quorum.
type quorumLease struct {
	mu      sync.Mutex
	granted time.Time // when the last query that confirmed quorum started
	refusal error     // why the lease is revoked, or nil
}

// CheckQuorum returns an error unless quorum was confirmed within leaseDuration and not revoked since. It does no I/O,
// and is called before every mutating request and every write.
func (f *Facts) CheckQuorum() error {
	f.lease.mu.Lock()
	defer f.lease.mu.Unlock()
	if f.lease.refusal != nil {
		return fmt.Errorf("this node must not act: %w", f.lease.refusal)
	}
	if age := f.Now().Sub(f.lease.granted); age > leaseDuration {
		return fmt.Errorf("this node must not act: the cluster has not responded for %v", age.Round(time.Second))
	}
	return nil
}

// HasLeaseLapsed reports whether this supervisor has claims, and the cluster does not say whether it has quorum.
func (f *Facts) HasLeaseLapsed() bool {
	err := f.CheckQuorum()
	return err != nil && !errors.Is(err, ErrNoQuorum) && f.Claims() > 0
}

// EnsureQuorum is like CheckQuorum, but queries the cluster if the lease is not valid. It is for work without a claim.
func (f *Facts) EnsureQuorum(ctx context.Context) error {
	if f.CheckQuorum() == nil {
		return nil
	}
	return f.ConfirmQuorum(ctx)
}

// ConfirmQuorum queries the cluster even if the lease is valid, and renews or revokes the lease by the answer.
func (f *Facts) ConfirmQuorum(ctx context.Context) error {
	_, err := f.quorum.Get(ctx)
	return err
}

func (f *Facts) queryQuorum(ctx context.Context) (bool, error) {
	queriedAt := f.Now()
	quorum, err := f.Members.Quorum(ctx)
	if err == nil && !quorum {
		err = ErrNoQuorum
	}
	if err != nil {
		f.RevokeLease(ctx, err)
		return false, err
	}
	f.lease.mu.Lock()
	regained := f.lease.refusal != nil
	f.lease.granted, f.lease.refusal = queriedAt, nil
	f.lease.mu.Unlock()
	if regained {
		f.Log.Info("this controller may act: the cluster has quorum")
	}
	return true, nil
}

// RevokeLease revokes the lease, unless the failure is due to the supervisor stopping.
func (f *Facts) RevokeLease(ctx context.Context, why error) {
	if ctx.Err() != nil {
		return
	}
	f.lease.mu.Lock()
	changed := f.lease.refusal == nil || f.lease.refusal.Error() != why.Error()
	f.lease.refusal = why
	f.lease.mu.Unlock()
	if changed {
		f.Log.Warnf("this controller must not act: %v", why)
	}
}

// RenewLease queries quorum every second while this supervisor has claims. The main loop cannot do that, because it may
// block for longer than a lease lasts. hasClaims is as in loop.EveryWhile.
func (f *Facts) RenewLease(ctx context.Context, hasClaims func() <-chan struct{}) {
	for range loop.EveryWhile(ctx, leaseRenewInterval, hasClaims) {
		_ = f.ConfirmQuorum(ctx) // CheckQuorum reports the result
	}
}

// quorateRecords wraps the store for this supervisor. It writes only with a valid lease, because Pacemaker also accepts
// writes without quorum. Concurrent callers of Query share one query.
type quorateRecords struct {
	store.Store
	f       *Facts
	queries *SharedQuery[[]record.Stored]
}

func (p quorateRecords) Create(ctx context.Context, r record.Record) (record.Stored, error) {
	if err := p.f.EnsureQuorum(ctx); err != nil {
		return record.Stored{}, err
	}
	created, err := p.Store.Create(ctx, r)
	return created, p.outdated(err)
}

func (p quorateRecords) Replace(ctx context.Context, old record.Stored, r record.Record) (record.Stored, error) {
	if err := p.f.EnsureQuorum(ctx); err != nil {
		return record.Stored{}, err
	}
	replaced, err := p.Store.Replace(ctx, old, r)
	return replaced, p.outdated(err)
}

func (p quorateRecords) Delete(ctx context.Context, old record.Stored) error {
	if err := p.f.EnsureQuorum(ctx); err != nil {
		return err
	}
	return p.outdated(p.Store.Delete(ctx, old))
}

// outdated returns err, and triggers a read of the records if err shows that they have changed.
func (p quorateRecords) outdated(err error) error {
	if errors.Is(err, store.ErrConflict) || errors.Is(err, store.ErrExists) {
		p.f.Reread()
	}
	return err
}

func (p quorateRecords) Query(ctx context.Context) ([]record.Stored, error) {
	records, err := p.queries.Get(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	return slices.Clone(records), err
}

// Change replaces r by next without a claim. If the record has changed meanwhile, change does nothing: the next round
// sees it.
func (f *Facts) Change(ctx context.Context, r record.Stored, next record.Record) error {
	if _, err := f.Records.Replace(ctx, r, next); err != nil && !errors.Is(err, store.ErrConflict) {
		return err
	}
	return nil
}
