package queues

import (
	"cmp"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	// confirmationTimeout is how long after a fencing a start waits for the broker to confirm a purge. The dead host's
	// connection has ended by then. One on a node that is down is counted until that node returns.
	confirmationTimeout = timing.BrokerDisconnect + time.Minute
	// urgentPurgeInterval is the interval between purges during that time, and while a start waits for one. Afterwards
	// it is purgeInterval until every node has confirmed, and then facts.IdlePollInterval: a host may be off for
	// months.
	urgentPurgeInterval, purgeInterval = 10 * time.Second, time.Minute
)

// purgeHistory remembers this supervisor's purges of RPC queues. It is safe for concurrent use.
type purgeHistory struct {
	mu        sync.Mutex
	byFencing map[facts.Fencing]purgeState
}

// purgeState is what a supervisor knows about the queue of a fenced host. Its times are on this machine's clock.
type purgeState struct {
	// host is the host's name in Nova. It is empty until the queue is found to be stale.
	host string
	// confirmation and err are the result of the last purge.
	confirmation broker.Confirmation
	err          error
	// unavailableSince is when the purges began to find no broker; zero if the last one has found it.
	unavailableSince time.Time
	// emptyUpTo is a moment before which no request that is still queued was made; zero if none is known.
	emptyUpTo time.Time

	// running is true during an attempt of Run, and tried is when its last one ended.
	running bool
	tried   time.Time
	// awaitedSince is when a start first depended on a purge, after the evacuation under the claim awaitedUnder.
	awaitedSince time.Time
	awaitedUnder string
}

// isKnownStale reports whether the queue of r's host is stale, as far as that shows without a query of Nova.
func (p purgeState) isKnownStale(r record.Record) bool { return p.host != "" || r.Done > 0 }

// isAwaited reports whether the start of r's host has depended on this supervisor's purges since its last evacuation.
func (p purgeState) isAwaited(r record.Record) bool {
	return !p.awaitedSince.IsZero() && p.awaitedUnder == r.Claim
}

// routineScope returns the scope of a purge that does not directly precede a start. The host may have run before this
// fencing's first purge.
func (p purgeState) routineScope() broker.Scope {
	if p.confirmation == broker.Unconfirmed && p.err == nil {
		return broker.AllQueues
	}
	return broker.KnownQueues
}

// isFutile reports whether the last purge has failed in a way that waiting does not mend, such as a missing permission.
func (p purgeState) isFutile() bool {
	return p.err != nil && !errors.Is(p.err, broker.ErrInUse) && !errors.Is(p.err, broker.ErrUnavailable)
}

func (h *purgeHistory) of(r record.Record) purgeState {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byFencing[facts.FencingOf(r)]
}

func (h *purgeHistory) update(r record.Record, change func(*purgeState)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.byFencing[facts.FencingOf(r)]
	change(&p)
	h.byFencing[facts.FencingOf(r)] = p
}

// markStale notes that the queue of r's host, whose name in Nova is host, has to be kept empty.
func (h *purgeHistory) markStale(r record.Record, host string) {
	h.update(r, func(p *purgeState) { p.host = host })
}

// await notes that the start of r's host depends on a purge now, and returns what is known about its queue.
func (h *purgeHistory) await(r record.Record, now time.Time) purgeState {
	h.update(r, func(p *purgeState) {
		if !p.isAwaited(r) {
			p.awaitedSince, p.awaitedUnder = now, r.Claim
		}
	})
	return h.of(r)
}

// begin reports whether a purge for r's host is due. If so, the caller makes it, and calls end.
func (h *purgeHistory) begin(r record.Record, fencedAt, now time.Time) (due bool) {
	h.update(r, func(p *purgeState) {
		interval := purgeInterval
		switch {
		case now.Sub(fencedAt) < confirmationTimeout, now.Sub(p.awaitedSince) < settlingTimeout:
			interval = urgentPurgeInterval
		case p.confirmation == broker.ByAllNodes && !r.Unfinished():
			interval = facts.IdlePollInterval
		}
		due = p.isKnownStale(r) && !p.running && now.Sub(p.tried) >= interval
		p.running = p.running || due
	})
	return due
}

func (h *purgeHistory) end(r record.Record, now time.Time) {
	h.update(r, func(p *purgeState) { p.running, p.tried = false, now })
}

// observe stores the result of a purge that started at began, and reports whether it is of another kind than the last.
func (h *purgeHistory) observe(r record.Record, began time.Time, c broker.Confirmation, err error) (news bool) {
	h.update(r, func(p *purgeState) {
		news = c != p.confirmation || (err == nil) != (p.err == nil) ||
			errors.Is(err, broker.ErrInUse) != errors.Is(p.err, broker.ErrInUse)
		p.confirmation, p.err = c, err
		p.unavailableSince = cmp.Or(p.unavailableSince, began)
		if !errors.Is(err, broker.ErrUnavailable) {
			p.unavailableSince = time.Time{}
		}
		var emptyUpTo time.Time
		switch c {
		case broker.ByAllNodes:
			emptyUpTo = began.Add(-timing.ClockMargin)
		case broker.ByRunningNodes:
			emptyUpTo = began.Add(-history.MaxTransitTime)
		}
		if emptyUpTo.After(p.emptyUpTo) {
			p.emptyUpTo = emptyUpTo
		}
	})
	return news
}

// keepOnly forgets the fencings that have none of the records.
func (h *purgeHistory) keepOnly(records []record.Stored) {
	current := map[facts.Fencing]bool{}
	for _, r := range records {
		current[facts.FencingOf(r.Record)] = true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.byFencing, func(f facts.Fencing, _ purgeState) bool { return !current[f] })
}
