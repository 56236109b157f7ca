package supervisor

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Flapping defines which hosts only an operator may return to service: those that were fenced at least Fencings times
// within the period Within, the last fencing included. Zero Fencings disables the limit.
type Flapping struct {
	Fencings int
	Within   time.Duration
}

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

// check returns a blocker if the host was fenced too often. record is its name in the record, and host that in Nova.
func (f Flapping) check(record, host string, evacuations []nova.Migration) blocker {
	if f.Fencings == 0 {
		return blocker{}
	}
	if n := fencings(evacuations, host, f.Within); n >= f.Fencings {
		return flaps(record, n, f.Within)
	}
	return blocker{}
}
