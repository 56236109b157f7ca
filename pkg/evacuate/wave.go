package evacuate

// This file keeps a wide wave of requests from flooding one destination. Nova's scheduler weighs a host by what its
// nova-compute has claimed, so it may give the same host all requests that none has begun, and it keeps choosing a host
// that is emptier than the others. Each rebuild holds one of nova-compute's 64 RPC threads, and needs another for
// Neutron's event, so 64 rebuilds block their host until they time out (seen on Nova 26.2).

const (
	// Burst is how many requests of the failed hosts may be waiting for a destination to begin them. Each rebuild that a
	// host's busiest destination has beyond Policy.PerDestination counts as such a request.
	Burst = 16
	// minBurst is the least share of Burst. With less, a host of a failed rack would send one request for each poll.
	minBurst = 2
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
	begunOn               map[string]string // the destination of each instance whose rebuild has begun
	overdue               map[string]bool
}

func newWave(plan Plan) wave {
	w := wave{plan.Burst, plan.PerDestination, map[string]string{}, map[string]bool{}}
	for _, i := range plan.Instances {
		if i.State == Rebuilding && !i.NotBegun && i.Dest != "" {
			w.begunOn[i.ID] = i.Dest
		}
		if i.Overdue {
			w.overdue[i.ID] = true
		}
	}
	return w
}

// headroom returns how many more requests may be submitted while the given instances are in flight. It may be negative.
// As with the slots, overdue requests make room, because Nova may show them for ever, but only for one more Burst.
func (w wave) headroom(inFlight []string) int {
	var timely []string
	for _, id := range inFlight {
		if !w.overdue[id] {
			timely = append(timely, id)
		}
	}
	return w.burst - max(w.load(timely), w.load(inFlight)-Burst)
}

// load returns how much of the burst the given instances take.
func (w wave) load(inFlight []string) int {
	rebuilds, excess := map[string]int{}, 0
	for _, id := range inFlight {
		if dest := w.begunOn[id]; dest != "" && w.perDestination > 0 {
			rebuilds[dest]++
			excess = max(excess, rebuilds[dest]-w.perDestination)
		}
	}
	return w.notBegun(inFlight) + excess
}

// notBegun counts those of the given instances that no destination had begun at the poll.
func (w wave) notBegun(inFlight []string) (n int) {
	for _, id := range inFlight {
		if w.begunOn[id] == "" {
			n++
		}
	}
	return n
}
