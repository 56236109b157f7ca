package facts

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// ControllerLosses remembers when controllers were lost and fenced, and what Nova's heartbeats have shown since. It is
// safe for concurrent use.
type ControllerLosses struct {
	mu      sync.Mutex
	tracker history.GapTracker
	members map[string]member
	// fenced is replaced, and never modified.
	fenced []history.ControllerFencing
}

// member is a full member as of the last view.
type member struct {
	cluster.Node
	wasLive, hasRunSupervisor bool
}

// mayBeController is false for a member that is only a compute host.
func (m member) mayBeController() bool { return m.hasRunSupervisor || !m.wasLive }

// observeView notes each controller that has become unclean, or has gone offline. One that was fenced between two views
// looks like one that has left cleanly.
func (c *ControllerLosses) observeView(view cluster.View, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	members := map[string]member{}
	for name, n := range view.Nodes {
		if n.Remote {
			continue
		}
		before := c.members[name]
		isLost := n.Unclean && !before.Unclean
		isGone := !n.Online && !n.Unclean && (before.Online || before.Unclean)
		if (isLost || isGone) && before.mayBeController() {
			c.tracker.NoteLoss(now)
		}
		members[name] = member{n, before.wasLive || n.Live(), before.hasRunSupervisor || view.Supervisors[name]}
	}
	c.members = members
}

// observeFencings takes the cluster's history, which also has the fencings from before this supervisor's start.
func (c *ControllerLosses) observeFencings(all []cluster.Fencing, coverage cluster.Coverage, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var fenced []history.ControllerFencing
	for _, f := range slices.Backward(all) {
		if m, isMember := c.members[f.Target]; !isMember || !m.mayBeController() || !f.CutPower() {
			continue
		}
		known := slices.IndexFunc(c.fenced, func(k history.ControllerFencing) bool {
			return k.Names[0] == f.Target && k.At.Equal(f.Completed)
		})
		if known >= 0 {
			fenced = append(fenced, c.fenced[known])
			continue
		}
		names := []string{f.Target, cmp.Or(coverage.Nodes[f.Target].Plug, f.Target)}
		fenced = append(fenced, history.ControllerFencing{Names: names, At: f.Completed, SeenAt: now})
		c.tracker.NoteLoss(timing.Earlier(f.Completed, now))
	}
	c.fenced = fenced
}

func (c *ControllerLosses) observeServices(services []nova.Service, clock history.Clock, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tracker.Observe(hostname.Distinct(services), clock, now)
}

// Gap returns the state of Nova's messaging, given a list of services that Nova's clock has stamped.
func (c *ControllerLosses) Gap(services []nova.Service, clock history.Clock, now time.Time) history.Gap {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tracker.Gap(services, clock, now)
}

func (c *ControllerLosses) last() history.ControllerLoss {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tracker.Loss()
}

// Fencings returns the fencings that have cut the power of a controller. The caller must not modify them.
func (c *ControllerLosses) Fencings() []history.ControllerFencing {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.fenced
}

// heartbeatPollInterval is short enough to see each heartbeat.
const heartbeatPollInterval = timing.ReportInterval / 4

// WatchHeartbeats lists Nova's services after a controller's loss, until ctx ends. An evacuation's own polls can be too
// far apart, and one that begins later should not have to watch from the start. The other loops log Nova's errors.
func (f *Facts) WatchHeartbeats(ctx context.Context) {
	for range loop.Every(ctx, heartbeatPollInterval, loop.AfterInterval) {
		age := f.Now().Sub(f.Controllers.last().Last)
		if age < history.MaxGap || age < history.MaxOverdue && f.Claims() > 0 {
			_, _ = f.Services(ctx) // see queryServices
		}
	}
}

// Gap returns the state of Nova's messaging for the destinations among services.
func (f *Facts) Gap(services []nova.Service) history.Gap {
	return f.Controllers.Gap(services, history.ClockOf(f.Nova.Skew()), f.Now())
}

// OnFencings takes the cluster's history of fencings, to learn which controllers were fenced.
func (f *Facts) OnFencings(all []cluster.Fencing, coverage cluster.Coverage) {
	f.Controllers.observeFencings(all, coverage, f.Now())
}

// ControllerLoss returns what is known about the latest loss of a controller.
func (f *Facts) ControllerLoss() history.ControllerLoss { return f.Controllers.last() }
