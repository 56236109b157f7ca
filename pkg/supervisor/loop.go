package supervisor

import (
	"context"
	"time"

	"github.com/sirupsen/logrus"
)

// Values for the parameter first of every.
const (
	immediately   = true
	afterInterval = false
)

// every returns an iterator that yields once per interval until ctx ends. first selects whether the first iteration
// runs immediately or after one interval.
func every(ctx context.Context, interval time.Duration, first bool) func(func() bool) {
	return func(yield func() bool) {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for now := first; ; now = false {
			if !now {
				select {
				case <-ctx.Done():
					return
				case <-tick.C:
				}
			}
			if !yield() {
				return
			}
		}
	}
}

// sleep waits for d or until ctx ends. It returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// wakeup notifies one goroutine of an event. Signals that arrive before it receives are coalesced.
type wakeup chan struct{}

func (w wakeup) signal() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// failureLog is true while a retried operation keeps failing. Only the first failure of a series is logged: a night
// without quorum would otherwise produce tens of thousands of lines.
type failureLog bool

// observe takes the result of an attempt, and logs it if it is the first failure of a series. what describes the
// operation in the log.
func (t *failureLog) observe(err error, log *logrus.Entry, what string) {
	if err != nil && !bool(*t) {
		log.Warnf("%s: %v; retrying", what, err)
	}
	*t = err != nil
}
