package check

import (
	"maps"
	"slices"
)

// checkHangRules reports what hang_rules selects, and where a hang would go unnoticed. It has no guest sampled: the
// pulses are those that the supervisors have asked for.
func (ck *checker) checkHangRules(f Facts) {
	const parameter = "hang_rules"
	hangs := f.Supervisor.Policy.Rules.Hangs
	if len(hangs) == 0 {
		return
	}
	if !f.Supervisor.InstanceMonitor {
		ck.add(Warning, Monitors, parameter, "It has no effect without instance_monitor: no hang is reported",
			enableMonitors)
	}
	ck.countSelected(f, parameter, hangs, "for an alert after a hang")
	if f.Monitors == nil {
		return
	}
	var tooOld, unwatched []string
	for _, node := range slices.Sorted(maps.Keys(f.Monitors.Pulses)) {
		pulses := f.Monitors.Pulses[node]
		if pulses == nil {
			tooOld = append(tooOld, node)
		}
		for _, id := range slices.Sorted(maps.Keys(pulses)) {
			if !pulses[id].HasAnswered {
				unwatched = append(unwatched, id)
			}
		}
	}
	if len(tooOld) > 0 {
		ck.add(Warning, Monitors, parameter,
			"The instance monitor is too old to notice a guest that hangs on "+abridged(tooOld),
			"upgrade nova-evac-compute there")
	}
	if len(unwatched) > 0 {
		ck.addListing(Hint, Monitors, parameter, unwatched,
			"A hang would go unnoticed, because the balloon has not answered yet in "+
				count(len(unwatched), "selected guest")+": "+abridgedInstances(unwatched),
			"unless they are booting, check their balloon drivers, and that Nova's mem_stats_period_seconds is 1 to 30")
	}
}
