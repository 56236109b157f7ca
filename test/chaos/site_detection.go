package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/supervisor/detection"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// ---- the keepalive connections of a recommended site, and what a detection.Detector asks and tells its cluster

// siteKeepalive is a keepalive connection. No monitor closes one, not even in a clean shutdown: that is the worst case.
type siteKeepalive struct {
	p    *siteProcess
	host string
	// isSilent is closed when its host has stopped answering.
	isSilent chan struct{}
}

func (p *siteProcess) openKeepalive(ctx context.Context, node instancemonitor.Node) (instancemonitor.Keepalive, error) {
	if !p.reachesMonitor(node.Name) {
		loop.Sleep(ctx, instancemonitor.HandshakeTimeout)
		return nil, instancemonitor.ErrSilent
	}
	k := siteKeepalive{p, node.Name, make(chan struct{})}
	p.s.locked(func() { h := p.s.compute(node.Name); h.keepalives = append(h.keepalives, k.isSilent) })
	return k, nil
}

func (k siteKeepalive) Wait(ctx context.Context) error {
	select {
	case <-k.isSilent:
		k.p.s.pause(k.p.drawName("keepalive "+k.host), time.Second, instancemonitor.SilenceTime-time.Second)
		return instancemonitor.ErrFellSilent
	case <-ctx.Done():
		return nil
	}
}

// endKeepalives is one second of a host's keepalive connections. The caller has locked the site.
func (h *siteHost) endKeepalives() {
	if !h.isSilent() {
		return
	}
	for _, isSilent := range h.keepalives {
		close(isSilent)
	}
	h.keepalives = nil
}

// siteConnections implements detection.Cluster.
type siteConnections struct{ *siteProcess }

func (p siteConnections) Connections(_ context.Context, controller string) (map[string]detection.Connection, error) {
	connections := map[string]detection.Connection{}
	return connections, p.inCluster("connections", func(s *site) {
		for _, h := range s.computes {
			if h.member || h.link != connected || !h.failoverAt.IsZero() || s.holderOf(h) != controller {
				continue
			}
			_, isDisarmed := hostname.Disarmed(s.windows(), record.Record{Host: h.name, Node: h.name}, "")
			vetoes := permit.OfView(s.view(), h.name) | permit.OfConnection(h.connection()) | permit.Disarmed.If(isDisarmed)
			connections[h.name] = detection.Connection{
				HasQuorum: true, IsMonitored: true, SparesSilent: s.spares, IsLeaving: h.parked != cluster.NotParked,
				Vetoes: vetoes.If(!s.guards.noDetectionVetoes),
			}
		}
	})
}

func (p siteConnections) Power(ctx context.Context, node string) cluster.PowerStatus {
	power, err := p.PowerStatus(ctx, node)
	switch {
	case err != nil, ctx.Err() != nil:
		return cluster.PowerSilent
	case p.s.guards.noDetectionEvidence:
		return cluster.ReportedOff
	}
	return power
}

func (p siteConnections) HasCrashed(_ context.Context, node string) (hasCrashed bool) {
	_ = p.inCluster("log of "+node, func(s *site) { hasCrashed = s.logProvesCrash(s.compute(node)) })
	return hasCrashed
}

func (p siteConnections) FailConnection(_ context.Context, node, _ string) error {
	p.s.log("%s tells Pacemaker that the connection of %s has failed", p.node, node)
	return p.inCluster("fail "+node, func(s *site) {
		h := s.compute(node)
		s.faults["a supervisor reports a connection as failed"]++
		s.checkFailedConnection(p.node, h)
		if h.link == connected && !s.has(maintenanceMode, node) {
			h.setLink(unclean)
			h.droppedAt = time.Now()
			s.alertOf(h)
		}
	})
}

// checkFailedConnection states the manual's promises. The caller has locked the site.
func (s *site) checkFailedConnection(controller string, h *siteHost) {
	isInForce := func(kind vetoKind) bool {
		return s.has(kind, h.name) && time.Since(s.vetoes[vetoOf(kind, h.name)]) > powerOnRace
	}
	hasFalseEvidence := h.hasStrangersBMC || s.logProvesCrash(h)
	switch {
	case h.hasOnlyBeenCutOff() && !hasFalseEvidence:
		s.violateLocked(lostPower, "%s reports %s as dead, which runs", controller, h.name)
	case slices.ContainsFunc([]vetoKind{maintenanceMode, standby, stoppedConnection, disarming}, isInForce):
		s.violateLocked(brokenRule, "%s reports %s as dead, despite a veto", controller, h.name)
	}
}
