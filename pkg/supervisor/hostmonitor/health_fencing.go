package hostmonitor

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// This file decides whether a host with a bad attribute is fenced, and when it may return. It does no I/O. The host
// answers, and its guests may be fine, so every doubt prevents the fencing.

const (
	// minWitnesses is how many other hosts must report the attribute as good.
	minWitnesses = 2
	// minFenceAfter is the lower limit of fence_unhealthy_after. All hosts show a common fault well within it.
	minFenceAfter = 2 * faultGrace
	// healthFencingInterval is the least time between two such fencings in the cluster. A fault that moves from host to
	// host, as when they are recabled one by one, is none of theirs.
	healthFencingInterval = time.Hour
	// reportTime is how long an agent may take to set its attribute on a host that has joined the cluster.
	reportTime = 90 * time.Second
	// forecastMaxAge is the age at which a forecast is renewed for a fencing that is due. One that is twice as old
	// permits none.
	forecastMaxAge = 20 * time.Second
)

const (
	vetoNotListed       veto = "health_attributes does not name that attribute"
	vetoShared          veto = "other hosts have the same fault"
	vetoWitnesses       veto = "fewer than two other hosts report the attribute as good"
	vetoNeverGood       veto = "this supervisor has not seen the attribute good there"
	vetoNoProbeResource veto = "no resource of the cluster sets that attribute"
	vetoStaleAttribute  veto = "the attribute's probe is not running there"
	vetoRecorded        veto = "it still has a record"
	vetoController      veto = "a controller is down"
	vetoNovaUnknown     veto = "Nova does not show it in service"
	vetoNoForecast      veto = "the outcome of its evacuation could not be determined"
	vetoNotMonitored    veto = "the cluster has lost it"
)

// healthFencing is how far a host is on the way to being fenced for a bad attribute.
type healthFencing struct {
	// veto is what the facts of the last poll have against it.
	veto veto
	// after is fence_unhealthy_after. eligibleSince is since when the attribute has been bad, and nothing has spoken
	// against a fencing. Counting from the fault's beginning would fence the last host to recover from a common fault.
	after         time.Duration
	eligibleSince time.Time
	notedAt       time.Time
	// forecast is what would go wrong in the host's evacuation, as of forecastAt; that is zero if it is unknown.
	forecast   veto
	forecastAt time.Time
}

// noteHealthFencings updates each host's healthFencing, after the readings.
func (f Facts) noteHealthFencings(hosts []host) {
	for _, h := range hosts {
		c, before := h.fault(), h.healthFencing
		if c == nil || f.HealthSettings.FenceAfter == 0 {
			h.healthFencing = healthFencing{}
			continue
		}
		now := healthFencing{
			veto: h.healthVeto(c), after: max(f.HealthSettings.FenceAfter, minFenceAfter), notedAt: f.Now,
			forecast: before.forecast, forecastAt: before.forecastAt,
		}
		if now.veto == noVeto {
			now.veto = cmp.Or(f.recentHealthFencing(), f.otherOutage(h, hosts))
		}
		if now.veto == noVeto && c.health == cluster.HealthBad {
			now.eligibleSince = f.Now
			watched := f.Now.Sub(before.notedAt) <= maxProbeGap
			if watched && !c.since.After(before.eligibleSince) {
				now.eligibleSince = before.eligibleSince
			}
		}
		h.healthFencing = now
	}
}

// healthVeto returns why a host must not be fenced for the fault c, as far as the host itself and c show.
func (h host) healthVeto(c *healthCheck) veto {
	switch {
	case !c.listed:
		return vetoNotListed
	case !h.acts:
		return vetoNoSupervisor
	case !c.hasProbe:
		return vetoNoProbeResource
	case !c.probed:
		return vetoStaleAttribute
	case len(c.faulty) > 1:
		return vetoShared
	case c.witnesses < minWitnesses:
		return vetoWitnesses
	case !h.vetoes.Allow(permit.FenceUnhealthy):
		return veto(h.vetoes.Against(permit.FenceUnhealthy).String())
	case !c.wasGood: // the probe itself may be wrong, or the host has been fenced for this fault
		return vetoNeverGood
	case h.record != nil:
		return vetoRecorded
	case h.cover.Connection.Banned, len(h.fencings) > 0:
		return vetoBeingFenced
	case !h.isMonitored():
		return vetoNotMonitored
	case h.cover.Gap, h.fencingOff:
		return vetoNoRecord
	case h.sharesPower():
		return vetoSharedPower
	case h.controllerLost:
		return vetoController
	case !h.novaKnows(), h.nova.Service.ForcedDown:
		return vetoNovaUnknown
	case h.isIdle():
		return vetoNoInstances
	}
	return noVeto
}

