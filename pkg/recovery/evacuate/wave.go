package evacuate

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file keeps a wide wave of requests from flooding the scheduler, one destination, or Cinder.
//
// Nova's scheduler weighs a host by what its nova-compute has claimed, so it may give the same host all requests that
// none has begun, and it keeps choosing a host that is emptier than the others. Each rebuild holds one of nova-compute's
// 64 RPC threads, and needs another for Neutron's event, so 64 rebuilds block their host until they time out (seen on
// Nova 26.2).
//
// Many of Cinder's drivers detach one volume of a host at a time. They still do the work of a caller that has timed out,
// and Nova asks again, so a long queue feeds itself (seen on Cinder 21).

const (
	// Burst is how many requests of the failed hosts may be waiting for a destination to begin them, or for Cinder. Each
	// rebuild that a host's busiest destination has beyond Policy.PerDestination counts as such a request.
	Burst = 16
	// minBurst is the least share of Burst. With less, a host of a failed rack would send one request for each poll.
	minBurst = 2
	// lateAfter is the age from which a request is late if it still waits for a destination or for Cinder.
	lateAfter = 20 * time.Second
	// overtakingLead is how much younger a request must be to show that a late one is not merely in a queue. The
	// scheduler's workers take requests of about the same age in any order.
	overtakingLead = lateAfter / 2
	// togetherWithin is how far apart two requests of one poll may seem, because Nova's times are whole seconds.
	togetherWithin = time.Second
)

// ShareBurst divides Burst among the failed hosts as Share does, and gives each at least two.
func ShareBurst(wants []int) []int {
	parts := Share(Burst, wants)
	for n := range parts {
		parts[n] = max(parts[n], minBurst)
	}
	return parts
}

// wave is where the requests of one host were at a poll. Its zero value has no room.
type wave struct {
	burst, perDestination int
	width                 int // as in Situation
	// requests holds, by instance, those that Nova showed. Any other request is new, and has the zero value.
	requests map[string]progress
}

// progress is how far one request has come.
type progress struct {
	age          time.Duration
	begunOn      string // empty until a destination has begun it
	awaitsCinder bool   // it has begun, and is not past its volumes
	// isStuck is true if it may never end: it is overdue, a younger request has overtaken it, or its cinder-volume is down.
	isStuck bool
}

// takesBurst reports whether the request waits for a destination or for Cinder.
func (p progress) takesBurst() bool { return p.begunOn == "" || p.awaitsCinder }

func newWave(plan Plan, s Situation) wave {
	w := wave{plan.Burst, plan.PerDestination, plan.Width, map[string]progress{}}
	newestTaken := s.History.NewestTakenRequest()
	for n, i := range plan.Instances {
		if i.State != record.InstanceRebuilding {
			continue
		}
		var p progress
		if !i.Began.IsZero() {
			p.age = s.History.Age(i.Began)
		}
		if !i.NotBegun && i.Dest != "" {
			p.begunOn, p.awaitsCinder = i.Dest, s.History.Instances[n].Server.AwaitsVolumes()
		}
		isOvertaken := p.begunOn == "" && p.age >= lateAfter && newestTaken.After(i.Began.Add(overtakingLead))
		lacksBackend := p.awaitsCinder && s.Obstacles[i.ID].DownBackend != ""
		p.isStuck = i.Overdue || isOvertaken || lacksBackend
		w.requests[i.ID] = p
	}
	return w
}

// headroom returns how many more requests may be submitted while the given instances are in flight. It may be negative.
func (w wave) headroom(inFlight []string) int {
	moving := w.without(inFlight, func(p progress) bool { return p.isStuck })
	room := w.room(moving, inFlight)
	if room <= 0 && w.isProbeDue(moving) {
		begun := w.without(moving, func(p progress) bool { return p.begunOn == "" })
		return min(w.room(begun, inFlight), 1)
	}
	return room
}

// room returns the headroom if only the counted ones of the instances in flight take any. As with the slots, the others
// may still proceed, so they make room for only one more Burst.
func (w wave) room(counted, inFlight []string) int {
	room := w.burst + w.widening(counted) - max(w.load(counted), w.load(inFlight)-Burst)
	if w.width > 0 {
		return min(room, w.width-len(counted))
	}
	return room
}

