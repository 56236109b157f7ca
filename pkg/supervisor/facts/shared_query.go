package facts

import (
	"context"
	"sync"
	"time"
)

// SharedQuery deduplicates concurrent calls of one query: when a hundred hosts die, a hundred evacuations need the same
// result. Create one with Share. A query is canceled when the supervisor stops, not with the context of its first
// caller, because others may be waiting for it.
type SharedQuery[T any] struct {
	f   *Facts
	run func(ctx context.Context) (T, error)

	mu   sync.Mutex
	last *sharedResult[T] // of the latest query, which may still be in flight
}

type sharedResult[T any] struct {
	startedAt time.Time
	done      chan struct{} // closed when value and err are set
	value     T
	err       error
}

// Share returns a query whose concurrent callers share one call of run. Closing f cancels that call.
func Share[T any](f *Facts, run func(context.Context) (T, error)) *SharedQuery[T] {
	return &SharedQuery[T]{f: f, run: run}
}

// Get returns the result of a query that started no earlier than the call, so it reflects everything that happened
// before the call.
func (q *SharedQuery[T]) Get(ctx context.Context) (T, error) {
	calledAt := q.f.Now()
	for {
		res := q.inFlight(ctx)
		select {
		case <-res.done:
		case <-ctx.Done():
		}
		if err := ctx.Err(); err != nil { // even if the result is ready too
			var none T
			return none, err
		}
		if !res.startedAt.Before(calledAt) {
			return res.value, res.err
		}
	}
}

// inFlight returns the pending result of the query in flight, starting one if there is none.
func (q *SharedQuery[T]) inFlight(ctx context.Context) *sharedResult[T] {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.last != nil {
		select {
		case <-q.last.done:
		default:
			return q.last
		}
	}
	res := &sharedResult[T]{startedAt: q.f.Now(), done: make(chan struct{})}
	q.last = res
	q.f.queries.Go(func() {
		defer close(res.done)
		queryCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(q.f.queryCtx, cancel)()
		res.value, res.err = q.run(queryCtx)
	})
	return res
}
