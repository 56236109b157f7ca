package main

import (
	"context"
	"sync"
)

// schedule starts the parts in their order, each when there is room for its load, and waits until they have ended. It
// starts no more of them when ctx ends.
func schedule(ctx context.Context, parts []part, run func(n int, p part)) {
	room := map[load]chan struct{}{
		alone: make(chan struct{}, 1),
		heavy: make(chan struct{}, 2), // more labs would take longer together, and miss their timeouts
		light: make(chan struct{}, 3),
	}
	var running sync.WaitGroup
	defer running.Wait()
	for n, p := range parts {
		if p.load == alone || n > 0 && parts[n-1].isAwaitedBy(p) {
			running.Wait()
		}
		room[p.load] <- struct{}{}
		if ctx.Err() != nil {
			return
		}
		running.Go(func() {
			run(n, p)
			<-room[p.load]
		})
	}
}

// isAwaitedBy reports whether the part that follows p has to wait until p and all before it have ended.
func (p part) isAwaitedBy(next part) bool {
	return p.load == alone || p.topic == prepare && next.topic != prepare
}
