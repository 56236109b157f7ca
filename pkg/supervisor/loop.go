package supervisor

import (
	"context"
	"time"

	"github.com/sirupsen/logrus"
)

// When every gives its first turn.
const (
	immediately   = true
	afterInterval = false
)

// every is a loop with a turn after each pause, until ctx ends.
func every(ctx context.Context, pause time.Duration, first bool) func(func() bool) {
	return func(turn func() bool) {
		tick := time.NewTicker(pause)
		defer tick.Stop()
		for now := first; ; now = false {
			if !now {
				select {
				case <-ctx.Done():
					return
				case <-tick.C:
				}
			}
			if !turn() {
				return
			}
		}
	}
}

// sleep waits. It returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// wakeup tells one goroutine that something has happened. Several wakeups before it looks are one.
type wakeup chan struct{}

func (w wakeup) signal() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// failureLog is true while something fails that is tried again and again. Only the first failure is logged: a night
// without quorum would give tens of thousands of lines.
type failureLog bool

// observe notes how an attempt has ended, and logs the first failure. what says for the log what was attempted.
func (t *failureLog) observe(err error, log *logrus.Entry, what string) {
	if err != nil && !bool(*t) {
		log.Warnf("%s: %v; trying again", what, err)
	}
	*t = err != nil
}
