package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/silence"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the evidence of a site's fence agents: see site_network_test.go

// agentRun is what an agent remembers during one fencing, which is that of a revision of the host's link.
type agentRun struct {
	ofRevision     int
	heartbeats     silence.HeartbeatWatch
	powerWasSilent bool
}

// evidence is what an agent has gathered by now. The caller has locked the site.
func (s *site) evidence(h *siteHost, records []cib.Stored) (e silence.Evidence) {
	if h.ofRevision != h.revision {
		h.agentRun = agentRun{ofRevision: h.revision}
	}
	waited, coverage := time.Since(h.linkSince), s.coverage()
	e.Member, e.InCorosync = h.member, h.daemonRuns() && !h.cut.cluster
	e.MustStayOff, e.InGap = mustStayOff(h, records), time.Since(s.controllerLostAt) < history.MaxGap
	isEstablished := coverage.Nodes[h.name].Connection.WasEstablished()
	e.NeverReached = !isEstablished && !cluster.IsListed(s.nodeLists[cluster.ReachedNodes], h.name)
	e.Earlier, e.OthersEarlier = h.verdict.Lasting(h.connection()), map[string]silence.Verdict{}
	e.Probe, e.TimedOut = h.probe(), waited >= silence.DefaultTimeout
	if e.PowerAsked = s.powerOf(h) != cluster.PowerSilent || waited >= bmcTimeout; e.PowerAsked {
		e.Power = s.powerOf(h)
	}
	h.powerWasSilent = h.powerWasSilent || e.Power == cluster.PowerSilent
	e.PowerWasSilent = h.powerWasSilent

	h.heartbeats.Observe(s.agentListing(coverage))
	e.Heartbeat = h.heartbeats.Of(h.name, e.Earlier)
	var unanswered []string
	for _, other := range s.expectedToAnswer(records) {
		if other == h {
			continue
		}
		e.Others, e.OthersEarlier[other.name] = append(e.Others, other.name), other.verdict.Lasting(other.connection())
		if other.probe() != cluster.Connectable {
			unanswered = append(unanswered, other.name)
		}
	}
	if waited >= countTime {
		e.Silent = h.heartbeats.CountSilent(e.Facts, unanswered)
	}
	return e
}

func (s *site) agentListing(coverage cluster.Coverage) silence.Listing {
	if !s.novaRuns() {
		return silence.Listing{}
	}
	services, _ := novasim.Direct{Cloud: s.cloud}.Services(context.Background())
	return silence.ListingOf(hostname.NewDirectory(services, "", history.ClockOf(s.skew("ctl3", 0))), coverage)
}

// probe returns what the port of the host's pacemaker_remote answers.
func (h *siteHost) probe() cluster.ProbeResult {
	switch {
	case !h.kernelRuns(), h.cut.cluster && !h.cut.refuses:
		return cluster.Unreachable
	case h.daemonRuns() && !h.cut.refuses:
		return cluster.Connectable
	}
	return cluster.Reachable
}

// powerOf returns what a host's power devices answer. The caller has locked the site.
func (s *site) powerOf(h *siteHost) cluster.PowerStatus {
	switch {
	case s.devicesCannotReport, h.cut.bmc && s.noSilentDevices:
		return cluster.PowerUnknown
	case h.cut.bmc:
		return cluster.PowerSilent
	case h.power:
		return cluster.ReportedOn
	}
	return cluster.ReportedOff
}
