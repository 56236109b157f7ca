package verify

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file finds the instances that have arrived in error, and offers them to Tracker.Reset. No probe is sure to meet
// one: its evacuation's record may stay open, and it is active while its destination waits for the answer to a write.

const (
	// lateErrorTime is how long after its evacuation's last write an instance may be put in error. That write waits for
	// its answer, and so does the one that sets the error.
	lateErrorTime = timing.RPCResponseTimeout + history.MaxTransitTime
	// errorListInterval is the minimum interval between two lists of the instances in error.
	errorListInterval = ConfirmTime / 2
	// resetTimeout is how long a reset may be pending before the error counts as any other. The reset itself may have
	// to wait for history.MaxTransitTime.
	resetTimeout = history.MaxTransitTime + RecheckInterval
)

// ResetState is the result of Tracker.Reset.
type ResetState int

// The states of a reset.
const (
	// ResetUnknown: a query has failed. It is tried again.
	ResetUnknown ResetState = iota
	// ResetPending: a lost write may have caused the error. It is tried again.
	ResetPending
	// ResetHeld: it would be reset, but an operator holds its old host. It is tried again.
	ResetHeld
	// ResetRuledOut: only an operator can end the error. It is tried again only if the instance changes.
	ResetRuledOut
	// ResetDone: the instance is active again, or is being stopped as its user wants.
	ResetDone
)

// erredArrival is an instance that is in error on the destination of its evacuation.
type erredArrival struct {
	evacuation int
	// updated is the instance's updated_at.
	updated time.Time
	state   ResetState
	// since is when it was first found so, or last held, on the Tracker's clock.
	since time.Time
}

// awaitsReset reports whether the instance's error is expected to end without an operator.
func (a *erredArrival) awaitsReset(now time.Time) bool {
	return a != nil && (a.state == ResetPending || a.state == ResetHeld) && now.Sub(a.since) < resetTimeout
}

// isSettled reports whether Tracker.Reset has nothing left to do.
func (a *erredArrival) isSettled() bool { return a.state == ResetRuledOut || a.state == ResetDone }

// ExpectsErrors reports whether a host has to be polled because an instance from it may yet arrive in error, or waits
// for its reset.
func (t *Tracker) ExpectsErrors(host string) bool {
	h := t.hosts[host]
	if h == nil {
		return false
	}
	for _, a := range h.erred {
		if !a.isSettled() {
			return true
		}
	}
	listedAt := novaTime(t.Nova, h.errorsListedAt)
	return slices.ContainsFunc(h.begun, func(m nova.Migration) bool {
		return m.Status == nova.StatusPreMigrating || listedAt.Before(m.Updated.Add(lateErrorTime))
	})
}

// begunEvacuations returns the evacuations from source that a destination has begun, and that have not failed.
func begunEvacuations(evacuations []nova.Migration, source string) []nova.Migration {
	return lists.Without(evacuations, func(m nova.Migration) bool {
		hasFailed := m.Status == nova.StatusFailed || m.Status == nova.StatusError
		return m.Source != source || m.Dest == "" || hasFailed
	})
}

// checkErrors renews erred for those of the hosts that are due, with one request, and has their instances reset. The
// next poll repeats a list that fails.
func (t *Tracker) checkErrors(ctx context.Context, hosts []string) {
	now := t.Now()
	hosts = lists.Without(hosts, func(host string) bool {
		return !t.ExpectsErrors(host) || now.Sub(t.hosts[host].errorsListedAt) < errorListInterval
	})
	if len(hosts) == 0 {
		return
	}
	since := novaTime(t.Nova, now)
	for _, host := range hosts {
		since = timing.Earlier(since, t.hosts[host].Since)
	}
	servers, err := timed(ctx, t.Nova.ServersInError, since)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timing.RPCResponseTimeout)
	defer cancel()
	group := parallel.Limited(Concurrency)
	for _, host := range hosts {
		h := t.hosts[host]
		h.erred, h.errorsListedAt = h.erredAmong(servers, now), now
		for _, id := range slices.Sorted(maps.Keys(h.erred)) {
			if a := h.erred[id]; !a.isSettled() {
				group.Go(func() {
					a.note(t.Reset(ctx, host, id), now)
				})
			}
		}
	}
	group.Wait()
}

func (a *erredArrival) note(state ResetState, now time.Time) {
	if state != ResetUnknown {
		a.state = state
	}
	if state == ResetHeld { // the operator has chosen that wait
		a.since = now
	}
}

// erredAmong returns the new value of erred, given the instances in error.
func (h *trackedHost) erredAmong(servers []nova.Server, now time.Time) map[string]*erredArrival {
	erred := map[string]*erredArrival{}
	for _, s := range servers {
		isItsArrival := func(m nova.Migration) bool { return m.Instance == s.ID && m.Dest == s.Host }
		n := slices.IndexFunc(h.begun, isItsArrival)
		if n < 0 {
			continue
		}
		a := h.erred[s.ID]
		if a == nil || a.state == ResetDone {
			a = &erredArrival{since: now}
		}
		if a.state == ResetRuledOut && !a.updated.Equal(s.Updated) {
			a.state = ResetUnknown
		}
		a.evacuation, a.updated = h.begun[n].ID, s.Updated
		erred[s.ID] = a
	}
	return erred
}

// addErred adds the instances in erred to a result of Tracker.arrivals that lacks them.
func (h *trackedHost) addErred(arrivals map[int]string) {
	listed := slices.Collect(maps.Values(arrivals))
	for id, a := range h.erred {
		if !slices.Contains(listed, id) {
			arrivals[a.evacuation] = id
		}
	}
}
