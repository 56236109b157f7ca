package facts

import (
	"context"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Maximum ages of a cached cluster view. An event invalidates every earlier view.
const (
	// settlingTick applies for timing.AlertSettling after an event.
	settlingTick = 100 * time.Millisecond
	// BusyPollInterval applies while waiting for events of which this node gets no alert: another node's supervisor was
	// stopped, or a remote node came online.
	BusyPollInterval = 10 * time.Second
	// IdlePollInterval applies to all other events and to changes of the records. It matters only if a notification was
	// lost.
	IdlePollInterval = 5 * time.Minute
	// noAlertsPollInterval applies to a cluster without alerts, and to one that is fencing a controller. If such a
	// cluster is busy, it may show the end of that fencing only after the settling period.
	noAlertsPollInterval = time.Second
	// viewLoadFactor limits the load: the interval between two views is at least this multiple of the time that a view
	// takes. With 10,000 resources a view takes seconds.
	viewLoadFactor = 4
)

// ViewCache holds the latest cluster view, and the time of the last event. It is safe for concurrent use.
type ViewCache struct {
	mu         sync.Mutex
	view       cluster.View
	queriedAt  time.Time // when the query for view started; zero if there was none
	took       time.Duration
	event      time.Time // when something last happened in the cluster
	alertsWork bool      // the cluster's alerts reach this process
	// lostAt is when each node was last seen to go offline or become unclean, within LostHostTimeout.
	lostAt map[string]time.Time
}

// ValidFor returns for how much longer the cached view is valid, given a maximum age. It is zero or negative if the
// view has expired.
func (v *ViewCache) ValidFor(maxAge time.Duration, now time.Time) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.queriedAt.IsZero(), v.queriedAt.Before(v.event):
		return 0
	case v.queriedAt.Sub(v.event) < timing.AlertSettling:
		maxAge = min(maxAge, max(settlingTick, viewLoadFactor*v.took))
	case !v.alertsWork, v.view.HasLostMember():
		maxAge = min(maxAge, max(noAlertsPollInterval, viewLoadFactor*v.took))
	}
	return maxAge - now.Sub(v.queriedAt)
}

// Affordable returns maxAge, or a longer time if querying the cluster that often would load it too much.
func (v *ViewCache) Affordable(maxAge time.Duration) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	return max(maxAge, viewLoadFactor*v.took)
}

// LostNodes returns when each node that was lost recently was first seen so. The caller must not modify the result.
func (v *ViewCache) LostNodes() map[string]time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.lostAt
}

// ReceivesAlerts reports whether the cluster's alerts reach this process.
func (f *Facts) ReceivesAlerts() bool {
	f.Views.mu.Lock()
	defer f.Views.mu.Unlock()
	return f.Views.alertsWork
}

// Last returns the latest view, however old. It is empty before the first query.
func (v *ViewCache) Last() cluster.View {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.view
}

// Invalidate expires the cached view because of an event in the cluster. alert is true if an alert reported the event.
func (v *ViewCache) Invalidate(alert bool, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.event, v.alertsWork = now, v.alertsWork || alert
}

// update caches a new view. It reports whether the view proves that an alert was lost: every node gets one when a full
// member joins, departs or is fenced.
func (v *ViewCache) update(view cluster.View, queriedAt, now time.Time) (lost bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.alertsWork && !v.queriedAt.Before(v.event) && v.queriedAt.Sub(v.event) >= timing.AlertSettling {
		for name, n := range view.Nodes {
			before, known := v.view.Nodes[name]
			lost = lost || known && !n.Remote && n.Online != before.Online
		}
	}
	lostAt := map[string]time.Time{} // LostNodes hands the previous one out
	for name, n := range view.Nodes {
		before := v.view.Nodes[name]
		if at, known := v.lostAt[name]; known && now.Sub(at) < LostHostTimeout {
			lostAt[name] = at
		} else if n.Unclean && !before.Unclean || !n.Online && before.Online {
			lostAt[name] = now
		}
	}
	v.lostAt = lostAt
	v.view, v.queriedAt, v.took, v.alertsWork = view, queriedAt, now.Sub(queriedAt), v.alertsWork && !lost
	return lost
}

// View returns a cluster view that is no older than maxAge, and newer than the latest event.
func (f *Facts) View(ctx context.Context, maxAge time.Duration) (cluster.View, error) {
	if f.Views.ValidFor(maxAge, f.Now()) > 0 {
		return f.Views.Last(), nil
	}
	return f.ViewNow(ctx)
}

// ViewNow queries the cluster, bypassing the cache. Concurrent callers share one query.
func (f *Facts) ViewNow(ctx context.Context) (cluster.View, error) { return f.views.Get(ctx) }

func (f *Facts) queryView(ctx context.Context) (cluster.View, error) {
	queriedAt := f.Now()
	view, err := f.Members.View(ctx)
	if err == nil {
		f.Controllers.observeView(view, f.Now())
	}
	if err == nil && f.Views.update(view, queriedAt, f.Now()) {
		f.Log.Warn("a controller joined or left, and no alert reported it; " +
			"nova-evac now polls the cluster every second. To configure the alert: nova-evac setup")
	}
	return view, err
}

// Rank returns how many live supervisors come before this one by name. One is enough to handle the unclaimed hosts.
func (f *Facts) Rank(view cluster.View) int {
	node, _ := record.OwnerNode(f.Owner)
	before := 0
	for name, runs := range view.Supervisors {
		if runs && name < node && view.Nodes[name].Live() {
			before++
		}
	}
	return before
}

// LostHostTimeout limits the wait for Nova to notice a lost host. A host that is still up after it sends heartbeats,
// and can rebuild instances.
const LostHostTimeout = timing.DownDetection
