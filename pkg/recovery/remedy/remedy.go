package remedy

import (
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Instance is an instance on a returned host that does not run, and whose user has not stopped it. It may also be
// one that is stuck because the host lost a request (see lost_requests.go), that may have two guests, or that the
// sweep has found on any host.
type Instance struct {
	nova.Server
	Remedy Remedy
	// Why gives an operator the cause and the command to run.
	Why record.Message
	// FailedStarts is how often its start has failed, if that is why it is in error and it may be tried again. The
	// hypervisor has not been asked whether its guest runs, because Nova would overwrite its fault with the answer.
	FailedStarts int
	// Swept is true if the sweep has found it.
	Swept bool
	// IsHeldByMonitors is true if it would be started or reset, were it not for the instance monitors' reports.
	IsHeldByMonitors bool

	runs              bool // the hypervisor has shown its guest, so it needs no remedy
	hasArrivedInError bool // see arrival.go
}

// AfterAttempt returns i for the case that it is still down after its automatic remedy. err is Nova's response to that
// request.
func (i Instance) AfterAttempt(err error) Instance {
	i.Remedy = ByOperator
	switch {
	case i.Swept:
		i.Why = repairFailed(i, err)
	case err != nil:
		i.Why = startRefused(i.Server, err)
	case i.FailedStarts == 0:
		i.Why = offAgain(i.Server)
	}
	return i
}

// Remedy is what must be done about an Instance. The values are ordered by urgency for an operator; 0 means none.
type Remedy int

// The remedies.
const (
	ByDismissal Remedy = iota + 1 // it may have a guest elsewhere, and only an operator can tell when that has ended
	ByOperator                    // an operator runs the commands in Instance.Why
	ByReboot                      // a supervisor reboots it hard
	ByStop                        // it is to be stopped, but runs, is in error or has a lost request: a supervisor stops it
	ByReset                       // its guest runs: a supervisor resets its task or its error
	ByWaiting                     // a task of Nova's is in progress
	ByUser                        // it was paused or never ran, or it runs unasked or with an unconfirmed resize
)

// Automatic reports whether a supervisor carries the remedy out.
func (r Remedy) Automatic() bool { return r == ByReboot || r == ByStop || r == ByReset }

// Manual reports whether an operator has to carry the remedy out.
func (r Remedy) Manual() bool { return r == ByDismissal || r == ByOperator }

// offInstance is what is known about an instance whose guest does not run on its host.
type offInstance struct {
	nova.Server
	power history.Power
	// requested is true if an evacuation was requested since the fencing. open is true if one of those has not failed,
	// and started if a destination may have started one. retried is true if a start was attempted after the last one.
	requested, open, started, retried bool
	// requestLost is true if its task belongs to a request that the host never received. stoppedBeforeRequest is true if
	// its user had stopped it until then.
	requestLost, stoppedBeforeRequest bool
	// stoppedTwice is true if its user had stopped it before its last stop, which has only ended an error.
	stoppedTwice bool
	// guestOn is another host on which a guest of the instance may run, or empty.
	guestOn string
	// misplaced are its ports and volumes that point to another host. They are unknown if misplacedErr is set.
	misplaced    nova.StaleBindings
	misplacedErr error
}

// isOnlyInError reports whether nothing but its error state keeps the instance from being started.
func (i offInstance) isOnlyInError() bool {
	return i.VMState == "error" && i.TaskState == "" && !i.requested && i.guestOn == ""
}

// staysStoppedAfterRepair reports whether the instance is to be off once its ports and volumes are repaired. A single
// stop since the fencing does not show that, because the repair of a volume begins with one.
func (i offInstance) staysStoppedAfterRepair() bool {
	return i.power.StaysStopped() && (!i.power.SinceFencing || i.stoppedTwice)
}

// guestElsewhere returns the advice for an instance that may have a guest on another host. Nova never learns that the
// guest was destroyed, so for a stopped instance only the repair of its bindings ends this message.
func (i offInstance) guestElsewhere() record.Message {
	m := mayRunOn(i.Server, i.guestOn, i.VMState == "error" && i.power.StaysStopped())
	if i.VMState == "stopped" && i.power.StaysStopped() && !i.misplaced.IsZero() {
		repair := misplaced(i.Server, i.misplaced, i.staysStoppedAfterRepair())
		m.Action = record.Steps(destroyGuestStep(i.Server, i.guestOn), repair.Action)
	}
	return m
}

// isOffAsWanted reports whether its user wants the instance off, and nothing about it needs repair.
func (i offInstance) isOffAsWanted() bool {
	wasStopped := i.VMState == "stopped" && !i.power.StoppedByCrash
	wasEndedSince := i.VMState != "error" && i.power.SinceFencing && i.power.Wanted != history.Running
	return (wasStopped || wasEndedSince) && !i.Starting() && !i.requestLost && i.misplaced.IsZero()
}

// hasLiveTask excludes the tasks that never finish: the message was dropped, or nova-compute ignores it.
func (i offInstance) hasLiveTask() bool {
	isDead := i.requestLost || i.Rebuilding() && i.requested || !i.Rebuilding() && i.VMState == "error"
	return i.TaskState != "" && !isDead
}

// hasErrorOfItsOwn reports whether the instance is in error, and no evacuation explains that.
func (i offInstance) hasErrorOfItsOwn() bool {
	return i.VMState == "error" && (!i.requested || i.retried)
}

// decide returns the remedy for the instance and its explanation, or 0 if the instance is in the state its user wants.
func (i offInstance) decide() (Remedy, record.Message) {
	switch {
	case i.isOffAsWanted():
		return 0, record.Message{}
	case i.hasLiveTask():
		return ByWaiting, inTask(i.Server, i.power.StaysStopped() && !i.Starting())
	case i.guestOn != "":
		return ByOperator, i.guestElsewhere()
	case i.misplacedErr != nil:
		return ByOperator, bindingsUnknown(i.Server, i.misplacedErr, i.power.StaysStopped())
	case !i.misplaced.IsZero():
		return ByOperator, misplaced(i.Server, i.misplaced, i.staysStoppedAfterRepair())
	case i.Starting() && !i.requestLost: // it stays in error until the reboot has ended
		return ByWaiting, inTask(i.Server, false)
	case i.open:
		return ByOperator, neverArrived(i.Server, i.power.StaysStopped())
	case i.requestLost && i.Rebuilding() && i.stoppedBeforeRequest:
		return ByOperator, rebuildOfStoppedLost(i.Server)
	case i.requestLost:
		return lostRemedy(i.Server, false, i.power.StoppedByCrash)
	case i.TaskState == "powering-off" && i.power.SinceFencing: // it stays in error until it has stopped
		return ByWaiting, inTask(i.Server, true)
	case i.hasErrorOfItsOwn():
		return ByOperator, inError(i.Server, i.power.StaysStopped())
	case i.VMState == "error" && i.power.StaysStopped():
		return ByStop, beingStarted(i.Server)
	case i.VMState == "suspended":
		return 0, record.Message{} // its memory is on the disk, and its user can resume it
	case i.VMState == "paused", i.Evacuable() && i.power.Wanted == history.Paused:
		return ByUser, wasPaused(i.Server)
	case !i.Evacuable():
		return ByOperator, interrupted(i.Server, i.VMState)
	case i.VMState == "active" && i.power.SinceFencing: // it was started, and is off again
		return ByOperator, offAgain(i.Server)
	}
	return ByReboot, beingStarted(i.Server)
}
