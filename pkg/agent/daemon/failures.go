package daemon

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// failuresInterval is how often the records are compared, and so the least time between two lists.
	failuresInterval = 15 * time.Second
	// failuresMaxAge matters only for the evacuations that had no record, or one that came and went unseen.
	failuresMaxAge = time.Hour
)

// evacuationHistory is the part of *nova.Client that a failureWatch reads.
type evacuationHistory interface {
	RecentEvacuations(ctx context.Context, within time.Duration) ([]nova.Migration, error)
	Skew() nova.Skew
}

// failureWatch finds the hosts that keep failing. It stores nothing, since Nova has the evacuations, and no decision
// depends on it.
type failureWatch struct {
	nova   evacuationHistory
	within time.Duration
	log    *logrus.Entry
	found  atomic.Pointer[status.Failures]
}

// run lists the evacuations at first, and then whenever those among the entries of status change, until ctx ends.
func (w *failureWatch) run(ctx context.Context, entries func() []status.Host) {
	var listedFor []string
	var listedAt time.Time
	var failing loop.FailureLog
	for range loop.Every(ctx, failuresInterval, loop.Immediately) {
		current := evacuationsAmong(entries())
		if slices.Equal(current, listedFor) && time.Since(listedAt) < failuresMaxAge {
			continue
		}
		evacuations, err := w.nova.RecentEvacuations(ctx, w.within)
		if ctx.Err() != nil {
			return
		}
		failing.Observe(err, w.log, "look for hosts that keep failing")
		if err == nil {
			w.found.Store(new(status.Failures(lifecycle.FailureTimes(evacuations))))
			listedFor, listedAt = current, time.Now()
		}
	}
}

// evacuationsAmong identifies the recorded fencings of which Nova has an evacuation.
func evacuationsAmong(entries []status.Host) (keys []string) {
	for _, h := range entries {
		if h.HasRecord() && h.Done > 0 {
			keys = append(keys, fmt.Sprint(h.Host, h.Gen, h.Since.Unix()))
		}
	}
	return keys
}

// unstableHosts returns the entries for those of the census, which may be nil.
func (w *failureWatch) unstableHosts(census *status.Census) []status.Host {
	found := w.found.Load()
	if found == nil {
		return nil
	}
	return found.Among(census).UnstableHosts(time.Now().Add(w.nova.Skew().Min), w.within)
}

// withFailures is a supervisor's state together with the unstable hosts.
type withFailures struct {
	supervisorState
	failures *failureWatch
	census   func() *status.Census
}

// Status returns the supervisor's entries, and then those of the unstable hosts.
func (s withFailures) Status() []status.Host {
	return append(s.supervisorState.Status(), s.failures.unstableHosts(s.census())...)
}
