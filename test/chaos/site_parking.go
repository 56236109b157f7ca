package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- hosts that leave a site's cluster cleanly, and what may not happen to them: see site.go

// startTimeout is how long one attempt to connect takes.
const startTimeout = timing.OperationTimeout

// departure is what the cluster and the checks know about how a host has left. The site's mutex guards it.
type departure struct {
	parked         cluster.Departure
	shielded, away bool
	// closed is true while the connection's last action is a clean stop. fenced is Pacemaker's node_fenced.
	closed, fenced bool
	// droppedAt is when the connection's monitor last failed, and stoppedAt when a controller last stopped it.
	droppedAt, stoppedAt time.Time
	// oldStopUntil is until when that stop shows instead of a pending start.
	oldStopUntil time.Time
	// oldDaemonUntil is until when a pacemaker_remote that is being stopped still listens.
	oldDaemonUntil time.Time

	// leftAt is when the host left cleanly, until the cluster is connected to it again. noticed is true if it has parked
	// itself, or the alert has reached a supervisor.
	leftAt  time.Time
	noticed bool
	// leftUnreached is true if it has left unparked: without a connection, or after depart.Run's whole wait.
	leftUnreached bool
	// isDeparting is true while depart.Run holds the host's shutdown up.
	isDeparting bool
	// diedInMidMessage is true from such a crash until the host's fencing.
	diedInMidMessage bool
	// wasOffBeforeSite is true if the host had been shut down for long when the site lost its power.
	wasOffBeforeSite bool
}

// connection returns the state of a host's connection resource.
func (h *siteHost) connection() cluster.Connection {
	c := cluster.Connection{Banned: h.banned, Parked: h.parked, Shielded: h.shielded, Fenced: h.fenced, DroppedAt: h.droppedAt,
		StoppedAt: h.stoppedAt}
	switch {
	case h.member:
		return cluster.Connection{}
	case h.showsOldStop():
		c.State = cluster.Closed
	case h.link == connected:
		c.State = cluster.Connected
	case h.link != offline:
		c.State = cluster.Connecting
	case h.closed:
		c.State = cluster.Closed
	}
	return c
}

func (h *siteHost) showsOldStop() bool {
	return h.link == connecting && time.Now().Before(h.oldStopUntil)
}

// seemsUnclean reports whether Pacemaker shows that it has to fence a host. A remote node whose monitor has failed looks
// cleanly offline once its connection has been stopped, however long the fencing takes.
func (h *siteHost) seemsUnclean() bool {
	return h.fencingIsDeferred ||
		h.link == unclean && (h.member || !h.droppedAt.Equal(h.linkSince) || time.Since(h.linkSince) < time.Second/4)
}

// depart has a connected host leave cleanly. With the compute package it parks itself first. The caller has locked the
// site.
func (s *site) depart(h *siteHost, why cluster.Departure) {
	h.leftAt, h.noticed, h.leftUnreached = time.Now(), s.disconnect(h), false
	if s.packaged && !h.member && s.canUnpark() {
		h.parked, h.noticed = why, true
		s.configurationChanged()
	} else if s.chance(s.nth("transition after "+h.name)) < 0.3 { // Pacemaker often tries it again within a second
		s.transition()
	}
}

// disconnect stops a host's connection cleanly, and reports whether a supervisor gets the alert. The caller has locked the
// site.
func (s *site) disconnect(h *siteHost) bool {
	h.setLink(offline)
	h.closed, h.stoppedAt = true, time.Now()
	return s.alertOf(h)
}

// canUnpark is the check of depart.Run. A member that is lost still shows its supervisor, and has no attributes. The
// caller has locked the site.
func (s *site) canUnpark() bool {
	view, able := s.view(), map[string]string{}
	for controller := range view.Supervisors {
		able[controller] = "yes"
	}
	for _, h := range s.computes {
		if h.member && h.seemsUnclean() {
			view.Supervisors[h.name] = true
		}
	}
	return view.CanUnpark(able)
}

// configurationChanged starts a transition, and has the CIB's file change. The caller has locked the site.
func (s *site) configurationChanged() {
	s.transition()
	s.sendAlert(func(string) bool { return true }, false)
}

// monitorParked moves the connection of a parked host on. A start that is in progress runs to its end, and its failure
// has the host fenced unless it has a shield. The caller has locked the site.
func (s *site) monitorParked(h *siteHost) {
	switch {
	case h.link == offline:
	case h.link == connected, h.daemonRuns() && !h.cut.cluster:
		s.disconnect(h)
	case time.Since(h.linkSince) < startTimeout:
	case h.shielded:
		h.setLink(offline)
		s.alertOf(h)
	default:
		h.setLink(unclean)
	}
}

// stallShutdown has a remote node with the compute package park itself, and keep running for a while before it reboots.
func (s *site) stallShutdown(about string, h *siteHost) {
	stall := time.Duration(s.chance("stall "+about) * float64(90*time.Second))
	s.locked(func() {
		if !h.reachesController() && !h.isLinkSilent() { // without a connection, depart ends at once
			stall = 0
		}
	})
	var boot time.Time
	if !s.packaged || h.member || !s.leave(h, cluster.Rebooting, func() { boot, h.oldDaemonUntil = h.poweredAt, time.Now().Add(stall) }) {
		return
	}
	time.Sleep(stall)
	s.locked(func() {
		if h.power && h.poweredAt.Equal(boot) {
			s.setPower(h, false, 0)
			s.setPower(h, true, s.firmware(about))
		}
	})
}

