package plane

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// Nova's API answers long before its messaging works. So Nova counts as recovered from the first of several probes in a
// row that each build an instance without delay.
const (
	probeName     = "probe"
	probeInterval = 10 * time.Second
	probeTimeout  = spawnTime + 20*time.Second
	probesInARow  = 4
)

type probe struct {
	began     time.Duration
	succeeded bool
}

func (r *Run) probeUntilRecovery(ctx context.Context) {
	hosts := r.day.Healthy()
	for n := 0; r.recovery() == 0; n++ {
		began, host := r.Elapsed(), hosts[n%len(hosts)]
		r.mu.Lock()
		r.probes = append(r.probes, probe{began: began})
		r.mu.Unlock()
		r.background.Go(func() {
			succeeded := r.builds(ctx, host)
			r.note("probe", fmt.Sprintf("begun at %.0f s on %s, in time: %t", began.Seconds(), host, succeeded))
			r.mu.Lock()
			defer r.mu.Unlock()
			r.probes[n].succeeded = succeeded
		})
		if !loop.Sleep(ctx, probeInterval) {
			return
		}
	}
}

func (r *Run) builds(ctx context.Context, host string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	id, err := r.api.bootProbe(ctx, host)
	for err == nil && loop.Sleep(ctx, time.Second) {
		if guests, _ := r.lab.Guests(host); guests[id] {
			return true
		}
	}
	return false
}

// recovery returns the value of State.NovaWorked.
func (r *Run) recovery() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	for rest := r.probes; len(rest) >= probesInARow; rest = rest[1:] {
		if !slices.ContainsFunc(rest[:probesInARow], func(p probe) bool { return !p.succeeded }) {
			return rest[0].began
		}
	}
	return 0
}
