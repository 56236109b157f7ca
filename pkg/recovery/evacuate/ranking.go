package evacuate

import (
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file chooses the host that a request names. It has to place every instance that Nova's scheduler would place.
//
// An instance is best off in its own availability zone, which most likely reaches its volumes and networks. But if
// that zone lacks room for all, an instance that could leave must not take the room of one that is pinned to it.
// Before 2024.1 Nova does not show a pin, and only a probe reveals it: a request for a host of another zone.

// Candidate is a host that a request to move an instance may name.
type Candidate struct {
	Host string
	// IsInOtherZone is true if the source is in another availability zone.
	IsInOtherZone bool
	// Tries counts this instance's requests to the host. Sent counts those of all instances, and Failed their failures.
	Tries, Sent, Failed int
}

// Mover is an instance for which a request names a host.
type Mover struct {
	ID string
	// HasTriedOtherZone is true if a request for a host of another zone has failed. The instance is probably pinned.
	HasTriedOtherZone bool
	// MayBeHarmed is true if a request for another zone can cost it more than a moment.
	MayBeHarmed bool
	// Unplaced are the IDs of all instances of its host that no destination has accepted yet, including its own.
	Unplaced []string
}

// failureWeight is the weight of a failed request, relative to an arrival, when instances are spread over hosts. A host
// on which a request failed may be full.
const failureWeight = 4

// BestHost returns the host that an evacuation or a live migration tries next, or "" if there are no candidates.
// outlook is nil without a forecast.
//
// Every host is tried once before any is retried, and those that the scheduler is expected to refuse come last. Those
// in the source's zone come first, unless the instance leaves its room there to others. Then its server group decides,
// and the free room, as they would in the scheduler. The hash keeps the instances of small hosts from all filling the
// same destinations.
func BestHost(m Mover, candidates []Candidate, outlook Outlook) string {
	if len(candidates) == 0 {
		return ""
	}
	ranks, leavesZone := map[string][]int{}, m.leavesZone(candidates, outlook)
	for _, c := range candidates {
		var fit Fit
		failed := 0
		if outlook != nil { // a host on which all requests fail stays the emptiest
			fit, failed = outlook.Fit(m.ID, c.Host), c.Failed
		}
		ranks[c.Host] = []int{c.Tries, lastIf(fit.Refused), lastIf(c.IsInOtherZone != leavesZone), fit.Crowding, failed,
			int((fit.Probed - fit.Free) * 100), c.Sent + failureWeight*c.Failed,
			int(crc32.ChecksumIEEE([]byte(m.ID+c.Host)) >> 1)}
	}
	byRank := func(a, b Candidate) int { return slices.Compare(ranks[a.Host], ranks[b.Host]) }
	return slices.MinFunc(candidates, byRank).Host
}

// leavesZone reports whether the instance tries another zone first. The first case that applies wins.
func (m Mover) leavesZone(candidates []Candidate, outlook Outlook) bool {
	var own, others []string
	for _, c := range candidates {
		if c.IsInOtherZone {
			others = append(others, c.Host)
		} else {
			own = append(own, c.Host)
		}
	}
	switch {
	case len(own) == 0, len(others) == 0, m.HasTriedOtherZone:
		return false
	case outlook == nil: // any other instance may need the room
		return len(m.Unplaced) > 1 && !m.MayBeHarmed
	case m.MayBeHarmed && m.isKeptByScheduler(own, others, outlook):
		return false
	}
	return !outlook.HasRoom(own, m.Unplaced)
}

// isKeptByScheduler reports whether the emptiest host that would accept the instance is in its own zone, even if all
// probes come back.
func (m Mover) isKeptByScheduler(own, others []string, outlook Outlook) bool {
	emptiest := func(hosts []string) (free, probed float64) {
		for _, host := range hosts {
			fit := outlook.Fit(m.ID, host)
			probed += fit.Probed
			if !fit.Refused {
				free = max(free, fit.Free)
			}
		}
		return free, probed
	}
	inZone, _ := emptiest(own)
	outside, probed := emptiest(others)
	return inZone-probed/float64(len(own)) >= outside
}

func lastIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// unplaced returns the value of Mover.Unplaced for the instances of a plan.
func (p Plan) unplaced() (ids []string) {
	for _, i := range p.Instances {
		isAccepted := i.State == record.InstanceRebuilding && !i.NotBegun
		if states[i.State].mustMove && !isAccepted {
			ids = append(ids, i.ID)
		}
	}
	return ids
}

// book counts a request in the outlook.
func (r *router) book(id, host string) {
	if slices.Contains(r.unplaced, id) {
		r.outlook.Request(id, host)
	} else {
		r.outlook.Add(id, host)
	}
}

// best returns the host to try next for an instance, or "" if there are no hosts.
func (r *router) best(inst history.Instance, hosts []string) string {
	isInOtherZone := func(host string) bool {
		service, _ := r.s.History.ServiceOf(host)
		return service.Zone != r.s.History.Service.Zone
	}
	tries := r.s.tries(inst, time.Time{})
	var candidates []Candidate
	for _, host := range hosts {
		candidates = append(candidates, Candidate{Host: host, IsInOtherZone: isInOtherZone(host), Tries: tries[host],
			Sent: r.sent[host], Failed: r.failed[host]})
	}
	// With cross_az_attach off, a rebuild in another zone fails at the volumes (nova/virt/block_device.py, attach). A
	// rejection puts a stopped instance in error, from which Nova starts it.
	mayBeHarmed := len(inst.Server.Volumes) > 0 || inst.Server.VMState == "stopped"
	return BestHost(Mover{ID: inst.Server.ID, MayBeHarmed: mayBeHarmed, Unplaced: r.unplaced,
		HasTriedOtherZone: slices.ContainsFunc(slices.Collect(maps.Keys(tries)), isInOtherZone)}, candidates, r.outlook)
}
