package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
)

const (
	// leaseDuration is how long the cluster's permission lasts. If the cluster stops answering, quorum may be lost.
	leaseDuration = 3 * time.Second
	// leaseRenewInterval is the pause between two questions while there is work.
	leaseRenewInterval = time.Second
)

// Why a node must not act, besides that the cluster could not be asked.
var (
	errNotSeenYet  = errors.New("it has not asked the cluster yet")
	errNoQuorum    = errors.New("its partition has no quorum")
	errQuorumGoing = errors.New("quorum was lost while it claimed a host")
)

// quorumLease is the cluster's permission for this node to act on the cloud: its partition has quorum.
type quorumLease struct {
	mu      sync.Mutex
	granted time.Time // when the cluster was last asked and said yes
	refusal error     // why this node must not act; nil if it may
}

// CheckQuorum returns an error if this node must not act on the cloud. It asks nobody, and is called before every request that
// changes something and before every write.
func (s *Supervisor) CheckQuorum() error {
	s.lease.mu.Lock()
	defer s.lease.mu.Unlock()
	if s.lease.refusal != nil {
		return fmt.Errorf("this node must not act: %w", s.lease.refusal)
	}
	if age := s.Now().Sub(s.lease.granted); age > leaseDuration {
		return fmt.Errorf("this node must not act: the cluster has not answered for %v", age.Round(time.Second))
	}
	return nil
}

// ensureQuorum is May, but asks the cluster if the last answer is too old. It is for work without a claim.
func (s *Supervisor) ensureQuorum(ctx context.Context) error {
	if s.CheckQuorum() == nil {
		return nil
	}
	_, err := s.quorum.get(ctx)
	return err
}

func (s *Supervisor) queryQuorum(ctx context.Context) (bool, error) {
	asked := s.Now()
	quorum, err := s.Members.Quorum(ctx)
	if err == nil && !quorum {
		err = errNoQuorum
	}
	if err != nil {
		s.revokeLease(ctx, err)
		return false, err
	}
	s.lease.mu.Lock()
	again := s.lease.refusal != nil
	s.lease.granted, s.lease.refusal = asked, nil
	s.lease.mu.Unlock()
	if again {
		s.Log.Info("this controller may act: the cluster has quorum")
	}
	return true, nil
}

// revokeLease withdraws the permit, unless the failure came because the supervisor is stopping.
func (s *Supervisor) revokeLease(ctx context.Context, why error) {
	if ctx.Err() != nil {
		return
	}
	s.lease.mu.Lock()
	news := s.lease.refusal == nil || s.lease.refusal.Error() != why.Error()
	s.lease.refusal = why
	s.lease.mu.Unlock()
	if news {
		s.Log.Warnf("this controller must not act: %v", why)
	}
}

// renewLease asks the cluster every second while this supervisor has claims. The loop cannot do that: it may wait for
// an answer for longer than a permit lasts.
func (s *Supervisor) renewLease(ctx context.Context) {
	for range every(ctx, leaseRenewInterval, afterInterval) {
		if s.claims.count() > 0 {
			_, _ = s.quorum.get(ctx) // May has the result
		}
	}
}

// quorateRecords is the store for this supervisor. It writes only with a permit, because Pacemaker takes writes without
// quorum, too. Each record that it writes says whether the parameters leave instances on their host. One query serves
// all who ask at the same time.
type quorateRecords struct {
	cib.Records
	s       *Supervisor
	queries *sharedQuery[[]cib.Stored]
}

func (p quorateRecords) Create(ctx context.Context, r record.Record) (cib.Stored, error) {
	if err := p.s.ensureQuorum(ctx); err != nil {
		return cib.Stored{}, err
	}
	created, err := p.Records.Create(ctx, r)
	return created, p.outdated(err)
}

func (p quorateRecords) Replace(ctx context.Context, old cib.Stored, r record.Record) (cib.Stored, error) {
	if err := p.s.ensureQuorum(ctx); err != nil {
		return cib.Stored{}, err
	}
	replaced, err := p.Records.Replace(ctx, old, r)
	return replaced, p.outdated(err)
}

func (p quorateRecords) Delete(ctx context.Context, old cib.Stored) error {
	if err := p.s.ensureQuorum(ctx); err != nil {
		return err
	}
	return p.outdated(p.Records.Delete(ctx, old))
}

// outdated has the records read again if a write has failed because they had changed.
func (p quorateRecords) outdated(err error) error {
	if errors.Is(err, cib.ErrConflict) || errors.Is(err, cib.ErrExists) {
		p.s.reread()
	}
	return err
}

func (p quorateRecords) Query(ctx context.Context) ([]cib.Stored, error) {
	records, err := p.queries.get(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("%w: %w", cib.ErrUnavailable, err)
	}
	return slices.Clone(records), err
}