// widening returns how much a host may have beyond its share of Burst, because its requests are seen to spread. It is
// at most what the host's busiest destination has left of PerDestination, so no destination can get more than without.
// Requests that wait for Cinder take from it, because to spread them does not help a storage array.
func (w wave) widening(inFlight []string) int {
	extra := min(w.spread(inFlight), Burst-w.burst)
	if w.perDestination > 0 {
		extra = min(extra, w.perDestination-w.busiest(inFlight))
	}
	return max(extra-w.cinderLoad(inFlight), 0)
}

// spread compares the begun requests that Nova received together. One that shares its destination with another counts
// against the spread. One that does not counts for it, if it has passed Cinder without being late. Requests that are
// further apart show nothing: a scheduler that gives all waiting requests to one host gives the next to another.
func (w wave) spread(inFlight []string) (spread int) {
	var begun []progress
	for _, id := range inFlight {
		p := w.requests[id]
		if p.begunOn == "" {
			continue
		}
		isBeside := func(other progress) bool { return (other.age - p.age).Abs() <= togetherWithin }
		if slices.ContainsFunc(begun, func(other progress) bool { return isBeside(other) && other.begunOn == p.begunOn }) {
			spread--
		} else if slices.ContainsFunc(begun, isBeside) && !p.awaitsCinder && p.age < lateAfter {
			spread++
		}
		begun = append(begun, p)
	}
	return spread
}

// isProbeDue reports whether all requests of the given instances that no destination has begun are late. They may be in
// a dead host's queue, or the scheduler may be slow. One more request tells which: it overtakes them, or it waits too.
// The pause before the next one then doubles.
func (w wave) isProbeDue(inFlight []string) bool {
	var ages []time.Duration
	for _, id := range inFlight {
		if p := w.requests[id]; p.begunOn == "" {
			ages = append(ages, p.age)
		}
	}
	return len(ages) > 0 && slices.Min(ages) >= max(lateAfter, slices.Max(ages)/2)
}

// load returns how much of the burst the given instances take.
func (w wave) load(inFlight []string) int {
	excess := 0
	if w.perDestination > 0 {
		excess = w.busiest(inFlight) - w.perDestination
	}
	notBegun := w.count(inFlight, func(p progress) bool { return p.begunOn == "" })
	return notBegun + max(excess, w.cinderLoad(inFlight)) // the same rebuilds may be in both
}

// busiest returns how many rebuilds of the given instances one destination has at most.
func (w wave) busiest(inFlight []string) (most int) {
	rebuilds := map[string]int{}
	for _, id := range inFlight {
		if dest := w.requests[id].begunOn; dest != "" {
			rebuilds[dest]++
			most = max(most, rebuilds[dest])
		}
	}
	return most
}

// cinderLoad returns how much of the burst those of the given instances take that wait for Cinder. A late one takes two
// places, so that the queue of a slow driver shrinks before its callers time out.
func (w wave) cinderLoad(inFlight []string) int {
	waiting := w.count(inFlight, func(p progress) bool { return p.awaitsCinder })
	late := w.count(inFlight, func(p progress) bool { return p.awaitsCinder && p.age >= lateAfter && !p.isStuck })
	return waiting + late
}

// count returns how many of the given instances have a request that satisfies match.
func (w wave) count(ids []string, match func(progress) bool) int {
	return len(ids) - len(w.without(ids, match))
}

// without returns the given instances, except those whose request satisfies match.
func (w wave) without(ids []string, match func(progress) bool) []string {
	return lists.Without(ids, func(id string) bool { return match(w.requests[id]) })
}

// pace returns what limits the wave while the given instances are in flight.
func (w wave) pace(inFlight []string) Pace {
	unnarrowed := w
	unnarrowed.width = 0
	switch {
	case w.headroom(inFlight) < unnarrowed.headroom(inFlight):
		return PacedByFailures
	case w.cinderLoad(inFlight) > w.burst/2:
		return PacedByCinder
	}
	return PacedByDestinations
}
