package evacuate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
)

// This file has the RPC queue of a dead destination purged, so that a rebuild which is queued there can be sent
// elsewhere. No request waits for a purge: a later poll finds it confirmed, or the rules without broker access apply
// (see history/queued_requests.go).

// Queues purges the RPC queues of fenced hosts.
type Queues interface {
	// Purge purges the queues of a host, given its name in Nova. It returns nil only if the purge is confirmed, and the
	// host's nova-compute has not run since its fencing. It is called concurrently for different hosts.
	Purge(ctx context.Context, host string) error
}

// purgeRetryInterval is the interval between the end of an unconfirmed purge and its retry.
const purgeRetryInterval = 5 * time.Second

// purge is an attempt to purge the queues of one host.
type purge struct {
	// drops are the rebuild requests that the conductor had sent to the host before the attempt began.
	drops []history.QueuedRebuild
	// done is closed when err and ended are set.
	done  chan struct{}
	err   error
	ended time.Time
}

func (p *purge) isDone() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (p *purge) isConfirmed() bool { return p.isDone() && p.err == nil }

// beginPurges prepares a run for purges. The function that it returns cancels those in progress, and awaits them.
func (e *Engine) beginPurges(ctx context.Context) (end func()) {
	var cancel context.CancelFunc
	e.purging, cancel = context.WithCancel(ctx)
	e.purges, e.dropped = map[string]*purge{}, map[history.QueuedRebuild]bool{}
	return func() {
		cancel()
		for _, p := range e.purges {
			<-p.done
		}
	}
}

// noteDropped adds the requests that confirmed purges have dropped to e.dropped.
func (e *Engine) noteDropped() {
	for _, p := range e.purges {
		if p.isConfirmed() {
			for _, request := range p.drops {
				e.dropped[request] = true
			}
		}
	}
}

// purgeQueues starts the purges that a plan needs. A queue is kept while nothing may be submitted: its host may yet
// return, and carry the rebuild out.
func (e *Engine) purgeQueues(plan Plan, h history.History) {
	if e.Queues == nil || !plan.MaySend || plan.Slots == 0 {
		return
	}
	e.noteDropped() // an attempt may have ended since the poll
	hosts := map[string][]history.QueuedRebuild{}
	for _, request := range h.DroppableRebuilds() {
		if !e.dropped[request] {
			hosts[request.Host] = append(hosts[request.Host], request)
		}
	}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		last := e.purges[host]
		if last == nil || last.isDone() && e.Now().Sub(last.ended) >= purgeRetryInterval {
			e.startPurge(host, hosts[host])
		}
	}
}

func (e *Engine) startPurge(host string, drops []history.QueuedRebuild) {
	p := &purge{drops: drops, done: make(chan struct{})}
	e.purges[host] = p
	go func() {
		defer close(p.done)
		p.err = e.Queues.Purge(e.purging, host)
		p.ended = e.Now()
	}()
}
