package supervisor

import (
	"context"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// sharedQuery deduplicates concurrent calls of one query: when a hundred hosts die, a hundred evacuations need the same
// result. Create one with share. A query is canceled when the supervisor stops, not with the context of its first
// caller, because others may be waiting for it.
type sharedQuery[T any] struct {
	s   *Supervisor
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

func share[T any](s *Supervisor, run func(context.Context) (T, error)) *sharedQuery[T] {
	return &sharedQuery[T]{s: s, run: run}
}

// get returns the result of a query that started no earlier than the call, so it reflects everything that happened
// before the call.
func (q *sharedQuery[T]) get(ctx context.Context) (T, error) {
	calledAt := q.s.Now()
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
func (q *sharedQuery[T]) inFlight(ctx context.Context) *sharedResult[T] {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.last != nil {
		select {
		case <-q.last.done:
		default:
			return q.last
		}
	}
	res := &sharedResult[T]{startedAt: q.s.Now(), done: make(chan struct{})}
	q.last = res
	q.s.queries.Go(func() {
		defer close(res.done)
		queryCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(q.s.queryCtx, cancel)()
		res.value, res.err = q.run(queryCtx)
	})
	return res
}

// sharedNova wraps Nova so that concurrent callers of Services share one request.
type sharedNova struct {
	Nova
	services *sharedQuery[[]nova.Service]
}

func (n sharedNova) Services(ctx context.Context) ([]nova.Service, error) {
	services, err := n.services.get(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, &nova.Error{Op: "list the compute services", Kind: nova.ErrNotSent, Message: "interrupted"}
	}
	return services, err
}

// groupedNova is the Nova of the evacuations' polls. With many claims, each list of services waits for the next of a
// series of moments, so that many polls share one request. Every caller still gets a list that was begun after its call.
type groupedNova struct {
	Nova
	// first, if not nil, serves the first list, which reads the claim back. With many claims, that list is shared too,
	// because each host would hold a list of all hosts. It still waits for none of those moments.
	first Nova
	// spacing returns the time between those moments. With zero, nothing waits.
	spacing func() time.Duration
	now     func() time.Time
}

func (n *groupedNova) Services(ctx context.Context) ([]nova.Service, error) {
	spacing := n.spacing()
	if first := n.first; first != nil {
		n.first = nil
		if spacing == 0 {
			return first.Services(ctx)
		}
	} else if spacing > 0 {
		loop.Sleep(ctx, spacing-time.Duration(n.now().UnixNano())%spacing)
	}
	return n.Nova.Services(ctx)
}

// listSpacing returns the value of groupedNova.spacing: a small part of the time by which the claims have lengthened
// the interval between polls.
func (s *Supervisor) listSpacing() time.Duration { return (s.novaPoll() - pollMin) / 5 }
