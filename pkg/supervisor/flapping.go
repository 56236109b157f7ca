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

// fencings counts how often a host was fenced, evacuated and powered on in the period within before it last came up. It
// uses Nova's evacuation records and timestamps, which outlive the host's record and the cluster.
//
// A starting nova-compute marks all evacuations from its host as completed, and Nova does not let the host return to
// service before that. So the evacuations of the next fencing have later timestamps. One fencing may need two starts,
// if an evacuation ended after the first.
func fencings(evacuations []nova.Migration, host string, within time.Duration) int {
	from := slices.DeleteFunc(slices.Clone(evacuations),
		func(m nova.Migration) bool { return m.Source != host || m.Status != nova.StatusCompleted })
	slices.SortFunc(from, func(a, b nova.Migration) int { return a.Created.Compare(b.Created) })
	var on []time.Time // when the host came up after each fencing
	for _, m := range from {
		switch last := len(on) - 1; {
		case last < 0 || m.Created.After(on[last]):
			on = append(on, m.Updated)
		case m.Updated.After(on[last]):
			on[last] = m.Updated
		}
	}
	count := 0
	for _, at := range on {
		if on[len(on)-1].Sub(at) <= within {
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
