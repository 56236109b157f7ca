package hostmonitor

import (
	"maps"
	"slices"
)

// logChanges logs each change of a node's condition, with the rule that has decided it. A healthy cloud logs nothing:
// after a start a host is pending until its guests have been inspected, and neither that nor its end is news.
func (m *Monitor) logChanges(a Account) {
	logged := map[string]condition{}
	for _, node := range slices.Sorted(maps.Keys(a.decisions)) {
		d := a.decisions[node]
		before, isKnown := m.logged[node]
		if !isKnown && d.condition == pending {
			continue
		}
		logged[node] = d.condition
		if d.condition == before || !isKnown && d.condition == protected {
			continue
		}
		log := m.Log.WithField("host", node)
		if memory := m.facts.memoryOf(node); !memory.sparedAt.IsZero() && memory.verdict.Outcome != "" {
			log = log.WithField("spared", memory.verdict.Outcome)
		}
		log.Infof("%s: %s -> %s (%s)", node, before, d.condition, d.rule)
	}
	for _, node := range slices.Sorted(maps.Keys(m.logged)) { // a controller has a condition only while it is unfenceable
		if _, isClassified := a.decisions[node]; !isClassified && m.logged[node].isNamed() {
			m.Log.WithField("host", node).Infof("%s: no longer %s", node, m.logged[node])
		}
	}
	m.logged = logged
}
