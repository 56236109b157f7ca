package daemon

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// refreshInterval is how often the cluster is queried while something may be changing.
	refreshInterval = 5 * time.Second
	// idleRefreshInterval matters only if a notice of a change was lost.
	idleRefreshInterval = 5 * time.Minute
)

// supervisorState is what a supervisor knows without a query.
type supervisorState interface {
	Status() []status.Host
	Unread() status.Unread
	Warnings() status.Warnings
	Healthy() error
	Degraded() string
}

// snapshots provides what `nova-evac status` shows to the webhook, the metrics and the status page. It adds to the
// supervisor's state what `status` reads from the cluster itself. An idle cluster is hardly ever queried.
type snapshots struct {
	supervisorState
	// census returns nil until the hosts have been checked, and always without a cluster.
	census   func() *status.Census
	disarmed func(context.Context) ([]record.Disarmed, error)
	quorum   func(context.Context) (bool, error)
	// asked returns the hosts in their grace period. It is nil without a cluster, where no query costs anything.
	asked func(context.Context) []status.Host
	// members is used only by run, and only in a cluster.
	members stoppedMembers
	// stale is set if the cluster or the records may have changed.
	stale atomic.Bool

	mu sync.Mutex
	// queried has the results of the queries.
	queried status.Sources
	// knowsWindows and knowsQuorum are true if the last of those queries has been answered.
	knowsWindows, knowsQuorum bool
	// pace has a sample of each round, for the page's estimates.
	pace status.Pace
}

// Snapshot returns the current state. It does not block.
func (s *snapshots) Snapshot() status.Snapshot {
	unread := s.Unread() // first, so that the entries are at least as new
	s.mu.Lock()
	sources, pace := s.queried, s.pace
	sources.Unread = unread.With(status.SourceRecords, !s.knowsWindows).With(status.SourceCluster, !s.knowsQuorum)
	s.mu.Unlock()
	sources.Warnings = s.Warnings()
	sources.Known, sources.KnownHasRecords, sources.Census = s.Status(), true, s.census()
	if sources.Census == nil && s.inCluster() {
		sources.Census = &status.Census{Starting: true}
	}
	sources.Controllers.WithoutPacemaker = unexpectedlyStopped(sources)
	snapshot := status.Build(sources)
	snapshot.Pace = pace
	return snapshot
}

func (s *snapshots) inCluster() bool { return s.asked != nil }

// run queries the cluster until ctx ends.
func (s *snapshots) run(ctx context.Context) {
	var refreshed time.Time
	for range loop.Every(ctx, refreshInterval, loop.Immediately) {
		current := s.Snapshot()
		s.mu.Lock()
		s.pace = s.pace.Saw(current.Hosts, time.Now())
		s.mu.Unlock()
		isDue := s.stale.Swap(false) || !s.inCluster() || time.Since(refreshed) >= idleRefreshInterval ||
			changesWithoutNotice(current)
		if isDue {
			s.refresh(ctx)
			refreshed = time.Now()
		}
		if s.inCluster() {
			controllers := s.members.poll(ctx, isDue)
			s.mu.Lock()
			s.queried.Controllers = controllers
			s.mu.Unlock()
		}
	}
}

// changesWithoutNotice reports whether quorum may return, or a grace period begin or end, without an alert.
func changesWithoutNotice(s status.Snapshot) bool {
	lost := func(h status.Host) bool {
		return h.Phase == status.Asked || h.Phase == status.Unfenced && h.Cause == status.Lost
	}
	return s.NoQuorum || s.Census != nil && len(s.Census.Pending) > 0 || slices.ContainsFunc(s.Hosts, lost)
}

// refresh queries the cluster. If a query fails, its last result stays, so that no condition seems to have ended.
func (s *snapshots) refresh(ctx context.Context) {
	disarmed, disarmedErr := s.disarmed(ctx)
	quorum, quorumErr := s.quorum(ctx)
	var asked []status.Host
	if s.inCluster() {
		asked = s.asked(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queried.Asked, s.knowsWindows, s.knowsQuorum = asked, disarmedErr == nil, quorumErr == nil
	if disarmedErr == nil {
		s.queried.Disarmed = disarmed
	}
	if quorumErr == nil {
		s.queried.NoQuorum = !quorum
	}
	if disarmedErr != nil || quorumErr != nil {
		s.stale.Store(true)
	}
}
