package chaos

import (
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/depart"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// ---- remote nodes that begin to shut down while the cluster does not answer them: see site.go

// toolTimeout estimates how long a tool of Pacemaker's waits on a remote node whose controller is silent.
const toolTimeout = 12 * time.Second

// departingHost is the depart.Host of one boot of a remote node.
type departingHost struct {
	s    *site
	h    *siteHost
	boot time.Time
}

// runs reports whether the boot lasts. The caller has locked the site.
func (d departingHost) runs() bool { return d.h.power && d.h.poweredAt.Equal(d.boot) }

// reachesController reports whether the host's connection works. The caller has locked the site.
func (h *siteHost) reachesController() bool {
	return h.link == connected && h.failoverAt.IsZero() && !h.cut.cluster
}

// isLinkSilent reports whether a remote node that reaches no controller still has its end of a connection open. The end
// of a connection does not reach a host that is cut off. The caller has locked the site.
func (h *siteHost) isLinkSilent() bool {
	return !h.member && (!h.failoverAt.IsZero() || h.cut.cluster && h.hasOnlyBeenCutOff())
}

// isAnswered reports whether the host's tools reach the cluster. The caller has locked the site.
func (d departingHost) isAnswered() bool { return d.runs() && d.h.reachesController() }

// inCluster calls do with the site locked, or fails after toolTimeout.
func (d departingHost) inCluster(ctx context.Context, do func()) error {
	d.s.pause(d.s.nth("tool on "+d.h.name), 10*time.Millisecond, 100*time.Millisecond)
	answered := false
	d.s.locked(func() {
		if answered = d.isAnswered(); answered {
			do()
		}
	})
	if !answered {
		loop.Sleep(ctx, toolTimeout)
		return cluster.ErrUnavailable
	}
	return nil
}

func (d departingHost) Link(ctx context.Context) cluster.Link {
	if d.inCluster(ctx, func() {}) == nil || d.s.noDepartRetry {
		return cluster.LinkOpen
	}
	return cluster.LinkSilent
}

func (d departingHost) OwnNode(ctx context.Context, _ string) (string, error) {
	return d.h.name, d.inCluster(ctx, func() {})
}

func (d departingHost) View(ctx context.Context) (view cluster.View, err error) {
	err = d.inCluster(ctx, func() { view = d.s.view() })
	return view, err
}

func (d departingHost) CanUnpark(ctx context.Context, _ cluster.View) (able bool, err error) {
	err = d.inCluster(ctx, func() { able = d.s.canUnpark() })
	return able, err
}

func (d departingHost) Announce(ctx context.Context, _ string, why cluster.Departure) (refused bool, err error) {
	return false, d.inCluster(ctx, func() {
		d.h.parked = why
		d.s.configurationChanged()
	})
}

func (d departingHost) Peers() (peers []string, _ error) {
	d.s.locked(func() {
		if d.runs() && d.h.link == connected {
			peers = []string{fmt.Sprint("connection ", d.h.revision)}
		}
	})
	return peers, nil
}

// mayLoseController has the controller of some hosts' connections fail as they begin to leave, and reports whether it
// has. Some of the failovers take longer than a host waits. The caller has locked the site.
func (s *site) mayLoseController(h *siteHost) bool {
	about := s.nth("failover of " + h.name)
	if !s.packaged || h.member || s.chance(about) >= 0.15 || !s.strikes(about) {
		return false
	}
	takes := detectTime + fenceTime + time.Duration(s.chance("time of "+about)*float64(80*time.Second))
	s.log("FAULT: the controller of %s fails, and the failover takes %v", h.name, takes)
	s.faults["a host leaves during the failover of its connection"]++
	h.failoverAt = time.Now().Add(takes)
	return true
}

// leaveUnanswered runs depart.Run on a host. Unless the host loses its power meanwhile, it then leaves, parked or not,
// and then is called with the site locked.
func (s *site) leaveUnanswered(h *siteHost, why cluster.Departure, then func()) (left bool) {
	d, began := departingHost{s: s, h: h}, time.Now()
	s.locked(func() { d.boot, h.isDeparting = h.poweredAt, true })
	_, err := depart.Run(context.Background(), d, depart.Leave{Why: why, Token: "token", Notify: func(string) {}})
	s.log("depart ends on %s: %v", h.name, err)
	s.locked(func() {
		h.isDeparting = false
		if left = d.runs(); !left {
			return
		}
		h.leftAt, h.leftUnreached = time.Now(), h.parked == cluster.NotParked && time.Since(began) >= depart.AnswerTimeout
		h.noticed = !h.leftUnreached
		if d.isAnswered() {
			h.noticed = s.disconnect(h) || h.noticed
		}
		if h.leftUnreached {
			s.faults["a host leaves unparked after depart's timeout"]++
		}
		then()
	})
	return left
}

// closedPortTime is how long the package's drop-in holds a shutdown up after pacemaker_remote has stopped.
const closedPortTime = 6 * time.Second

// closePort stops the pacemaker_remote of a host without a connection. Unless the host loses its power meanwhile, then is
// called after closedPortTime, with the site locked.
func (s *site) closePort(h *siteHost, then func()) (left bool) {
	d := departingHost{s: s, h: h}
	s.locked(func() { d.boot, h.isDeparting, h.daemonAt = h.poweredAt, true, time.Now().Add(2*closedPortTime) })
	time.Sleep(closedPortTime)
	s.locked(func() {
		h.isDeparting = false
		if left = d.runs(); left {
			then()
		}
	})
	return left
}
