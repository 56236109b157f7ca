package drain

import "context"

// This file undoes the error in which some releases of Nova leave an instance after an abort, although the rollback
// has succeeded: see nova.Client.MayErrAfterRollback. That error is no harm, and says nothing about a host. It comes a
// moment after the rollback, so a poll may first find the instance active, and postpone it.

// aftermath is what has followed an instance's latest migration. Unlike a transfer, it outlasts a postponement.
type aftermath struct {
	// isOwnAbort is true if this run's request to abort the migration may have reached Nova.
	isOwnAbort bool
	// hasErred is true once the instance was in error only because somebody has aborted the migration. hasRecovered is
	// true once that error has ended, so that a later one has another cause.
	hasErred, hasRecovered bool
	reset                  intervention
}

func (i instance) isInErrorByAbort() bool { return i.hasErred && !i.hasRecovered && i.isInError() }

// runsOnSourceAlone reports whether the monitors and Nova's allocations all say so. A monitor that is missing or silent
// on either end of the migration says nothing.
func (i instance) runsOnSourceAlone() bool {
	return i.isWitnessed && i.domain.Runs() && len(i.activeOn) == 0 && i.doubt.ID == 0 && !i.isElsewhere()
}

// mayStayInError reports whether an abort could cause an error that the drain could not reset.
func (i instance) mayStayInError() bool { return i.novaMayErr && !i.isWitnessed }

// needsReset is false during any task, which a reset would clear.
func (i instance) needsReset() bool {
	isOpen := !i.reset.hasAnswer() && i.reset.count < maxRequests
	return i.isInErrorByAbort() && i.isOwnAbort && i.runsOnSourceAlone() && !i.Busy() && isOpen
}

// isErrorOfAbort reports whether an abort is the only cause of an instance's error. A step that really fails, such as
// the rollback or the one after the switch-over, records a fault (nova/compute/manager.py, wrap_instance_fault).
func (d *Drain) isErrorOfAbort(ctx context.Context, i *instance) (bool, error) {
	if i.isElsewhere() || i.latest.Dest == "" {
		return false, nil
	}
	shown, err := d.Nova.Server(ctx, i.ID) // a list may lack the fault
	hasNewFault := shown.Fault != "" && !shown.FaultAt.Before(i.latest.Created)
	if err != nil || hasNewFault {
		return false, err
	}
	if i.isOwnAbort || i.gauge.stall() != "" { // Nova's own limit ends a stalled migration without an action
		return true, nil
	}
	failure, err := d.Nova.MigrationFailure(ctx, i.latest)
	return failure.WasCancelled, err
}

// reset makes an instance active, unless it has changed since it was listed.
func (d *Drain) reset(ctx context.Context, i *instance) {
	current, err := d.Nova.Server(ctx, i.ID)
	if err == nil && !hasSameState(current, i.Server) {
		return
	}
	if err == nil {
		err = d.Nova.Reset(ctx, i.ID, "active")
	}
	i.reset = i.reset.after(err)
	if err == nil {
		i.VMState, i.wasReset = "active", true
	}
}