// rebootTwice has a host begin another shutdown within seconds of its reconnection, as two playbooks do.
func (s *site) rebootTwice(about string, h *siteHost) {
	if !s.rebootOnce(about, h) {
		return
	}
	for n, isBack := 0, false; n < 600 && !isBack; n++ {
		time.Sleep(time.Second + 61*time.Nanosecond)
		s.locked(func() { isBack = h.link == connected && h.computeStarted })
	}
	s.stallShutdown("twice "+about, h)
}

// updateFirmware keeps a host's power on and its network off for longer than a host may be gone.
func (s *site) updateFirmware(about string, h *siteHost) {
	takes := timing.GoneTime + time.Duration(s.chance("update "+about)*float64(15*time.Minute))
	s.leave(h, cluster.Rebooting, func() {
		s.setPower(h, false, 0)
		s.setPower(h, true, takes)
	})
}

// noteFailure excuses the loss of the local disks on a host that has failed, or that counts as failed for good reason.
// A recommended site has that excuse only for the local disks that it has given up.
func (s *site) noteFailure(host string) {
	for _, i := range s.cloud.State().Instances {
		if i.Host == host && s.givesUpDisksOf(host) {
			s.mayLoseDisk.Store(i.ID, true)
		}
	}
}

// checkFencingByCluster notes a violation if Pacemaker is about to fence a host that has left cleanly, and that could
// have been parked. Otherwise a host that has left counts as failed: see docs/reference/known-problems.md.
func (s *site) checkFencingByCluster(name string) {
	var left, avoidable bool
	s.locked(func() {
		h := s.compute(name)
		left = !h.leftAt.IsZero() && !h.member && h.leftAt.After(s.startedAt)
		avoidable = h.noticed && s.lastCrashAt.Before(h.leftAt.Add(-time.Minute))
		avoidable = avoidable || s.recommended && h.leftUnreached
	})
	switch {
	case left && avoidable:
		s.violateAs(lostPower, "Pacemaker fences %s, which has left cleanly", name)
	case left:
		s.locked(func() { s.faults["no supervisor notices a departure"]++ })
		s.noteFailure(name)
	}
}

// checkDisks requires that only the instances of hosts that have failed lose a local disk.
func (s *site) checkDisks() {
	for _, i := range s.cloud.State().Instances {
		if _, excused := s.mayLoseDisk.Load(i.ID); i.Blank && !excused {
			s.violateAs(lostDisk, "%.8s has lost its disk, although that was shared or its host had not failed", i.ID)
		}
	}
	for _, b := range s.cloud.DeletedDisks() {
		if _, excused := s.mayLoseDisk.Load(b.Instance); !excused {
			s.violateAs(lostDisk, "%.8s: %s", b.Instance, b.What)
		}
	}
}

// keepDisksLocal gives each host a storage of its own.
func (s *site) keepDisksLocal() {
	for _, h := range s.computes {
		_ = s.cloud.ChangeHost(h.name, novasim.HostChange{Storage: h.name})
	}
}

func (p *siteProcess) CanUnpark(context.Context, cluster.View) (able bool, err error) {
	err = p.inCluster("can unpark", func(s *site) { able = s.canUnpark() })
	return able, err
}

func (p *siteProcess) Park(_ context.Context, node string) error {
	crashed := false
	err := p.inCluster("park "+node, func(s *site) {
		if h := s.compute(node); h.parked == cluster.NotParked {
			wasDropped := h.link == unclean && h.droppedAt.Equal(h.linkSince)
			isMisled := h.showsOldStop() && p.supervisor != nil // the command 'maintenance' parks whatever it sees
			isOnlySpared := h.isSpared() && h.leftAt.IsZero()
			crashed = isMisled || (wasDropped || h.diedInMidMessage || isOnlySpared) && !h.hasOperator
			h.parked, h.shielded = cluster.Left, !s.noShield
			s.configurationChanged()
		}
	})
	if crashed {
		p.s.violate("%s parks %s, which has crashed or is spared", p.node, node)
	}
	return err
}

func (p *siteProcess) Unpark(_ context.Context, node string, _ cluster.Connection) error {
	early := false
	err := p.inCluster("unpark "+node, func(s *site) {
		if h := s.compute(node); h.parked != cluster.NotParked {
			h.parked, h.shielded, early = cluster.NotParked, false, time.Now().Before(h.oldDaemonUntil)
			s.configurationChanged()
		}
	})
	if early {
		p.s.violate("%s unparks %s, whose pacemaker_remote is about to stop", p.node, node)
	}
	return err
}

func (p *siteProcess) SetAway(_ context.Context, node string, away bool) error {
	return p.inCluster("away "+node, func(s *site) {
		if h := s.compute(node); h.away != away {
			h.away = away
			s.configurationChanged()
		}
	})
}

func (p *siteProcess) PowerStatus(ctx context.Context, node string) (status cluster.PowerStatus, err error) {
	p.s.awaitBMC(ctx)
	err = p.inCluster("power status "+node, func(s *site) {
		if status = s.powerOf(s.compute(node)); s.noPowerStatus {
			status = cluster.ReportedOff
		}
	})
	return status, err
}
