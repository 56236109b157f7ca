package hostmonitor

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file follows the hosts that are up and do not work: those with a bad health attribute, and those whose
// nova-compute has lost libvirt. It does no I/O.

const (
	// healthInterval is how often the health attributes are read, if there are any. No alert reports their changes.
	healthInterval = 30 * time.Second
	// faultGrace is how long a fault lasts before its host is named. Agents probe every 10 s, each at its own moment, so
	// all hosts with one cause show it by then.
	faultGrace = 30 * time.Second
	// faultSettling is how long an attribute must not be bad until its fault is over. One that flaps has a single fault.
	faultSettling = time.Minute
	// libvirtGrace is how long Nova may have a host disabled before it is named. libvirtd restarts in less time.
	libvirtGrace = 2 * time.Minute
)

// HealthReadings are the states of the health attributes, by attribute and node. They omit unknown ones.
type HealthReadings map[string]map[string]cluster.Health

func (r HealthReadings) equal(other HealthReadings) bool { return maps.EqualFunc(r, other, maps.Equal) }

// healthMemory is what a Monitor has observed of one host's health.
type healthMemory struct {
	// checks has the host's health attributes by name.
	checks map[string]*healthCheck
	// noLibvirtSince is since when Nova has had the host up and disabled by its own nova-compute; zero if it has not.
	noLibvirtSince time.Time
	// liveSince is since when the cluster has had the host online; zero if it has not.
	liveSince     time.Time
	healthFencing healthFencing
}

// healthCheck is the history of one attribute of one host.
type healthCheck struct {
	name string
	// listed is true if health_attributes names the attribute.
	listed bool
	health cluster.Health
	// faultSince is when the present fault began; zero if there is none. badAt is its latest bad reading.
	faultSince, badAt time.Time
	// since is since when every reading has been health. unresolved is true if none has been good since a bad one.
	since      time.Time
	unresolved bool
	// wasGood is true if the attribute has been good since the host was last out of service.
	wasGood bool
	// hasProbe is true if a resource of the cluster sets the attribute, and probed if that renews it on this host.
	hasProbe, probed bool
	// named is true once the fault has outlasted faultGrace, on this host or on another.
	named bool
	// faulty are all hosts on which the attribute has a fault, by their names in Nova. witnesses is the number of hosts
	// that report it as good.
	faulty    []string
	witnesses int
}

func (c *healthCheck) hasFault() bool { return !c.faultSince.IsZero() }

// observe adds a reading. final is as in Facts.
func (c *healthCheck) observe(health cluster.Health, now time.Time, final bool) {
	if health != c.health {
		c.health, c.since = health, now
	}
	c.unresolved = health == cluster.HealthBad || c.unresolved && health == cluster.HealthUnknown
	switch {
	case health == cluster.HealthBad:
		c.faultSince, c.badAt = cmp.Or(c.faultSince, now), now
		c.named = c.named || final || now.Sub(c.faultSince) >= faultGrace
	case now.Sub(c.badAt) >= faultSettling:
		c.faultSince, c.named = time.Time{}, false
	}
}

// noteHealth adds the readings of this poll to the hosts' memories.
func (f Facts) noteHealth(hosts []host) {
	for _, h := range hosts {
		h.noteLibvirt()
		h.liveSince = cmp.Or(h.liveSince, f.Now)
		if !h.node.Live() {
			h.liveSince = time.Time{}
		}
		maps.DeleteFunc(h.checks, func(name string, _ *healthCheck) bool { return f.Health[name] == nil })
	}
	for name, readings := range f.Health {
		var faulty []string
		named, witnesses := false, 0
		for _, h := range hosts {
			health := readings[h.name]
			if !h.node.Live() {
				health = cluster.HealthUnknown
			}
			c := h.check(name)
			c.listed = slices.Contains(f.HealthSettings.Attributes, name)
			c.hasProbe, c.probed = f.Coverage.Probed[name] != nil, f.Coverage.Probed[name][h.name]
			c.observe(health, f.Now, f.Final)
			h.noteGoodSinceReturn(c)
			switch {
			case c.hasFault():
				faulty, named = append(faulty, h.novaName()), named || c.named
			case health == cluster.HealthGood && c.probed && h.isMonitored() && !h.isInMaintenanceMode():
				witnesses++
			}
		}
		for _, h := range hosts {
			c := h.check(name)
			c.faulty, c.witnesses, c.named = faulty, witnesses, named && c.hasFault()
		}
	}
	f.noteHealthFencings(hosts)
}

// check returns the history of one of the host's attributes, which it begins if there is none.
func (h host) check(name string) *healthCheck {
	if h.checks == nil {
		h.checks = map[string]*healthCheck{}
	}
	if h.checks[name] == nil {
		h.checks[name] = &healthCheck{name: name}
	}
	return h.checks[name]
}

func (h host) noteLibvirt() {
	switch s := h.nova.Service; {
	case !h.novaAnswered:
	case h.isUp() && s.WhyDisabled() == nova.ByNova && !s.DisabledByUs():
		h.noLibvirtSince = cmp.Or(h.noLibvirtSince, h.now)
	default:
		h.noLibvirtSince = time.Time{}
	}
}

// fault returns the attribute that stands for the host's faults, or nil if it has none. One that is named precedes the
// others, and then one that health_attributes lists.
func (h host) fault() *healthCheck {
	faults := slices.DeleteFunc(slices.Collect(maps.Values(h.checks)), func(c *healthCheck) bool { return !c.hasFault() })
	if len(faults) == 0 {
		return nil
	}
	rank := func(first bool) int {
		if first {
			return 0
		}
		return 1
	}
	return slices.MinFunc(faults, func(a, b *healthCheck) int {
		return cmp.Or(rank(a.named)-rank(b.named), rank(a.listed)-rank(b.listed), cmp.Compare(a.name, b.name))
	})
}

// unhealthyHosts returns Nova's names of the hosts that have a fault, whether or not they are named yet.
func unhealthyHosts(hosts []host) (names []string) {
	for _, h := range hosts {
		if h.fault() != nil {
			names = append(names, h.novaName())
		}
	}
	return names
}

// isIdle reports whether Nova is known to have no running instance on the host.
func (h host) isIdle() bool { return h.count.known() && h.count.running == 0 }

// judgeHealth returns the condition of a host for which all other evidence has yielded c. Guests that may hang precede
// any warning, and a known outage precedes them.
func (h host) judgeHealth(c condition) condition {
	fault := h.fault()
	named := fault != nil && fault.named && h.isConnected()
	switch {
	case h.disarmed, c == recovering && !h.isInService(), c.pages():
		return c
	case named && !h.isIdle():
		return unhealthy
	case c != protected:
		return c
	case named:
		return unhealthyAndIdle
	case !h.noLibvirtSince.IsZero() && (h.final || h.now.Sub(h.noLibvirtSince) >= libvirtGrace):
		return noLibvirt
	case fault != nil, !h.noLibvirtSince.IsZero():
		return pending
	}
	return protected
}

// healthPollInterval returns the poll interval that the host's health requires, beyond that of its condition.
func (h host) healthPollInterval() time.Duration {
	switch {
	case h.isOutOfService() && h.record.Power != record.PowerOff && h.fault() == nil && h.awaitedAttribute() != "":
		return busyInterval // its return may wait for nothing else
	case h.fault() != nil:
		return watchInterval
	}
	return idleInterval
}
