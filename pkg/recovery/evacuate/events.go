package evacuate

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file fetches the events of evacuations, and caches them.

// fetchedEvents holds the events of an evacuation, and when they were fetched.
type fetchedEvents struct {
	events  nova.RebuildEvents
	at      time.Time
	erredAt time.Time // the instance's updated_at then, if it was in error
	failed  bool      // according to its record or its events
}

// final reports whether the events show how the evacuation ended, and so will not change. Those of a doubled request
// never do: its rebuilds share one result.
func (t fetchedEvents) final() bool {
	hasRebuildEnded := t.events.Failed || !t.events.Ended.IsZero()
	hasConductorGivenUp := t.failed && t.events.Err != ""
	isDoubled := t.events.Conductors > 1 || t.events.Rebuilds > 1
	return (hasRebuildEnded || hasConductorGivenUp) && !isDoubled
}

// fetchEvents fetches the events of evacuations: for each at most every queryRetryInterval, and not again once they are
// final. A new error of the instance has them fetched at once, because a late request may be its cause. That holds
// for the final events of its newest evacuation too, because a copy of that request may have followed. It drops the
// cached events of all other evacuations, except failed ones.
func (r *reader) fetchEvents(ctx context.Context, evacuations []nova.Migration, servers []nova.Server) {
	erredAt := map[string]time.Time{}
	for _, s := range servers {
		if s.VMState == "error" {
			erredAt[s.ID] = s.Updated
		}
	}
	newest := map[string]int{}
	for _, m := range evacuations {
		newest[m.Instance] = max(newest[m.Instance], m.ID)
	}
	r.prefetchEvents(ctx, evacuations, erredAt)
	previous := r.events
	r.events = r.failedEvents()
	var unreachable error
	for _, m := range evacuations {
		known, cached := previous[m.ID]
		hasNewError := erredAt[m.Instance].After(known.erredAt)
		isStale := !known.final() && (hasNewError || r.now().Sub(known.at) > queryRetryInterval)
		mayHaveCopy := hasNewError && m.ID == newest[m.Instance]
		if !cached || isStale || mayHaveCopy {
			r.runQuery(query{m.Instance, queryEvents}, &unreachable, func() error {
				at := r.now() // the answer may lack what begins while Nova makes it
				events, err := r.nova.RebuildEvents(ctx, m.Instance, m.Created)
				if err == nil || errors.Is(err, nova.ErrNotFound) {
					known, cached = fetchedEvents{events: events, at: at, erredAt: erredAt[m.Instance]}, true
				}
				return err
			})
		}
		if cached {
			known.failed = known.events.Failed || m.Status == nova.StatusFailed || m.Status == nova.StatusError
			r.events[m.ID] = known
		}
	}
}

// failedEvents returns the cached events of failed evacuations. Every snapshot starts with them, because they show
// where an instance may have a guest, long after the failure.
func (r *reader) failedEvents() map[int]fetchedEvents {
	failed := map[int]fetchedEvents{}
	for id, known := range r.events {
		if known.failed {
			failed[id] = known
		}
	}
	return failed
}

// eventsOf converts cached events to the Events and EventsFetchedAt of a history.Snapshot.
func eventsOf(cache map[int]fetchedEvents) (map[int]nova.RebuildEvents, map[int]time.Time) {
	all, fetchedAt := map[int]nova.RebuildEvents{}, map[int]time.Time{}
	for id, known := range cache {
		all[id], fetchedAt[id] = known.events, known.at
	}
	return all, fetchedAt
}

const (
	// manyEvacuations is how many evacuations may have their events fetched one after the other.
	manyEvacuations = 16
	// eventConcurrency is how many of a larger number are fetched at once.
	eventConcurrency = 8
)

// prefetchEvents fetches concurrently the events that r.events lacks, if they are many. An observer or a new owner needs
// those of every failed attempt, and a whole host's retries leave hundreds. It stops at the first error, and leaves the
// rest and their errors to fetchEvents. erredAt is as in fetchedEvents, by instance.
func (r *reader) prefetchEvents(ctx context.Context, evacuations []nova.Migration, erredAt map[string]time.Time) {
	missing := lists.Without(evacuations, func(m nova.Migration) bool {
		_, isCached := r.events[m.ID]
		return isCached || !r.due(query{m.Instance, queryEvents})
	})
	if len(missing) <= manyEvacuations {
		return
	}
	if r.events == nil {
		r.events = map[int]fetchedEvents{}
	}
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(eventConcurrency)
	for _, m := range missing {
		group.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			at := r.now()
			events, err := r.nova.RebuildEvents(ctx, m.Instance, m.Created)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			r.events[m.ID] = fetchedEvents{events: events, at: at, erredAt: erredAt[m.Instance]}
			delete(r.queryFailures, query{m.Instance, queryEvents})
			return nil
		})
	}
	_ = group.Wait()
}
