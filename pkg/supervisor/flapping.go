package supervisor

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Flapping says which hosts only an operator lets in: those that were fenced Fencings times Within a time, the last
// fencing included. 0 Fencings is no bound.
type Flapping struct {
	Fencings int
	Within   time.Duration
}

// fencings counts how often a host was fenced, evacuated and on again, within a time before it was last on. It counts
// by Nova's own records and stamps, which outlive the host's record and the cluster.
//
// When nova-compute starts, it marks all evacuations from its host as completed, and Nova does not let the host in
// before. So the evacuations of the next fencing have later stamps. One fencing may need two starts, if an evacuation
// ended after the first start.
func fencings(evacuations []nova.Migration, host string, within time.Duration) int {
	from := slices.DeleteFunc(slices.Clone(evacuations),
		func(m nova.Migration) bool { return m.Source != host || m.Status != nova.StatusCompleted })
	slices.SortFunc(from, func(a, b nova.Migration) int { return a.Created.Compare(b.Created) })
	var on []time.Time // when the host was on again, after each fencing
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

// check returns what keeps a host from service that was fenced too often.
func (f Flapping) check(record, host string, evacuations []nova.Migration) blocker {
	if f.Fencings == 0 {
		return blocker{}
	}
	if n := fencings(evacuations, host, f.Within); n >= f.Fencings {
		return flaps(record, n, f.Within)
	}
	return blocker{}
}
