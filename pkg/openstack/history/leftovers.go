package history

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file reads from the events of an instance's rebuilds what has become of a guest that one of them has left behind.
// Only those since the fencing count. A finding is a rebuild that has failed because its hypervisor had a guest.

// LostGuests counts the guests that rebuilds may have started on a host without Nova's knowledge: those have failed after
// their spawn, or are over without a result. Several without a finding between them count once, because only a finding
// leads to a removal. After a restore of Nova's database there is none. The result is also 0 if another user has
// requested one of those rebuilds, because the guest may be that one's.
func (i Instance) LostGuests(host string) (n int) {
	isNew := true
	for _, e := range slices.SortedFunc(slices.Values(i.Evacuations), func(a, b Evacuation) int { return a.ID - b.ID }) {
		switch {
		case !i.isLost(e) || !slices.Contains(e.rebuildHosts(), host):
			isNew = isNew || i.isFinding(e)
		case !e.Events.ByUs:
			return 0
		case isNew:
			n, isNew = n+1, false
		}
	}
	return n
}

func (i Instance) isLost(e Evacuation) bool {
	hasNoResult := e.Events.unfinished() && !e.Outcome.InProgress() && !i.isFinding(e)
	return i.reader.sinceFencing(e) && (e.Events.Exception.Guest == nova.MayHaveStartedGuest || hasNoResult)
}

// isFinding also asks the instance's fault, which Nova writes before it ends the event.
func (i Instance) isFinding(e Evacuation) bool {
	isInFault := i.Last != nil && e.ID == i.Last.ID && e.Status == nova.StatusFailed && e.Events.unfinished() &&
		i.Server.Exception.Guest == nova.FoundGuest
	return i.reader.sinceFencing(e) && (e.Events.Exception.Guest == nova.FoundGuest || isInFault)
}

// findings returns the oldest and the newest finding. Both are zero if there is none.
func (i Instance) findings() (first, last Evacuation) {
	for _, e := range i.Evacuations {
		if !i.isFinding(e) {
			continue
		}
		if first.ID == 0 || e.ID < first.ID {
			first = e
		}
		if e.ID > last.ID {
			last = e
		}
	}
	return first, last
}

// FoundGuestOn returns the host of the newest finding, or "".
func (i Instance) FoundGuestOn() string {
	_, last := i.findings()
	return last.rebuildHosts()[0]
}

// HasFailedSinceFinding reports whether an evacuation has failed since the newest finding, if only for lack of room.
func (i Instance) HasFailedSinceFinding() bool {
	_, last := i.findings()
	return last.ID != 0 && slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return i.reader.sinceFencing(e) && e.ID > last.ID && e.unsuccessful()
	})
}

// HasFailedWithoutGuest reports whether the guest of a finding has since been removed in vain: a later rebuild has got
// past the search for a guest, and has failed all the same.
func (i Instance) HasFailedWithoutGuest() bool {
	first, _ := i.findings()
	return first.ID != 0 && slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		hasFailed := i.isLost(e) || i.reader.sinceFencing(e) && e.Events.Exception.Guest == nova.FoundNoGuest
		return e.ID > first.ID && hasFailed
	})
}
