package remedy

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file decides about an instance that has arrived in error. A destination starts the guest, makes itself the
// instance's host, and then writes twice more (nova/compute/resource_tracker.py, finish_evacuation). If one of these
// writes gets no answer, it sets the error, and leaves the guest, its ports, its volumes and its allocation as they are
// (seen on Nova 26.2). So only the state is wrong.
//
// The evacuation's record usually stays pre-migrating. The source's nova-compute completes it like one that is done.

// Arrival returns the remedy for an instance that an evacuation from the host has left in error on another host. It is
// ByReset, ByStop, ByWaiting or ByOperator if a lost write may be the cause, and otherwise 0. The host need not have
// returned. An error means that the cause is unknown.
func (in Inspection) Arrival(ctx context.Context, id string) (Instance, error) {
	i := touched{ID: id}
	if err := in.read(ctx, &i); err != nil {
		return Instance{}, err
	}
	if i.err != nil {
		return Instance{}, i.err
	}
	l, err := in.gather(ctx, in.leftoverOf(&i))
	if err != nil || !l.mayHaveArrivedInError() {
		return Instance{}, err
	}
	one, err := in.conclude(ctx, l)
	found := []Instance{swept(i.Server, one, err)}
	in.heedMonitors(found)
	return found[0], nil
}

// mayHaveArrivedInError reports whether the instance is in error, and the evacuation that has brought it has failed for
// a write, or has no result yet.
func (l leftover) mayHaveArrivedInError() bool {
	if l.ownRebuild == nil || l.VMState != "error" || l.TaskState != "" {
		return false
	}
	return l.ownRebuild.Finished.IsZero() || l.hasLostWrite()
}

// hasLostWrite reports whether ownRebuild has failed for a write. The end of its event may be lost too, and Nova may
// hide its cause, so the instance's fault also counts.
func (l leftover) hasLostWrite() bool {
	isInEvent := l.ownRebuild.Exception.Kind == nova.WriteFailed
	isInFault := l.ownRebuild.Result != "Success" && l.Exception.Kind == nova.WriteFailed
	return isInEvent || isInFault
}

// hasArrivedInError reports whether only a lost write keeps an instance in error, and it has no other guest. It is then
// stopped if it is meant to be off, and otherwise reset if its guest runs.
func (l leftover) hasArrivedInError() bool {
	if !l.mayHaveArrivedInError() || !l.hasLostWrite() {
		return false
	}
	hasEnded := !l.ownRebuild.Finished.IsZero() || !history.MayBeInTransit(l.Updated, l.now)
	return hasEnded && l.staleGuestOn == ""
}

// shouldArriveStopped reports whether the evacuation would have stopped the guest, had it got that far.
func (l leftover) shouldArriveStopped() bool {
	power := history.ReadPower(history.WithoutLostRebuilds(l.actions, l.outage, false), l.outage)
	return power.StaysStopped() || l.stoppedByRule
}
