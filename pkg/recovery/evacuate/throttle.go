package evacuate

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file narrows the wave when rebuilds fail. A service that all of them share, such as Neutron, may be overloaded,
// and retries at the same width would keep it so. Nothing shows that before the first failure: until then, a rebuild
// that waits for such a service looks like one that copies its image.

const (
	// A failed rebuild takes slotsPerFailure from the width, and a successful one adds slotsPerSuccess. So the wave
	// narrows while more than a fifth of its rebuilds fail, and grows by half with each round in which none does.
	slotsPerFailure = 2
	slotsPerSuccess = 0.5
	// minWidth is the least width. Each rebuild that fails for a cause of its own holds a slot, so fewer would keep
	// the other instances down for long.
	minWidth = Burst / 2
	// minTimeout is how long a failed rebuild must have taken to count as timed out. Proxies give up a little before
	// Nova's services do.
	minTimeout = timing.RPCResponseTimeout / 2
	// slowSuccess is the time from which a successful rebuild has come so close to Neutron's timeout that a wave half as
	// wide again might fail. Such rebuilds add only one slot with each round.
	slowSuccess = timing.VIFPluggingTimeout / 2
	// throttleMemory is for how long the width is kept while fewer than minWidth rebuilds are in flight. It outlasts the
	// longest backoff.
	throttleMemory = 2 * timing.VIFPluggingTimeout
)

// Throttle limits the rebuilds of all hosts that one process evacuates, after some have failed. Give all engines of a
// process the same one. Its zero value limits nothing, and it is safe for concurrent use.
type Throttle struct {
	mu    sync.Mutex
	width width
	hosts map[string]demand
}

// demand is how many rebuilds a host has in flight, how many it has or waits for, and how many its policy allows.
type demand struct{ inFlight, wanted, limit int }

// outcomes is what has become of one host's rebuilds between two polls.
type outcomes struct {
	// slowSuccesses counts those of the successes that have taken slowSuccess.
	successes, slowSuccesses int
	failures                 []failure
}

// failure is a failed rebuild whose cause may be an overloaded service.
type failure struct {
	dest string
	took time.Duration
}

func (f failure) isTimeout() bool { return f.took >= minTimeout }

// observe notes a poll of a host, and returns the value of Situation.Width for that host. limit is how many rebuilds
// the operator's settings allow all hosts together.
func (t *Throttle) observe(host string, d demand, o outcomes, limit int, now time.Time) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.hosts == nil {
		t.hosts = map[string]demand{}
	}
	t.hosts[host] = d
	inFlight, sumOfLimits := len(o.failures), 0
	for _, d := range t.hosts {
		inFlight, sumOfLimits = inFlight+d.inFlight, sumOfLimits+d.limit
	}
	t.width = t.width.after(o, inFlight, min(limit, sumOfLimits), now)
	slots := int(t.width.slots)
	if slots == 0 {
		return 0
	}
	hosts := slices.Sorted(maps.Keys(t.hosts))
	wants := make([]int, len(hosts))
	for n, name := range hosts {
		wants[n] = t.hosts[name].wanted
	}
	own := slices.Index(hosts, host)
	wants[own] = slots // its demand is that of the poll before, and backoffs may have ended since
	return Share(slots, wants)[own]
}

// leave gives the share of a host to the others. The width stays, because the next host needs the same services.
func (t *Throttle) leave(host string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.hosts, host)
}

// width is the state of a Throttle.
type width struct {
	// slots is how many rebuilds may be in flight, or 0 if failures do not limit them.
	slots float64
	// peak is the most rebuilds that have been in flight since there were none.
	peak int
	// lastDest is the destination of the last failure.
	lastDest string
	// lastBusy is when minWidth rebuilds were last in flight.
	lastBusy time.Time
	// lastSuccess is when a rebuild last succeeded.
	lastSuccess time.Time
}

// after returns the width after a poll. inFlight counts the rebuilds of all hosts, including those that have just
// failed. limit is as in Throttle.observe.
func (w width) after(o outcomes, inFlight, limit int, now time.Time) width {
	w.peak = max(w.peak, inFlight)
	if inFlight == 0 {
		w.peak = 0
	}
	if o.successes > 0 {
		w.lastSuccess = now
	}
	if w.slots > 0 {
		w.slots += slotsPerSuccess*float64(o.successes-o.slowSuccesses) + float64(o.slowSuccesses)/w.slots
	}
	if now.Sub(w.lastBusy) > throttleMemory {
		w.slots, w.lastDest = 0, ""
	}
	if w.slots >= float64(limit) {
		w.slots = 0
	}
	if inFlight < minWidth { // so few overload nothing, and an instance may fail for days
		return w
	}
	w.lastBusy = now
	for _, f := range o.failures {
		// A shared service fails rebuilds everywhere. Failures in a row on one destination are that host's, unless they
		// are timeouts during which nothing has succeeded: it may be the only host with room.
		isStalled := f.isTimeout() && now.Sub(w.lastSuccess) > f.took
		if isStalled || w.lastDest != "" && f.dest != w.lastDest {
			w.slots = w.narrowed(f, inFlight, limit)
		}
		w.lastDest = f.dest
	}
	return w
}

// narrowed returns the slots after a failure. A timeout shows that the rebuilds in flight were too many. A quick
// failure may come while the wave is still growing, or from a service that is down, and so has less effect.
func (w width) narrowed(f failure, inFlight, limit int) float64 {
	from, least := float64(limit), float64(Burst)
	if f.isTimeout() {
		from, least = min(from, float64(w.peak)), minWidth // overdue rebuilds take the peak beyond the limit
	}
	if w.slots > 0 {
		from = min(from, w.slots)
	}
	if min(from, float64(inFlight)) <= least {
		return w.slots
	}
	return max(from-slotsPerFailure, least)
}