// recentHealthFencing returns a veto if a host was fenced for its health within healthFencingInterval.
func (f Facts) recentHealthFencing() veto {
	last := f.Coverage.LastHealthFencing
	if !last.IsWithin(healthFencingInterval, f.Now, f.Machine, f.HealthFencingSeenAt) {
		return noVeto
	}
	return veto("it fences one host in an hour for its health, and has fenced " + record.Foreign(last.Host))
}

// otherOutage returns what else is wrong in the cluster, if that forbids taking another host out of it.
func (f Facts) otherOutage(h host, hosts []host) veto {
	const recovered = " is down, or is being recovered"
	for _, other := range hosts {
		switch c := other.fault(); {
		case other.name == h.name:
		case other.isInOutage():
			return veto(other.novaName() + recovered)
		case c != nil && c.listed:
			return veto(other.novaName() + " fails a health check, too")
		}
	}
	if n := slices.IndexFunc(f.Records, func(r record.Stored) bool { return r.Err != nil || r.Unfinished() }); n >= 0 {
		return veto(f.Records[n].Host + recovered) // it is outside of the cluster
	}
	for _, node := range f.View.Nodes {
		if h.cover.Member && !node.Remote && !node.Live() { // the cluster might lose its quorum with the host
			return vetoController
		}
	}
	return noVeto
}

// isInOutage reports whether the host is being recovered, or may soon be.
func (h host) isInOutage() bool {
	beingFenced := h.node.Unclean || len(h.fencings) > 0
	c := h.classify().condition
	down := c.pages() && c != unhealthy || c == parked
	inDoubt := !h.isHealthy() && c == pending
	return h.isOutOfService() || h.record != nil && h.record.Owner != "" || beingFenced || down || inDoubt
}

// timeIsUp reports whether the host has been eligible for fence_unhealthy_after.
func (f healthFencing) timeIsUp(now time.Time) bool {
	return !f.eligibleSince.IsZero() && now.Sub(f.eligibleSince) >= f.after
}

// needsForecast reports whether the host's evacuation has to be forecast now. The first forecast is made at once, so
// that the page says whether the host will be fenced.
func (f healthFencing) needsForecast(now time.Time) bool {
	maxAge := fenceRetryInterval
	if f.timeIsUp(now) && f.forecast == noVeto {
		maxAge = forecastMaxAge
	}
	return !f.eligibleSince.IsZero() && now.Sub(f.forecastAt) >= maxAge
}

// isDue reports whether the host is to be fenced now.
func (f healthFencing) isDue(now time.Time) bool {
	return f.timeIsUp(now) && f.forecast == noVeto && now.Sub(f.forecastAt) < 2*forecastMaxAge
}

// noteGoodSinceReturn notes whether an attribute has been good since the host was last out of service.
func (h host) noteGoodSinceReturn(c *healthCheck) {
	isGood := c.health == cluster.HealthGood && !c.hasFault()
	c.wasGood = (c.wasGood || isGood) && !h.isOutOfService()
}

// awaitedAttribute returns an attribute of health_attributes that keeps a fenced host from returning to service, or "".
// A host need not have each of them. So a missing one is awaited only for reportTime, unless it was last seen bad.
func (h host) awaitedAttribute() (awaited string) {
	hadTime := !h.liveSince.IsZero() && h.now.Sub(h.liveSince) >= reportTime
	for name, c := range h.checks {
		missing := c.health == cluster.HealthUnknown
		if c.listed && (c.hasFault() || c.unresolved || missing && !hadTime) {
			awaited = min(cmp.Or(awaited, name), name)
		}
	}
	return awaited
}
