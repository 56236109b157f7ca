package supervisor

import (
	"context"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
)

// How old a view of the cluster may be. An event makes every earlier one invalid.
const (
	// For settling after an event, the cluster may not show all of it yet, and is asked every settlingTick. On a busy
	// machine it showed a fencing 0.7 s after the alert (seen on Pacemaker 2.1.5).
	settling, settlingTick = 3 * time.Second, 100 * time.Millisecond
	// busyPollInterval is for events of which this node gets no alert: the supervisor of another node was stopped, or a
	// remote node is on.
	busyPollInterval = 10 * time.Second
	// idlePollInterval is for all other events, and for changes of the records: it matters only if a notice was lost.
	idlePollInterval = 5 * time.Minute
	// noAlertsPollInterval is for a cluster without alerts, and for one that fences a controller. If such a cluster is busy, it
	// may show the end of that fencing only when settling is over.
	noAlertsPollInterval = time.Second
	// viewLoadFactor bounds the load: the pause between two views is at least so many times as long as a view takes. With
	// 10,000 resources a view takes seconds.
	viewLoadFactor = 4
)

// viewCache is the latest view of the cluster, and what has happened since.
type viewCache struct {
	mu         sync.Mutex
	view       cluster.View
	asked      time.Time // when the view was asked for; zero: never
	took       time.Duration
	event      time.Time // when something last happened in the cluster
	alertsWork bool      // the cluster's alerts reach this process
}

// validFor returns for how much longer the view is valid, if it may be as old as most.
func (v *viewCache) validFor(most time.Duration, now time.Time) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.asked.IsZero(), v.asked.Before(v.event):
		return 0
	case v.asked.Sub(v.event) < settling:
		most = min(most, max(settlingTick, viewLoadFactor*v.took))
	case !v.alertsWork, fencesMember(v.view):
		most = min(most, max(noAlertsPollInterval, viewLoadFactor*v.took))
	}
	return most - now.Sub(v.asked)
}

// fencesMember returns whether a full member has to be fenced.
func fencesMember(view cluster.View) bool {
	for _, n := range view.Nodes {
		if n.Unclean && !n.Remote {
			return true
		}
	}
	return false
}

// receivesAlerts returns whether the cluster's alerts reach this process.
func (v *viewCache) receivesAlerts() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.alertsWork
}

func (v *viewCache) last() cluster.View {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.view
}

// invalidate notes that something has happened in the cluster. alert is true if an alert said so.
func (v *viewCache) invalidate(alert bool, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.event, v.alertsWork = now, v.alertsWork || alert
}

// update keeps a new view. It returns true if the view shows that an alert was lost: all nodes get one when a full member
// comes, goes or is fenced.
func (v *viewCache) update(view cluster.View, asked, now time.Time) (lost bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.alertsWork && !v.asked.Before(v.event) && v.asked.Sub(v.event) >= settling {
		for name, n := range view.Nodes {
			before, known := v.view.Nodes[name]
			lost = lost || known && !n.Remote && n.Online != before.Online
		}
	}
	v.view, v.asked, v.took, v.alertsWork = view, asked, now.Sub(asked), v.alertsWork && !lost
	return lost
}

// view returns a view of the cluster that is no older than most, and newer than the latest event.
func (s *Supervisor) view(ctx context.Context, most time.Duration) (cluster.View, error) {
	if s.cluster.validFor(most, s.Now()) > 0 {
		return s.cluster.last(), nil
	}
	return s.viewNow(ctx)
}

// viewNow asks the cluster. One question serves all who ask at the same time.
func (s *Supervisor) viewNow(ctx context.Context) (cluster.View, error) { return s.views.get(ctx) }

func (s *Supervisor) queryView(ctx context.Context) (cluster.View, error) {
	asked := s.Now()
	view, err := s.Members.View(ctx)
	if err == nil && s.cluster.update(view, asked, s.Now()) {
		s.Log.Warn("a controller came or went, and no alert reported it; nova-evac asks the cluster every second " +
			"from now on. To configure the alert: nova-evac setup")
	}
	return view, err
}

// OnClusterEvent notes that something has happened in the cluster: an alert said so, or the hook on this node has written a
// record.
func (s *Supervisor) OnClusterEvent(alert bool) {
	s.cluster.invalidate(alert, s.Now())
	s.changed()
	s.reread()
}
