package lifecycle

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// fencings counts how often a host was fenced, evacuated and powered on, from the period within before its last such
// fencing. It uses Nova's evacuation records and timestamps, which outlive the host's record and the cluster. The first
// evacuation stands for the time of a fencing.
//
// A starting nova-compute marks all evacuations from its host as completed, and Nova does not let the host return to
// service before that. So the evacuations of the next fencing have later timestamps. One fencing may need two starts,
// if an evacuation ended after the first.
func fencings(evacuations []nova.Migration, host string, within time.Duration) int {
	from := slices.DeleteFunc(slices.Clone(evacuations),
		func(m nova.Migration) bool { return m.Source != host || m.Status != nova.StatusCompleted })
	slices.SortFunc(from, func(a, b nova.Migration) int { return a.Created.Compare(b.Created) })
	var fenced []time.Time
	var up time.Time // when the host came up after the last of them
	for _, m := range from {
		if len(fenced) == 0 || m.Created.After(up) {
			fenced = append(fenced, m.Created)
		}
		if m.Updated.After(up) {
			up = m.Updated
		}
	}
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
