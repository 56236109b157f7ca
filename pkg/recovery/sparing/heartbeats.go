package sparing

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Heartbeat is what Nova shows of a lost host's heartbeats.
type Heartbeat int

const (
	// NotAsked: the first query of Nova has not ended.
	NotAsked Heartbeat = iota
	// Unproven: Nova does not answer, or its answer shows none of the following.
	Unproven
	// Advancing: the heartbeat has advanced twice since the cluster lost the host.
	Advancing
	// Lagging: it has stopped while those of the others go on, and Nova still has the host as up.
	Lagging
	// Ended: the same, and Nova has the host as down.
	Ended
)

const (
	// minBeats is the number of heartbeats that prove life. A single one may have been delivered late.
	minBeats = 2
	// beatsSpan is a time in which a running host sends that many.
	beatsSpan = minBeats*timing.ReportInterval + timing.ReportInterval/2
)

// Listing is one list of Nova's compute services. The zero value is that of a query that has failed.
type Listing struct {
	// Services has them by node. It omits those whose cell is unreachable.
	Services map[string]nova.Service
	Clock    history.Clock
}

// IsHeardSince reports whether a host is up in Nova, and has sent heartbeats for a while after a time on a controller's
// clock. A request that changes the service advances its timestamp too, but does not keep it up.
func IsHeardSince(service nova.Service, clock history.Clock, since time.Time) bool {
	return service.Up && !since.IsZero() && history.Stamp(service.Updated).Sub(clock.Time(since)) > beatsSpan
}

// lastBeats are the ordered times of the last heartbeats of the hosts that are not forced down, and of those that are up.
type lastBeats struct{ all, up []time.Time }

func (l Listing) lastBeats() (b lastBeats) {
	for _, service := range l.Services {
		if service.ForcedDown {
			continue
		}
		b.all = append(b.all, service.Updated)
		if service.Up {
			b.up = append(b.up, service.Updated)
		}
	}
	slices.SortFunc(b.all, time.Time.Compare)
	slices.SortFunc(b.up, time.Time.Compare)
	return b
}

// othersGoOn reports whether more hosts have sent clearly later heartbeats than have stopped together with this one.
// After an outage of RabbitMQ, the first host to return proves nothing about the rest.
func (b lastBeats) othersGoOn(own nova.Service) bool {
	together, later := own.Updated.Add(-beatsSpan), own.Updated.Add(beatsSpan+time.Nanosecond)
	stopped := countFrom(b.all, together) - countFrom(b.all, later)
	if !own.ForcedDown {
		stopped-- // the host itself
	}
	return countFrom(b.up, later) > stopped
}

func countFrom(ordered []time.Time, first time.Time) int {
	earlier, _ := slices.BinarySearchFunc(ordered, first, time.Time.Compare)
	return len(ordered) - earlier
}

// HeartbeatWatch follows the listings of one fencing. The zero value has seen none.
type HeartbeatWatch struct {
	asked     bool
	listing   Listing
	lastBeats lastBeats
	// last has each node's service as Nova last listed it, and beats how often its heartbeat has advanced.
	last  map[string]nova.Service
	beats map[string]int
}

// Observe takes the result of a query.
func (w *HeartbeatWatch) Observe(l Listing) {
	if !w.asked {
		w.asked, w.last, w.beats = true, map[string]nova.Service{}, map[string]int{}
	}
	for node, service := range l.Services {
		last, known := w.last[node]
		if known && !service.Updated.Equal(last.Updated) && !history.ChangedByRequest(service, last) {
			w.beats[node]++
		}
		w.last[node] = service
	}
	w.listing, w.lastBeats = l, l.lastBeats()
}

// Of returns Evidence.Heartbeat. earlier is as in Facts.
func (w *HeartbeatWatch) Of(node string, earlier Verdict) Heartbeat {
	if !w.asked {
		return NotAsked
	}
	own, known := w.listing.Services[node]
	switch lags := known && w.lastBeats.othersGoOn(own); {
	case lags && own.Up:
		return Lagging
	case lags:
		return Ended
	case own.Up && w.beats[node] >= minBeats, IsHeardSince(own, w.listing.Clock, earlier.Since):
		return Advancing
	}
	return Unproven
}

// CountSilent returns Evidence.Silent, given those of Facts.Others that do not answer. Those that would be spared for
// their heartbeats do not count, and it returns 0 until that is known.
func (w *HeartbeatWatch) CountSilent(f Facts, unanswered []string) int {
	w.forgetBeatsOfAnswering(f.Others, unanswered)
	silent := 1
	for _, node := range unanswered {
		other := Evidence{Earlier: f.OthersEarlier[node], InGap: f.InGap}
		other.Heartbeat = w.Of(node, other.Earlier)
		if other.awaitsNova() {
			return 0
		}
		if !other.sendsHeartbeats() && !other.mayStillSendHeartbeats() {
			silent++
		}
	}
	return silent
}

// forgetBeatsOfAnswering keeps only the heartbeats that the other hosts have sent since their last answer. Earlier ones
// would vouch for a host that has fallen silent during the wait.
func (w *HeartbeatWatch) forgetBeatsOfAnswering(others, unanswered []string) {
	unanswered = slices.Sorted(slices.Values(unanswered))
	for _, node := range others {
		if _, isUnanswered := slices.BinarySearch(unanswered, node); !isUnanswered {
			delete(w.beats, node)
		}
	}
}
