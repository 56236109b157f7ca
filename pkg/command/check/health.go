package check

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/suggest"
)

// minDampen is the least dampening with which a ping's changes stay out of the CIB for longer than any fault lasts.
const minDampen = 24 * time.Hour

// checkHealthAttributes checks the health attributes that the supervisors watch, and the probes that set them.
func (ck *checker) checkHealthAttributes(f Facts) {
	c, health := *f.Cluster, f.Supervisor.Health
	probed := cluster.ProbedNodes(c.Config, c.Results)
	for _, name := range health.Attributes {
		switch values, queried := c.Attributes[name]; {
		case queried && len(values) == 0:
			ck.add(Warning, Health, "health_attributes",
				"No node has the attribute "+name+", so no host is watched for it",
				"start its probe, or correct the name"+suggest.Hint(suggest.Closest(name, otherKeys(probed, name))))
		case probed[name] == nil && health.FenceAfter > 0:
			ck.add(Warning, Health, "health_attributes",
				"No resource of the cluster sets "+name+", so its age is unknown, and no host is fenced for it",
				"set it with a monitored resource whose parameter name or attribute is "+name)
		}
	}
	for _, p := range c.Config.Primitives {
		if name := p.Attribute(); slices.Contains(health.Attributes, name) || cluster.IsHealthAttribute(name) {
			ck.checkProbeRuns(c, p, probed[name])
			ck.checkProbeIsHarmless(c.Config, p)
		}
	}
}

func otherKeys[T any](all map[string]T, except string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(key string) bool { return key == except })
}

// checkProbeRuns reports a probe that no longer renews its attribute. probed are the nodes on which it does.
func (ck *checker) checkProbeRuns(c Cluster, probe cib.Primitive, probed map[string]bool) {
	const consequence = ": its attribute keeps an old value, and no host is fenced for it"
	if c.Config.IsPaused(probe) {
		ck.add(Warning, Health, probe.ID, "It is stopped or unmanaged, or has no enabled monitor"+consequence,
			"start and manage it, with a recurring monitor")
		return
	}
	var stale []string
	for _, node := range slices.Sorted(maps.Keys(c.Results)) {
		r, state := c.Results[node][probe.ID], c.View.Nodes[node]
		isSettled := state.Live() && !state.MaintenanceMode && !c.View.MaintenanceMode && !r.Starting && !r.Pending()
		if isSettled && r.Action != "" && r.Runs() && !probed[node] {
			stale = append(stale, node)
		}
	}
	if len(stale) > 0 {
		ck.add(Warning, Health, probe.ID, "Its monitor fails, or does not run, on "+abridged(stale)+consequence,
			"crm_mon -1rf shows why")
	}
}

// checkProbeIsHarmless reports the settings with which a probe has Pacemaker fence a host.
func (ck *checker) checkProbeIsHarmless(c cib.Config, probe cib.Primitive) {
	const remedy = "set on-fail=ignore for its start, stop and monitor (docs/health.md)"
	onFail := func(action string) string {
		op, _ := probe.Operation(action)
		return cmp.Or(op.OnFail, c.OpDefaults["on-fail"])
	}
	switch {
	case onFail("monitor") == "fence", onFail("start") == "fence":
		ck.add(Warning, Health, probe.ID,
			"on-fail=fence: a fault that all hosts share, such as a switch's reboot, has them all powered off", remedy)
	case onFail("stop") == "", onFail("stop") == "fence":
		ck.add(Warning, Health, probe.ID, "If it fails to stop, Pacemaker powers its host off", remedy)
	}
	if dampen, _ := cib.Duration(probe.Parameters["dampen"]); probe.IsPing() && dampen < minDampen {
		ck.add(Warning, Health, probe.ID,
			"Its dampen is short: each change of its attribute can get a rebooting host fenced, unless that is parked",
			"set dampen=480h")
	}
}
