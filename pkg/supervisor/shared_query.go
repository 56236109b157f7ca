package supervisor

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// sharedQuery is a question with one answer for all who ask at the same time. When a hundred hosts die, a hundred
// evacuations ask the same question. Make one with share. A question does not end with the context of the first who
// asked, because others may wait for the same answer. It ends with the supervisor.
type sharedQuery[T any] struct {
	s   *Supervisor
	ask func(ctx context.Context) (T, error)

	mu   sync.Mutex
	last *sharedResult[T] // to the latest question, perhaps still awaited
}

type sharedResult[T any] struct {
	asked time.Time
	come  chan struct{} // closed when value and err are set
	value T
	err   error
}

func share[T any](s *Supervisor, ask func(context.Context) (T, error)) *sharedQuery[T] {
	return &sharedQuery[T]{s: s, ask: ask}
}

// get returns an answer to a question that was asked at the time of the call, or later. So it reflects all that
// happened before the call.
func (q *sharedQuery[T]) get(ctx context.Context) (T, error) {
	called := q.s.Now()
	for {
		a := q.answer(ctx)
		select {
		case <-a.come:
		case <-ctx.Done():
		}
		if err := ctx.Err(); err != nil { // even if the answer has come, too
			var none T
			return none, err
		}
		if !a.asked.Before(called) {
			return a.value, a.err
		}
	}
}

// answer returns the answer that is awaited. If none is, it asks.
func (q *sharedQuery[T]) answer(ctx context.Context) *sharedResult[T] {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.last != nil {
		select {
		case <-q.last.come:
		default:
			return q.last
		}
	}
	a := &sharedResult[T]{asked: q.s.Now(), come: make(chan struct{})}
	q.last = a
	q.s.queries.Go(func() {
		defer close(a.come)
		asking, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(q.s.queryCtx, cancel)()
		a.value, a.err = q.ask(asking)
	})
	return a
}

// sharedNova is Nova with one list of services for all who ask for it at the same time.
type sharedNova struct {
	Nova
	services *sharedQuery[[]nova.Service]
}

func (n sharedNova) Services(ctx context.Context) ([]nova.Service, error) {
	services, err := n.services.get(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, &nova.Error{Op: "list the compute services", Kind: nova.ErrNotSent, Message: "interrupted"}
	}
	return slices.Clone(services), err
}
