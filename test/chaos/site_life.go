package chaos

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// ---- hosts that the cluster does not reach, and that show life or cannot be switched: see site_network.go

// portDelay is how long after its BMC a host may return. That is the forward delay of spanning tree.
const portDelay = 25 * time.Second

// isLate reports whether the cluster has not been connected to a remote node since its own start.
func (h *siteHost) isLate() bool { return h.unreached && !h.member }

// ---- the checks. Their callers have locked the site

func (s *site) sendsHeartbeats(h *siteHost) bool { return s.cloud.Host(h.name).Compute == "running" }

// hasLongBeenHeard reports whether nothing has disturbed a host's heartbeats since long before its network failed.
func (s *site) hasLongBeenHeard(h *siteHost) bool {
	lastTrouble := slices.MaxFunc([]time.Time{s.lastFaultAt, s.novaDownUntil, s.brokerDownUntil, h.computeAt, h.backAt}, time.Time.Compare)
	return h.cut.cluster && s.sendsHeartbeats(h) && h.cutAt.Sub(lastTrouble) > namingTime
}

// mayCountAsHeard reports whether Nova has had a spared host as up lately, or cannot tell.
func (s *site) mayCountAsHeard(h *siteHost) bool {
	isRecent := func(t time.Time) bool { return time.Since(t) < namingTime }
	return !h.cut.heartbeats && (isRecent(h.lastBeatAt) || isRecent(s.novaDownUntil))
}

// isInFirstBoot reports whether a late host is booting, and has not taken longer than is normal.
func (s *site) isInFirstBoot(h *siteHost) bool {
	isOut := h.parked != cluster.NotParked || h.away || h.banned || len(s.vetoes) > 0 || h.armedAt.After(s.startedAt)
	return h.isLate() && h.power && !isOut && time.Since(s.startedAt) < timing.NormalBoot-time.Minute && h.poweredAt.Before(s.startedAt)
}

// checkCutOfLivingHost judges an agent's decision to cut the power of a host that has it.
func (s *site) checkCutOfLivingHost(h *siteHost, records []record.Stored) {
	wasHeard := !h.heardAt.IsZero() && h.hasOnlyBeenCutOff()
	switch {
	case !h.power, mustStayOff(h, records):
	case time.Since(h.bmcSilentAt) < portDelay && !s.devicesCannotReport:
		s.violateLocked(lostPower, "the cluster powers %s off, whose BMC is silent or has just returned", h.name)
	case h.member:
	case h.isLate() && h.heardAt.IsZero():
		s.violateLocked(lostPower, "the cluster powers %s off, which it has never reached", h.name)
	case s.hasLongBeenHeard(h), wasHeard && s.sendsHeartbeats(h) && time.Since(h.computeAt) > 2*timing.ReportInterval:
		s.violateLocked(lostPower, "the cluster powers %s off, which sends heartbeats", h.name)
	case wasHeard && (!s.brokerRuns() || time.Since(s.controllerLostAt) < history.MaxGap):
		s.violateLocked(lostPower, "the cluster powers %s off, whose heartbeats RabbitMQ does not deliver", h.name)
	}
}
