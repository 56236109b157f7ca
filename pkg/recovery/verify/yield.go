package verify

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// A probe costs Nova about a tenth of an evacuation. While Nova is slow and instances are still down, that lengthens
// their downtime, so the first probes of new arrivals wait. No other probe waits, and the timeout runs meanwhile.
const (
	// slowListing is how long a slow Nova takes to list a host's evacuations.
	slowListing = time.Second
	// slowScheduling is how long a slow Nova takes from accepting an evacuation until a destination begins it. An idle
	// one needs about a second, and the timestamps are whole seconds.
	slowScheduling = 3 * time.Second
	// recentRequest is for how long an evacuation shows how slow Nova is. An older one may be stuck for other reasons.
	recentRequest = 20 * time.Second
	// maxYield is how long a first probe waits at most.
	maxYield = time.Minute
)

// isSaturated reports whether Nova is slow while instances are still down. evacuations are those of a host, took is how
// long their listing took, and now is on Nova's clock.
func isSaturated(evacuations []nova.Migration, took time.Duration, now time.Time) bool {
	return slices.ContainsFunc(evacuations, func(m nova.Migration) bool {
		begun := now
		switch m.Status {
		case nova.StatusAccepted:
		case nova.StatusPreMigrating:
			begun = m.Updated
		default:
			return false
		}
		return took >= slowListing || now.Sub(m.Created) < recentRequest && begun.Sub(m.Created) >= slowScheduling
	})
}

// yieldTime returns how long after an instance was first seen its first probe may wait. It leaves most of the
// timeout, so that a fault still has to last, and missing evidence is still requested again, before either is believed.
func (t *Tracker) yieldTime() time.Duration { return min(maxYield, t.Timeout/3) }
