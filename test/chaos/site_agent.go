package chaos

import (
	"cmp"
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the evidence of a site's fence agents: see site_network.go

// lastAnswerTime is when an agent ends its last query of the power.
const lastAnswerTime = sparing.DefaultTimeout + sparing.Overrun - 3*time.Second

// bmcKind describes all BMCs of a site. The zero value answers at once, and has the default timeouts.
type bmcKind struct{ delay, raisedTimeout time.Duration }

func (k bmcKind) timeout() time.Duration { return max(k.raisedTimeout, bmcTimeout) }

var (
	slowBMCs    = bmcKind{delay: 22 * time.Second, raisedTimeout: time.Minute}
	patientBMCs = bmcKind{raisedTimeout: time.Minute}
)

// drawBMCs gives every tenth site slow BMCs, and as many a timeout that their BMCs do not need.
func (s *site) drawBMCs() bmcKind {
	switch draw := s.chance("kind of BMCs"); {
	case draw < 0.1:
		return slowBMCs
	case draw < 0.2:
		return patientBMCs
	}
	return bmcKind{}
}

// agentRun is what an agent remembers during one fencing, which is that of a revision of the host's link.
type agentRun struct {
	ofRevision int
	heartbeats sparing.HeartbeatWatch
	powerWatch sparing.PowerWatch
	// askedAt is when the present query of the power began, and reachedAt since when it has reached the BMC.
	askedAt, reachedAt time.Time
}

// evidence is what an agent has gathered by now. The caller has locked the site.
func (s *site) evidence(h *siteHost, records []record.Stored) (e sparing.Evidence) {
	waited, coverage := time.Since(h.linkSince), s.coverage()
	e.Member, e.InCorosync = h.member, h.daemonRuns() && !h.cut.cluster
	e.MustStayOff, e.InGap = mustStayOff(h, records), time.Since(s.controllerLostAt) < history.MaxGap
	_, e.Disarmed = hostname.Disarmed(s.windows(), record.Record{Host: h.name, Node: h.name}, "")
	isEstablished := coverage.Nodes[h.name].Connection.WasEstablished()
	e.NeverReached = !isEstablished && !cluster.IsListed(s.nodeLists[cluster.ReachedNodes], h.name)
	e.Earlier, e.OthersEarlier = h.verdict.Lasting(h.connection()), map[string]sparing.Verdict{}
	if h.ofRevision != h.revision {
		power := sparing.NewPowerWatch(h.linkSince, sparing.DefaultTimeout, e.Earlier)
		h.agentRun = agentRun{ofRevision: h.revision, powerWatch: power, askedAt: h.linkSince}
	}
	e.Probe = h.probe()
	s.askPower(h)
	h.powerWatch.Describe(&e, time.Now())
	e.Crashed = e.Power == cluster.ReportedOn && s.logProvesCrash(h)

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

// askPower is one second of an agent's query of the power. The device's agent retries until its timeout.
func (s *site) askPower(h *siteHost) {
	now, power := time.Now(), s.powerOf(h)
	h.reachedAt = cmp.Or(h.reachedAt, now)
	if power == cluster.PowerSilent {
		h.reachedAt = time.Time{}
	}
	isAnswered := power != cluster.PowerSilent && now.Sub(h.reachedAt) >= s.bmcs.delay
	isOver := now.Sub(h.askedAt) >= s.bmcs.timeout() || now.Sub(h.linkSince) >= lastAnswerTime
	if !isAnswered && !isOver {
		return
	}
	if !isAnswered {
		power = cluster.PowerSilent
	}
	h.powerWatch.Observe(power, h.askedAt, now)
	h.askedAt, h.reachedAt = now, time.Time{}
}

// awaitBMC takes the time of a supervisor's query of the power.
func (s *site) awaitBMC(ctx context.Context) {
	var delay time.Duration
	s.locked(func() { delay = s.bmcs.delay })
	if delay > 0 {
		loop.Sleep(ctx, delay)
	}
}

func (s *site) agentListing(coverage cluster.Coverage) sparing.Listing {
	if !s.novaRuns() {
		return sparing.Listing{}
	}
	services, _ := novasim.Direct{Cloud: s.cloud}.Services(context.Background())
	if s.wasRenamed {
		services = renamed(services)
	}
	directory := hostname.NewDirectory(services, "", history.ClockOf(s.skew("ctl3", 0)))
	return sparing.ListingOf(directory, coverage, s.clock("ctl3")())
}

// renamed returns the services of hosts that have had their full names for a month. Nobody has deleted the old ones.
func renamed(services []nova.Service) (all []nova.Service) {
	for _, service := range services {
		old := nova.Service{Host: service.Host, Enabled: true, Updated: service.Updated.AddDate(0, -1, 0)}
		service.Host += ".x.org"
		all = append(all, old, service)
	}
	return all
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
	if !s.sharedPower()[h.name].IsZero() {
		return cluster.PowerSilent
	}
	h = s.compute(cmp.Or(s.wrongBMCs[h.name], h.name))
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
