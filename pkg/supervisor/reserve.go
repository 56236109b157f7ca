package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// reservePollInterval is the interval at which an evacuation's progress is checked for lack of capacity.
	reservePollInterval = time.Second
	// reserveSettleTime is how long a newly enabled host is given to take the instances that lacked capacity. The
	// engine retries them immediately, and the scheduler responds within seconds.
	reserveSettleTime = 15 * time.Second
)

// enableReserve enables one reserved host after another while instances of the dead host lack capacity. It also enables
// a reserved host on which a guest may run that Nova does not know of. It returns when ctx ends.
func (e *evacuator) enableReserve(ctx context.Context, host string) {
	if e.s.Reserve == "" {
		return
	}
	var calledAt time.Time
	var enableErrors loop.FailureLog
	for loop.Sleep(ctx, reservePollInterval) {
		e.mu.Lock()
		lacking, guests := e.progress.NoCapacity, []string(nil)
		for _, i := range e.progress.Instances {
			if i.GuestAt != "" { // the instance's guest may run on that host, which cannot be used
				guests = append(guests, i.GuestAt)
			}
		}
		e.mu.Unlock()
		if lacking == 0 && len(guests) == 0 || e.s.Now().Sub(calledAt) < reserveSettleTime {
			continue
		}
		calledAt = e.s.Now()
		name, err := e.s.reserve.EnableNext(ctx, host, lacking, guests)
		enableErrors.Observe(err, e.log, "no reserved host could be enabled")
		switch {
		case slices.Contains(guests, name):
			e.log.Warnf("an instance may be running on the reserved host %s: it is enabled", name)
		case name != "":
			e.log.Warnf("no host has capacity for %d instances: the reserved host %s is enabled", lacking, name)
		}
	}
}
