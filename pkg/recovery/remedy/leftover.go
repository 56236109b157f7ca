package remedy

import (
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file decides about a task, an error or a power state that a failure may have left to an instance. It is repaired
// only if the evidence shows that the failure has caused it. Otherwise the instance is named.

// stopWindow is how long after its arrival a guest is stopped that should not have run. Later, its user may rely on it.
const stopWindow = history.RecentBoot

// leftover is what is known about a touched instance.
type leftover struct {
	nova.Server
	// returned is the host that has returned from outage.
	returned string
	outage   history.FencingTime
	now      history.Time
	// left and actions are as in touched.
	left    time.Time
	actions []nova.Action
	// stoppedByRule is true if instance_rules may have left it stopped, which its actions do not show.
	stoppedByRule bool

	// The other fields are set only if looksWrong is true, and runs only for a lost request or if needsHypervisor is.
	trail
	delivery delivery
	runs     bool
}

// looksWrong reports whether the instance's state and actions allow that the failure has left something behind.
func (l leftover) looksWrong() bool {
	switch {
	case l.TaskState == "deleting", l.TaskState == "soft-deleting", strings.HasPrefix(l.VMState, "shelved"):
		return false
	case l.TaskState == taskReverting: // see lostDecisions
		return false
	case l.VMState == "error":
		return true
	case l.TaskState != "":
		return l.TaskState != "migrating" // no event shows that a live migration still runs, and its source ends it
	case l.VMState == "stopped":
		return l.actions != nil && (l.arrivedStoppedByCrash() || !l.hasStopRequest() && !l.stoppedByRule)
	}
	return l.VMState == "active" && !l.left.IsZero() && l.wasStoppedByUser()
}

// hasStopRequest reports whether a stop explains why the instance is stopped. A rebuild leaves it so.
func (l leftover) hasStopRequest() bool {
	isRebuild := func(a nova.Action) bool { return a.Name == "rebuild" }
	return history.StoppedLast(lists.Without(l.actions, isRebuild))
}

// arrivedStoppedByCrash reports whether the host's power sync has stopped the instance, and it was evacuated like that.
func (l leftover) arrivedStoppedByCrash() bool {
	power := history.ReadPower(l.actions, l.outage)
	onTheHost := !history.LastStopByNova(l.actions).After(history.Stamp(l.left))
	return !l.left.IsZero() && power.StoppedByCrash && power.Wanted == history.Running && onTheHost && !l.stoppedByRule
}

// wasStoppedByUser reports whether the last request about the instance's power was a user's stop. Nova's own stop proves
// nothing: it may be the result of an earlier crash, after which the instance was evacuated to run.
func (l leftover) wasStoppedByUser() bool {
	n := slices.IndexFunc(l.actions, func(a nova.Action) bool { return a.Name == "stop" })
	return history.StoppedLast(l.actions) && !l.actions[n].ByNova
}

// mayHaveChangedUnseen reports whether an earlier evacuation or a reset has followed the last request about the
// instance's power. Either can change its power state without such a request.
func (l leftover) mayHaveChangedUnseen() bool {
	for _, a := range l.actions {
		switch a.Name {
		case "stop", "start", "reboot", "unshelve":
			return false
		case "evacuate", resetState:
			if !l.outage.FirstPossiblyBefore(history.Stamp(a.Started)) {
				return true
			}
		}
	}
	return false
}

// mayStop reports whether the instance is to be stopped, whether or not its guest runs. A stop that no host has carried
// out does not count: its user asked for it because the instance did not respond.
func (l leftover) mayStop() bool {
	if !l.wasStoppedByUser() || l.stopped.IsZero() {
		return false
	}
	justArrived := l.now.Sub(history.Stamp(l.arrived)) < stopWindow
	return !l.stopped.Before(l.arrived) || justArrived && !l.usedSinceArrival && !l.mayHaveChangedUnseen()
}

// isQuiet reports whether nothing can be working on the instance's task any longer.
func (l leftover) isQuiet() bool { return !l.busy && !history.MayBeInTransit(l.Updated, l.now) }

// isReplayed reports whether a stale step explains the instance's state, and has harmed nothing else.
func (l leftover) isReplayed() bool {
	return l.replayed && l.staleGuestOn == "" && l.Host != "" && l.Evacuable() &&
		(l.VMState == "error" || l.TaskState == "" || l.isQuiet())
}

// isInUnexplainedError reports whether the instance is in error on a host, and no stale step has left a second guest.
func (l leftover) isInUnexplainedError() bool {
	return l.VMState == "error" && l.Host != "" && l.staleGuestOn == ""
}

// isCutOffResize reports whether the outage has ended a resize after the instance had its disks on the host.
func (l leftover) isCutOffResize() bool {
	return l.interrupted && l.VMState == "active" && l.TaskState == "resize_finish"
}

// needsHypervisor reports whether the remedy depends on whether the guest runs. The query is avoided otherwise, because
// it replaces the fault of an instance in error.
func (l leftover) needsHypervisor() bool {
	return l.delivery == delivered && (l.isReplayed() || l.isCutOffResize() || l.hasArrivedInError())
}

// decide returns the remedy for an instance that looks wrong, or 0 if the failure has no part in its state. The order of
// the cases is the rule: first what the evidence explains, then what may still end by itself.
func (l leftover) decide() (Remedy, record.Message) {
	switch {
	case l.Host == "" && l.replayed:
		return ByOperator, shelvedInError(l.Server, l.returned)
	case l.Host == "": // a build or an unshelve has failed
		return 0, record.Message{}
	case l.delivery == inTransit:
		return ByWaiting, requestInTransit(l.Server, requests[l.TaskState].action, l.Host)
	case l.delivery == lost:
		return l.decideLost()
	case l.TaskState == "" && l.VMState != "error":
		return l.decidePower()
	case l.isReplayed():
		return l.decideReplayed()
	case l.hasArrivedInError() && l.shouldArriveStopped():
		return ByStop, beingStopped(l.Server)
	case l.hasArrivedInError() && l.runs:
		return ByReset, arrivedInError(l.Server)
	case l.isCutOffResize() && l.runs:
		return ByReset, resizeCutOff(l.Server)
	case l.VMState != "error" && !l.Starting() && (l.ownTask || !l.Evacuable()):
		return 0, record.Message{}
	case l.TaskState != "" && !l.isQuiet(), l.busy:
		return ByWaiting, mayBeBusy(l.Server)
	case l.staleGuestOn != "":
		return ByOperator, staleGuest(l.Server, l.staleGuestOn, l.isMeantToBeOff())
	}
	return ByOperator, unexplained(l.Server, l.isMeantToBeOff())
}

func (l leftover) isMeantToBeOff() bool {
	stoppedBefore := l.VMState == "error" && !l.stopped.IsZero() && l.endsWithRebuild() &&
		l.beforeRebuild().wasStoppedByUser()
	return l.VMState == "stopped" || l.mayStop() || stoppedBefore
}

func (l leftover) endsWithRebuild() bool { return len(l.actions) > 0 && l.actions[0].Name == "rebuild" }

// beforeRebuild returns l without its newest action if that is a rebuild. A lost or failed one starts nothing.
func (l leftover) beforeRebuild() leftover {
	if l.endsWithRebuild() {
		l.actions = l.actions[1:]
	}
	return l
}

// decideLost cancels a rebuild that Nova has cast to the old host. No nova-compute has touched the instance's disks.
func (l leftover) decideLost() (Remedy, record.Message) {
	switch {
	case l.TaskState != "rebuilding" || !l.askedOnArrival:
	case l.VMState == "stopped", l.VMState == "active" && l.beforeRebuild().mayStop():
		return ByStop, rebuildLost(l.Server, serverCommand(l.Server, "stop"))
	case l.VMState == "active" && l.runs:
		return ByReset, rebuildLost(l.Server, resetCommand(l.Server))
	}
	return lostRemedy(l.Server, l.runs, false)
}

// decideReplayed restores the state from before a stale step, which has changed only Nova's database.
func (l leftover) decideReplayed() (Remedy, record.Message) {
	wasOff := !l.runs && (history.StoppedLast(l.actions) || l.stoppedByRule)
	stoppedWithTask := l.VMState == "stopped" && l.TaskState != ""
	switch {
	case l.mayStop(), wasOff, stoppedWithTask:
		return ByStop, replayed(l.Server, serverCommand(l.Server, "stop"))
	case l.runs:
		return ByReset, replayed(l.Server, resetCommand(l.Server))
	case l.VMState == "stopped":
		return ByReboot, replayed(l.Server, serverCommand(l.Server, hardReboot))
	}
	return ByOperator, unexplained(l.Server, false)
}

// decidePower decides about an instance that is active or stopped, while its actions want the opposite.
func (l leftover) decidePower() (Remedy, record.Message) {
	switch {
	case l.VMState == "active" && (l.stopped.IsZero() || !l.stopped.Before(l.arrived)):
		return 0, record.Message{}
	case l.VMState == "active" && l.mayStop():
		return ByStop, beingStopped(l.Server)
	case l.VMState == "active":
		return ByUser, runsThoughStopped(l.Server, l.returned)
	case l.arrivedStoppedByCrash() && !l.usedSinceArrival:
		return ByReboot, beingStartedElsewhere(l.Server)
	case l.arrivedStoppedByCrash():
	case l.isReplayed(): // a stale stop has undone a later start
		return l.decideReplayed()
	case l.left.IsZero(), l.usedSinceArrival, l.mayHaveChangedUnseen():
		return 0, record.Message{}
	}
	return ByOperator, offThoughItRan(l.Server)
}
