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

// purger has the purges of one run.
type purger struct {
	purgeHost func(ctx context.Context, host string) error
	now       func() time.Time
	// lifetime is the context of the purges, which cancel ends.
	lifetime context.Context
	cancel   context.CancelFunc
	// last has the last purge of each host.
	last    map[string]*purge
	dropped map[history.QueuedRebuild]bool
}

// newPurger returns a purger whose purges end with ctx. purgeHost is Owner.PurgeQueues.
func newPurger(ctx context.Context, purgeHost func(context.Context, string) error, now func() time.Time) *purger {
	p := &purger{purgeHost: purgeHost, now: now, last: map[string]*purge{}, dropped: map[history.QueuedRebuild]bool{}}
	p.lifetime, p.cancel = context.WithCancel(ctx)
	return p
}

// end cancels the purges in progress, and awaits them.
func (p *purger) end() {
	p.cancel()
	for _, last := range p.last {
		<-last.done
	}
}

// droppedSoFar returns the requests that confirmed purges have dropped.
func (p *purger) droppedSoFar() map[history.QueuedRebuild]bool {
	for _, last := range p.last {
		if last.isConfirmed() {
			for _, request := range last.drops {
				p.dropped[request] = true
			}
		}
	}
	return maps.Clone(p.dropped)
}

// purge starts the purges that a plan needs. A queue is kept while nothing may be submitted: its host may yet return, and
// carry the rebuild out.
func (p *purger) purge(plan Plan, h history.History) {
	if !plan.MaySend || plan.Slots == 0 {
		return
	}
	dropped := p.droppedSoFar() // an attempt may have ended since the poll
	hosts := map[string][]history.QueuedRebuild{}
	for _, request := range h.DroppableRebuilds() {
		if !dropped[request] {
			hosts[request.Host] = append(hosts[request.Host], request)
		}
	}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		last := p.last[host]
		if last == nil || last.isDone() && p.now().Sub(last.ended) >= purgeRetryInterval {
			p.start(host, hosts[host])
		}
	}
}

func (p *purger) start(host string, drops []history.QueuedRebuild) {
	attempt := &purge{drops: drops, done: make(chan struct{})}
	p.last[host] = attempt
	go func() {
		defer close(attempt.done)
		attempt.err = p.purgeHost(p.lifetime, host)
		attempt.ended = p.now()
	}()
}
