package lifecycle

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// FailureTimes returns when each host was fenced and evacuated, oldest first. It uses Nova's evacuation records and
// timestamps, which outlive the host's record and the cluster. The first evacuation stands for the time of a fencing.
//
// A starting nova-compute marks all evacuations from its host as completed, and Nova does not let the host return to
// service before that. So the evacuations of the next fencing have later timestamps. One fencing may need two starts,
// if an evacuation ended after the first.
func FailureTimes(evacuations []nova.Migration) map[string][]time.Time {
	byAge := func(a, b nova.Migration) int { return a.Created.Compare(b.Created) }
	fenced := map[string][]time.Time{}
	up := map[string]time.Time{} // when the host came up after its last fencing
	isStillDown := map[string]bool{}
	for _, m := range slices.SortedFunc(slices.Values(evacuations), byAge) {
		host := m.Source
		hasFailed := m.Status != nova.StatusCompleted && !m.AwaitsSource() // no start marks such a record
		if hasFailed || isStillDown[host] {
			continue
		}
		if len(fenced[host]) == 0 || m.Created.After(up[host]) {
			fenced[host] = append(fenced[host], m.Created)
		}
		up[host], isStillDown[host] = timing.Later(up[host], m.Updated), m.AwaitsSource()
	}
	return fenced
}

// fencings counts how often a host was fenced, evacuated and powered on, from the period within before its last such
// fencing.
func fencings(evacuations []nova.Migration, host string, within time.Duration) int {
	fenced := FailureTimes(lists.Without(evacuations,
		func(m nova.Migration) bool { return m.Source != host || m.Status != nova.StatusCompleted }))[host]
	count := 0
	for _, at := range fenced {
		if fenced[len(fenced)-1].Sub(at) <= within {
			count++
		}
	}
	return count
}

// flapping returns a blocker if the host was fenced too often to return to service without an operator.
func (h *State) flapping() blocker {
	limit, evacuations := h.Settings.Flapping, h.evacuations()
	if limit.Fencings == 0 {
		return blocker{}
	}
	if n := fencings(evacuations, h.Match.Service.Host, limit.Within); n >= limit.Fencings {
		return flaps(h.Host, n, limit.Within)
	}
	return blocker{}
}
