package daemon

import (
	"sync/atomic"
	"time"
)

// outputQueue runs writes in order, in a goroutine of its own, so that the caller never blocks. A full disk, a
// pipe that nobody reads or a hanging syslog stalls only that goroutine. While the queue is full, new jobs are
// dropped and counted.
type outputQueue struct {
	jobs chan func()
	lost atomic.Int64
}

const (
	// queueSize is how many lines wait for an output: a megabyte at most.
	queueSize = 1000
	// flushTimeout limits how long a stalled output delays the exit.
	flushTimeout = time.Second
)

// newOutputQueue starts a queue. After jobs were dropped, it calls report with their number before the next job.
func newOutputQueue(report func(lost int64)) *outputQueue {
	b := &outputQueue{jobs: make(chan func(), queueSize)}
	go func() {
		for job := range b.jobs {
			if lost := b.lost.Swap(0); lost > 0 {
				report(lost)
			}
			job()
		}
	}()
	return b
}

func (b *outputQueue) add(job func()) {
	select {
	case b.jobs <- job:
	default:
		b.lost.Add(1)
	}
}

// flush waits until everything is done that was added before, or for flushTimeout.
func (b *outputQueue) flush() {
	done := make(chan struct{})
	enough := time.After(flushTimeout)
	select {
	case b.jobs <- func() { close(done) }:
	case <-enough:
		return
	}
	select {
	case <-done:
	case <-enough:
	}
}
