package nova

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// A request is lost without an error when the API's virtual IP moves, or when a load balancer hands it to a dead
// backend: the connection stays open, and silent until Options.Timeout. A shorter timeout is no remedy, since a busy
// Nova takes a minute to answer. So reads are hedged: the original request stays open while copies are sent on new
// connections, and the first answer wins.
const (
	// hedgeDelay is the time from a read to its first copy. A healthy Nova answers well within it. The delay doubles
	// with each copy, so copies are sent after 3, 9 and 21 seconds.
	hedgeDelay = 3 * time.Second
	// maxHedges is the number of copies of one read.
	maxHedges = 3
	// hedgeBurst and hedgeInterval limit the copies of all reads of a client: a burst, then one per interval. Nova
	// keeps working on a request whose client has gone, so copies only add to the load of a Nova that is slow.
	hedgeBurst    = 16
	hedgeInterval = 5 * time.Second
	// hedgeBudgetPoll is how soon a read asks again if the budget has no copy for it.
	hedgeBudgetPoll = time.Second
)

// errOvertaken is the cause with which the remaining requests of a hedged read are cancelled.
var errOvertaken = errors.New("a duplicate of the request finished first")

// hedgeBudget limits the copies. It must be filled before its first use.
type hedgeBudget struct{ atomic.Pointer[rate.Limiter] }

func (b *hedgeBudget) refill() { b.Store(rate.NewLimiter(rate.Every(hedgeInterval), hedgeBurst)) }

// hedge calls send, and calls it again with isCopy set while no answer arrives. send must be safe to repeat, and must
// return when its context is cancelled.
//
// The result is that of the original, unless a copy gets a conclusive answer first. So the original's timeout bounds
// the whole call, and a copy that fails does no harm. Calls never share requests: the answer is always to a request
// that was sent after the call began, which the order of the lists in history.Snapshot relies on.
func hedge[T any](
	ctx context.Context, budget *hedgeBudget, send func(ctx context.Context, isCopy bool) (T, error),
) (T, error) {
	type result struct {
		value T
		err   error
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(errOvertaken)
	results := make(chan result, 1+maxHedges)
	running.Go(func() {
		value, err := send(ctx, false)
		results <- result{value, err}
	})
	sendCopy := func() {
		began := time.Now()
		value, err := send(ctx, true)
		if !isConclusive(err) {
			return
		}
		if time.Since(began) < hedgeDelay {
			budget.refill() // the API is fast, so the other reads that wait are lost, too
		}
		results <- result{value, err}
	}
	next := time.NewTimer(hedgeDelay)
	defer next.Stop()
	for copies := 0; ; {
		select {
		case r := <-results:
			return r.value, r.err
		case <-next.C:
		}
		if !budget.Load().Allow() {
			next.Reset(hedgeBudgetPoll)
			continue
		}
		running.Go(sendCopy)
		copies++
		if copies < maxHedges {
			next.Reset(hedgeDelay << copies)
		}
	}
}

// isConclusive reports whether the outcome of a copy is what the original would get, too. No response, a server error
// and a rate limit are not: the original may still succeed.
func isConclusive(err error) bool {
	if err == nil || isTooLong(err) {
		return true
	}
	switch code := details(err).Code; code {
	case http.StatusRequestTimeout, http.StatusRequestEntityTooLarge, http.StatusTooManyRequests:
		return false
	default:
		return code >= http.StatusBadRequest && code < http.StatusInternalServerError
	}
}
