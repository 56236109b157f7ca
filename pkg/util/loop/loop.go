// Package loop has the building blocks of the supervisor's loops: waiting, waking up, taking turns, and logging
// repeated failures once.
package loop

import (
	"context"
	"time"

	"github.com/sirupsen/logrus"
)

// Values for the parameter first of Every.
const (
	Immediately   = true
	AfterInterval = false
)

// Every returns an iterator that yields once per interval until ctx ends. first selects whether the first iteration
// runs immediately or after one interval.
func Every(ctx context.Context, interval time.Duration, first bool) func(func() bool) {
	return func(yield func() bool) {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for now := first; ; now = false {
			if !now && !receive(ctx, tick.C) {
				return
			}
			if !yield() {
				return
			}
		}
	}
}

// EveryWhile is like Every with AfterInterval, but skips the rounds that are not needed, and sleeps through them. needed
// returns a channel that is closed while they are. A round that was skipped is not made up for.
func EveryWhile(ctx context.Context, interval time.Duration, needed func() <-chan struct{}) func(func() bool) {
	return func(yield func() bool) {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for receive(ctx, tick.C) {
			select {
			case <-needed():
				if !yield() {
					return
				}
			default:
				receive(ctx, needed())
				select {
				case <-tick.C:
				default:
				}
			}
		}
	}
}

// receive waits for a channel. It returns false if ctx has ended instead.
func receive[T any](ctx context.Context, from <-chan T) bool {
	select {
	case <-ctx.Done():
		return false
	case <-from:
		return true
	}
}

// Sleep waits for d or until ctx ends. It returns false if ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// Wakeup notifies one goroutine of an event. Signals that arrive before it receives are coalesced. Create
// one with a capacity of 1.
type Wakeup chan struct{}

// Signal wakes the goroutine up. It never blocks.
func (w Wakeup) Signal() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// FailureLog is true while a retried operation keeps failing. Only the first failure of a series is logged: a night
// without quorum would otherwise produce tens of thousands of lines.
type FailureLog bool

// Observe takes the result of an attempt, and logs it if it is the first failure of a series. what describes the
// operation in the log.
func (t *FailureLog) Observe(err error, log *logrus.Entry, what string) {
	if err != nil && !bool(*t) {
		log.Warnf("%s: %v; retrying", what, err)
	}
	*t = err != nil
}
