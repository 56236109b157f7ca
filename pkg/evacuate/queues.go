package evacuate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
)

// This file decides when an evacuation has an RPC queue deleted: the host's own before its first instance leaves, and a
// dead destination's before a rebuild that is queued there is sent elsewhere. A starting nova-compute executes whatever
// its queue holds, so this is to the queue what fencing is to the power.

// Queues deletes the RPC queues of fenced hosts.
type Queues interface {
	// Delete deletes the queues of a host, given its name in Nova. It returns nil only if the deletion is confirmed, and
	// the host's nova-compute has not run since its fencing. It is called concurrently for different hosts.
	Delete(ctx context.Context, host string) error
}

const (
	// deletionWait is how long requests wait for the first attempt to delete a queue. It leaves an unreachable broker
	// less than a second. The attempt continues in the background.
	deletionWait = 900 * time.Millisecond
	// deletionRetryInterval is the interval between the end of a failed deletion and its retry.
	deletionRetryInterval = 5 * time.Second
)

// deletion is an attempt to delete the queues of one host.
type deletion struct {
	// drops are the rebuild requests that the conductor had sent to the host before the attempt began.
	drops []history.QueuedRebuild
	// done is closed when err and ended are set.
	done  chan struct{}
	err   error
	ended time.Time
}

func (d *deletion) isDone() bool {
	select {
	case <-d.done:
		return true
	default:
		return false
	}
}

func (d *deletion) isConfirmed() bool { return d != nil && d.isDone() && d.err == nil }

// beginDeletions prepares a run for deletions. The function that it returns cancels those in progress, and awaits them.
func (e *Engine) beginDeletions(ctx context.Context) (end func()) {
	var cancel context.CancelFunc
	e.deleting, cancel = context.WithCancel(ctx)
	e.deletions, e.dropped = map[string]*deletion{}, map[history.QueuedRebuild]bool{}
	return func() {
		cancel()
		for _, d := range e.deletions {
			<-d.done
		}
	}
}

// QueueDeleted reports whether this run has had the host's own queue deleted. It must not be called during Run.
func (e *Engine) QueueDeleted() bool { return e.deletions[e.Host].isConfirmed() }

// noteDropped adds the requests that confirmed deletions have dropped to e.dropped.
func (e *Engine) noteDropped() {
	for _, d := range e.deletions {
		if d.isConfirmed() {
			for _, request := range d.drops {
				e.dropped[request] = true
			}
		}
	}
}

// queuesToDelete returns the hosts whose queues a plan needs deleted, each with the rebuild requests that this drops. A
// queue is kept while nothing may be submitted: its host may yet return with its instances, and execute their requests.
func (e *Engine) queuesToDelete(plan Plan, h history.History) map[string][]history.QueuedRebuild {
	if e.Queues == nil || !plan.MaySend || plan.Slots == 0 {
		return nil
	}
	hosts := map[string][]history.QueuedRebuild{}
	for _, request := range h.DroppableRebuilds() {
		if !e.dropped[request] {
			hosts[request.Host] = append(hosts[request.Host], request)
		}
	}
	// A live migration may have taken a guest elsewhere, even if its instance remains on the host.
	migrated := slices.ContainsFunc(h.Instances, func(i history.Instance) bool { return i.Guest.LiveMigrating })
	if (plan.Count(Waiting) > 0 || h.EvacuationStarted || migrated) && !e.QueueDeleted() {
		hosts[e.Host] = nil
	}
	return hosts
}

// deleteQueues starts the deletions that a plan needs, and waits up to deletionWait for them. It does not wait for the
// retry of one that has failed.
func (e *Engine) deleteQueues(ctx context.Context, plan Plan, h history.History) {
	var awaited []*deletion
	e.noteDropped() // an attempt may have ended since the poll
	hosts := e.queuesToDelete(plan, h)
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		last := e.deletions[host]
		switch {
		case last == nil, last.isConfirmed():
			awaited = append(awaited, e.startDeletion(host, hosts[host]))
		case last.isDone() && e.Now().Sub(last.ended) >= deletionRetryInterval:
			e.startDeletion(host, hosts[host])
		}
	}
	if len(awaited) == 0 {
		return
	}
	timeout := time.NewTimer(deletionWait)
	defer timeout.Stop()
	for _, d := range awaited {
		select {
		case <-d.done:
		case <-timeout.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (e *Engine) startDeletion(host string, drops []history.QueuedRebuild) *deletion {
	d := &deletion{drops: drops, done: make(chan struct{})}
	e.deletions[host] = d
	go func() {
		defer close(d.done)
		d.err = e.Queues.Delete(e.deleting, host)
		d.ended = e.Now()
	}()
	return d
}
