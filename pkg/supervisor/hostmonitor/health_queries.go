package hostmonitor

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file queries what the decisions about the hosts' health need, and carries out their one action.

// healthAttributes returns the sorted names of the attributes to watch.
func (m *Monitor) healthAttributes() []string {
	names := slices.AppendSeq(slices.Clone(m.Health.Attributes), maps.Keys(m.facts.Coverage.HealthAttributes))
	slices.Sort(names)
	return slices.Compact(names)
}

// readHealth reads the attributes from the attribute manager. That is cheaper than reading the CIB, and shows the values
// that a dampening keeps out of it. As in Pacemaker, such a value overrides a permanent one.
func (m *Monitor) readHealth(ctx context.Context) (HealthReadings, error) {
	all := HealthReadings{}
	for _, name := range m.healthAttributes() {
		transient, err := m.Attribute(ctx, name)
		if err != nil {
			return nil, err
		}
		values := map[string]string{}
		maps.Copy(values, m.facts.Coverage.HealthAttributes[name])
		maps.Copy(values, transient)
		all[name] = map[string]cluster.Health{}
		for node, value := range values {
			if health := cluster.HealthOf(name, value); health != cluster.HealthUnknown {
				all[name][node] = health
			}
		}
	}
	return all, nil
}

// rest is like await, but also ends when a health attribute has changed. Reading only those spares the other queries of
// a poll.
func (m *Monitor) rest(ctx context.Context, delay time.Duration) (woken bool) {
	end := m.Now().Add(delay)
	for len(m.healthAttributes()) > 0 && delay > healthInterval {
		if m.await(ctx, healthInterval) {
			return true
		}
		if readings, err := m.readHealth(ctx); err != nil || !readings.equal(m.facts.Health) {
			return true
		}
		delay = min(delay-healthInterval, end.Sub(m.Now())) // the clock may have been set back
	}
	return m.await(ctx, delay)
}

// forecastTime limits the queries of one forecast, which read the inventory of the whole cloud.
const forecastTime = time.Minute

// forecastEvacuation finds out whether a host that may be fenced for its health could be evacuated. At most one host is
// eligible at a time.
func (m *Monitor) forecastEvacuation(ctx context.Context) (err error) {
	for _, h := range m.facts.hosts() {
		if !h.healthFencing.needsForecast(m.facts.Now) {
			continue
		}
		h.healthFencing.forecast, err = m.forecast(ctx, h)
		h.healthFencing.forecastAt = m.Now()
	}
	return err
}

func (m *Monitor) forecast(ctx context.Context, h host) (veto, error) {
	ctx, cancel := context.WithTimeout(ctx, forecastTime)
	defer cancel()
	held, err := m.GuardWouldHold(ctx, h.novaName())
	switch {
	case err != nil:
		return vetoNoForecast, err
	case held:
		return vetoGuard, nil
	}
	why, err := m.WhyNotMovable(ctx, h.novaName(), unhealthyHosts(m.facts.hosts()))
	if err != nil {
		return vetoNoForecast, err
	}
	return veto(why), nil
}

// startHealthFencing has a host fenced in the background. The CIB gets the decision first, so that it counts whoever dies
// next, and whether or not the fencing succeeds.
func (m *Monitor) startHealthFencing(ctx context.Context, h host) error {
	decision := record.HealthFencing{Host: h.novaName(), Stamp: record.Stamp{At: m.Now(), By: m.Machine}}
	m.coverageStale.Store(true)
	if err := m.Recovery.NoteHealthFencing(ctx, decision); err != nil {
		return err
	}
	log, node := m.Log.WithField("host", h.novaName()), h.name
	log.Warnf("the health check %s has failed for %s on this host alone: it is fenced and evacuated",
		h.fault().name, record.FormatDuration(h.healthFencing.after))
	h.healthFencing.eligibleSince = time.Time{}
	m.background.Go(func() {
		if err := m.Fence(ctx, node); err != nil && ctx.Err() == nil {
			log.Warnf("fence the host: %v", err)
		}
	})
	return nil
}
