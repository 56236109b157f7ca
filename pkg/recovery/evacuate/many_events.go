package evacuate

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

const (
	// manyEvacuations is how many evacuations may have their events fetched one after the other.
	manyEvacuations = 16
	// eventConcurrency is how many of a larger number are fetched at once.
	eventConcurrency = 8
)

// prefetchEvents fetches concurrently the events that e.events lacks, if they are many. An observer or a new owner needs
// those of every failed attempt, and a whole host's retries leave hundreds. It stops at the first error, and leaves the
// rest and their errors to fetchEvents. erredAt is as in fetchedEvents, by instance.
func (e *Engine) prefetchEvents(ctx context.Context, evacuations []nova.Migration, erredAt map[string]time.Time) {
	missing := slices.DeleteFunc(slices.Clone(evacuations), func(m nova.Migration) bool {
		_, isCached := e.events[m.ID]
		return isCached || !e.due(query{m.Instance, queryEvents})
	})
	if len(missing) <= manyEvacuations {
		return
	}
	if e.events == nil {
		e.events = map[int]fetchedEvents{}
	}
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(eventConcurrency)
	for _, m := range missing {
		group.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			at := e.Now()
			events, err := e.Nova.RebuildEvents(ctx, m.Instance, m.Created)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			e.events[m.ID] = fetchedEvents{events: events, at: at, erredAt: erredAt[m.Instance]}
			delete(e.queryFailures, query{m.Instance, queryEvents})
			return nil
		})
	}
	_ = group.Wait()
}
