package drain

import (
	"context"
	"errors"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file watches the instances after their migrations. A rolling patch sends all guests to the hosts that were just
// updated, so a fault that harms one of them would harm all.

const (
	// arrivalTime is how long the last guest has to survive its migration.
	arrivalTime = 10 * time.Second
	// LastWait is how long a drain lasts after its last migration. An instance monitor shortens it to arrivalTime, because
	// only Nova notices the end of a guest late.
	LastWait = arrivalTime + timing.StopDelay
	// maxErrors is how many instances the migrations may put in error. The first one may have a fault of its own.
	maxErrors = 2
)

// watch is what became of an instance that this run has migrated, or has tried to.
type watch struct {
	// ranBefore is true if its guest ran when its migration began.
	ranBefore bool
	// latest is its last migration of this run. Unlike instance.migration, it outlasts the next request.
	latest nova.Migration
	// copyEndedAt is when its last migration with a destination was seen to be over. It is zero if there was none.
	copyEndedAt time.Time
	// ownDomain is nil unless the monitor of its current host lists one.
	ownDomain *instancemonitor.Domain
	// ranElsewhere is true once its guest was seen to run on the destination, which proves that the copy was complete.
	ranElsewhere bool
	// wasAsked is true if a user's request explains its state.
	wasAsked bool
	// wentDown and wasPutInError are the harm. They stay true, because a restart of the guest does not repair its host.
	wentDown, wasPutInError bool
}

func (i instance) hasGoneDown() bool          { return i.wentDown }
func (i instance) isInErrorByMigration() bool { return i.wasPutInError && i.isInError() }

// runs reports whether its guest executes on the host where Nova has it. A domain's state comes first, as in hasGuest.
func (i instance) runs() bool {
	if i.ownDomain != nil {
		return i.ownDomain.Runs()
	}
	return i.PowerState == nova.PowerRunning
}

// isWatched is false during a migration, which pauses the guest, and while its user deletes the instance.
func (i instance) isWatched() bool {
	isShown := !i.isGone && !i.Partial
	return isShown && i.latest.ID != 0 && !i.Migrating() && !i.wasAsked && i.TaskState != "deleting"
}

// looksDown is false for a guest that a lost migration has left running on its destination.
func (i instance) looksDown() bool {
	wasCopied := i.latest.Dest != "" || !i.copyEndedAt.IsZero()
	hasStrayGuest := i.doubt.ID != 0 && len(i.activeOn) > 0
	return i.ranBefore && wasCopied && !i.runs() && !hasStrayGuest
}

// mayRunElsewhere reports whether a start of its guest could be the second one.
func (i instance) mayRunElsewhere() bool {
	return i.doubt.ID != 0 || len(without(i.activeOn, []string{i.Host})) > 0
}

// mayHaveLostDisk reports whether Nova may have taken the end of the guest for the end of the copy. It then deletes the
// only whole disk (nova/virt/libvirt/migration.py, find_job_type).
func (i instance) mayHaveLostDisk() bool {
	countsAsMoved := i.isElsewhere() || i.wasLostInMigration()
	mayBeCopied := i.hasLocalDisk && !i.hasForbiddenCopy
	return mayBeCopied && i.latest.ID != 0 && countsAsMoved && !i.ranElsewhere
}

// watchedUntil returns until when the drain has to last for this instance. That is long past if no copy has ended.
func (i instance) watchedUntil() time.Time {
	switch {
	case !i.isWatched(), i.wentDown:
		return time.Time{}
	case i.ownDomain != nil:
		return i.copyEndedAt.Add(arrivalTime)
	}
	return i.copyEndedAt.Add(LastWait)
}

// hasDoneHarm reports whether the drain has to end.
func hasDoneHarm(instances []instance) bool {
	inError := 0
	for _, i := range instances {
		if i.wentDown || i.hasErredCold() { // the latter may have cost a disk
			return true
		}
		if i.wasPutInError {
			inError++
		}
	}
	return inError >= maxErrors
}

// observeHarm notes whether an instance is worse off than before its migration. It reads the actions after the state,
// so that they have the request which has caused the state.
func (d *Drain) observeHarm(ctx context.Context, i *instance) error {
	if i.hasErred && !i.isInError() && !i.Partial {
		i.hasRecovered = true
	}
	if !i.isWatched() {
		return nil
	}
	isStateCurrent := i.ownDomain != nil || !i.isInError() // a step that fails leaves the source's power state
	i.ranElsewhere = i.ranElsewhere || i.isElsewhere() && i.runs() && isStateCurrent
	isNewlyDown, isNewlyInError := i.looksDown() && !i.wentDown, i.isInError() && !i.wasPutInError
	isNewlyInError = isNewlyInError && !i.isInErrorByAbort()
	if !isNewlyDown && !isNewlyInError {
		return nil
	}
	wasAsked, err := d.Nova.WasAskedSince(ctx, i.latest, !isNewlyDown)
	isByAbort := false
	if err == nil && !wasAsked && !isNewlyDown {
		isByAbort, err = d.isErrorOfAbort(ctx, i)
	}
	switch {
	case wasAsked, errors.Is(err, nova.ErrNotFound):
		i.wasAsked = true
	case err != nil:
		return err
	case isByAbort:
		i.hasErred = true
	default:
		i.wentDown, i.wasPutInError = i.wentDown || isNewlyDown, i.wasPutInError || isNewlyInError
	}
	return nil
}
