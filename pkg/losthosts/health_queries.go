package losthosts

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
)

// This file queries what the decisions about the hosts' health need.

// healthAttributes returns the sorted names of the attributes to watch.
func (m *Monitor) healthAttributes() []string {
	if m.Attribute == nil {
		return nil
	}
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
