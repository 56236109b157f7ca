// Package drain empties compute hosts by live migration, for 'nova-evac maintenance --migrate'.
//
// The decision is pure: it gives each instance a State, and selects the migrations to request, to abort and to force,
// and the instances to reset after an abort. A Drain polls Nova and the instance monitors, sends those requests, and
// watches the guests that have moved. It stores only when it began, so another run continues where one has ended.
// The way back, in back.go, is a Drain too. cold.go moves the stopped instances.
package drain

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// State is how far the drain of an instance has come.
type State string

// The states. Their values are stable.
const (
	Waiting   State = "waiting"   // its migration is yet to be requested
	Migrating State = "migrating" // Nova is at work on its migration
	Busy      State = "busy"      // Nova is at work on something else
	Moved     State = "moved"     // it has left the host
	Deleted   State = "deleted"   // its user has deleted it
	Stays     State = "stays"     // it has no guest
	GoesDown  State = "goes_down" // its guest does not move, and may go down with the host
	Blocks    State = "blocks"    // it keeps the drain from succeeding
)

func (s State) isFinal() bool { return s != Waiting && s != Migrating && s != Busy }

// Cause is why an instance does not move.
type Cause string

// The causes. Their values are stable. A waiting instance has the ID of a forecast.Obstacle instead, if any.
const (
	SecondGuest    Cause = "second_guest"     // another host has a guest of it, or may have one
	UnknownToNova  Cause = "unknown_to_nova"  // only libvirt knows its guest
	Unreadable     Cause = "unreadable"       // Nova does not show it
	Paused         Cause = "paused"           // QEMU 7.2 kills such a guest at its second migration
	WrongState     Cause = "state"            // it has a guest, and is not active
	Refused        Cause = "refused"          // Nova has not accepted the request
	Failed         Cause = "failed"           // the migration has failed
	Aborted        Cause = "aborted"          // Nova has aborted the migration
	StuckMigration Cause = "stuck_migration"  // the migration does not end
	StuckTask      Cause = "stuck_task"       // another task does not end
	NotTried       Cause = "not_tried"        // other migrations are stuck, or have done harm
	ArrivedInError Cause = "arrived_in_error" // the migration has left it in error on its destination
	GuestDown      Cause = "guest_down"       // its guest is off or paused after the migration
	NoSharedHost   Cause = "no_shared_host"   // no usable host shares its disk
	LocalDisk      Cause = "local_disk"       // its disk would have to be copied, which the operator has not allowed
	VolumeOnHost   Cause = "volume_on_host"   // a source stores one of its volumes
	MovedSince     Cause = "moved_since"      // it has moved since the drain that is being undone
	HostDown       Cause = "host_down"        // the nova-compute that would send it back is down
	Reverted       Cause = "reverted"         // its cold migration was reverted
	Unconfirmed    Cause = "unconfirmed"      // its cold migration can be neither confirmed nor reverted
	ColdError      Cause = "cold_error"       // its cold migration has left it in error
)

const (
	// maxRequests is how often a request is sent that has no effect. A conflict with a user's request passes.
	maxRequests = 3
	// maxStuck is after how many stuck migrations a host gets no more requests. They would only join its queue, and keep
	// their users from working.
	maxStuck = 2
	// abortTime is how long the rollback of a migration may take. It calls the destination, which may be dead.
	abortTime = 2 * timing.RPCResponseTimeout
	// defaultPatience is how long a task or a migration may show no change, unless the operator has set a timeout.
	defaultPatience = 30 * time.Minute
	// leftoverAge is after how long without a change of its instance a task is not worth waiting for.
	leftoverAge = 6 * time.Hour
)

// Limits are the operator's limits of a drain.
type Limits struct {
	// Parallel is the number of migrations at a time from each host, or back to each host.
	Parallel int
	// Timeout is how long a migration may run. Its time in Nova's queue does not count. Zero leaves the limit to Nova,
	// whose own grows with the guest.
	Timeout time.Duration
	// ForcesCompletion has Nova force a migration whose memory does not converge, instead of aborting it. See
	// ForceHazard.
	ForcesCompletion bool
}

// patience is how long a task or a migration may show no change.
func (l Limits) patience() time.Duration { return cmp.Or(l.Timeout, defaultPatience) }

// instance is all that is known of an instance that is or was on a source, or is arriving there.
type instance struct {
	nova.Server
	source    string
	home      string // its only destination on the way back, and otherwise empty
	mayGoDown bool
	group     string             // its server group
	obstacle  *forecast.Obstacle // from the forecast
	size      float64            // from the forecast
	// hasLocalDisk is true if it has a disk on its host that is not known to be shared.
	hasLocalDisk bool
	choice       choice
	watch
	cold coldMove

	// wasOnSource is true once Nova has had it on the source. isGone is true if Nova has no such instance.
	wasOnSource, isGone bool
	// migration is the one that this run has requested or found in progress. It is zero until it has a record.
	migration nova.Migration
	// newestRecord is the ID of its newest migration record.
	newestRecord int
	// doubt is a migration that may have left its guest on another host.
	doubt nova.Migration
	// domain is nil unless the source's monitor lists one. activeOn are the other hosts with a guest of it.
	domain   *instancemonitor.Domain
	activeOn []string
	// isOnOtherSource is true if one of those is being drained too.
	isOnOtherSource bool
	// isWitnessed is true if the source's monitor lists its domain, and the monitor of its latest destination has
	// listed all domains there.
	isWitnessed bool

	// changedAt is when its task or its migration was last seen to advance, and unchanged the time since then.
	changedAt time.Time
	unchanged time.Duration
	// statusAt is when its migration was first seen in its status.
	statusAt time.Time
	// untouched is the time since Nova has last modified it.
	untouched time.Duration
	limits    Limits

	// requests counts the requests for its current migration. named is the host in the last one, if any.
	requests   int
	requestErr error
	named      string
	// hasForbiddenCopy is true if Nova has accepted the last request, and that was for a nova.Route with KeepsDisks.
	hasForbiddenCopy bool
	// setbacks are this run's requests that have failed, oldest first.
	setbacks []setback
	// mayBeOff is true if the source has not confirmed that its guest has survived a failed copy.
	mayBeOff bool
	transfer
	firstTry firstTry
	aftermath
	// wasReset is true once this run has reset its state.
	wasReset bool
	// holdsUpOthers is true if another instance waits for the end of its migration: for its turn or, after harm, for
	// the operator who waits for the drain's result. Only decide sets it.
	holdsUpOthers bool
	// novaMayErr is as in Drain.
	novaMayErr bool
}

// row gives the instances that satisfy all its conditions a state.
type row struct {
	state State
	cause Cause
	when  []func(instance) bool
}

func when(conditions ...func(instance) bool) []func(instance) bool { return conditions }

// table decides the state of an instance. The first match wins.
var table = []row{
	{Blocks, Unreadable, when(instance.isUnreadable)},
	{Blocks, UnknownToNova, when(instance.isUnknown, instance.hasGuest)},
	{Deleted, "", when(instance.isUnknown)},
	{Blocks, ColdError, when(instance.hasErredCold)},
	{Blocks, Unconfirmed, when(instance.staysResized)},
	{Blocks, StuckMigration, when(instance.isMovingCold, instance.isStuck)},
	{Migrating, "", when(instance.isMovingCold)},
	{Blocks, SecondGuest, when(instance.wasLostInMigration)},
	{Blocks, StuckMigration, when(instance.isMigrating, instance.isStuck)},
	{Migrating, "", when(instance.isMigrating)},
	{Blocks, SecondGuest, when(instance.hasGuestOnAnySource, instance.mayHaveSecondGuest)},
	{Blocks, SecondGuest, when(instance.hasGoneDown, instance.mayRunElsewhere)},
	{Blocks, ArrivedInError, when(instance.isElsewhere, instance.isInErrorByMigration)},
	{Blocks, GuestDown, when(instance.hasGoneDown)},
	{Blocks, StuckTask, when(instance.isBusy, instance.isStuck)},
	{Busy, "", when(instance.isBusy)},
	{Moved, "", when(instance.isElsewhere)},
	{Blocks, Failed, when(instance.isInErrorByMigration)},
	{Busy, "", when(instance.needsReset)},
	{Blocks, Aborted, when(instance.isInErrorByAbort)},
	{Blocks, SecondGuest, when(instance.needsColdMove, instance.mayRunElsewhere)},
	{Blocks, Reverted, when(instance.needsColdMove, instance.wasReverted)},
	{Blocks, Failed, when(instance.needsColdMove, instance.hasFailedCold)},
	{Blocks, LocalDisk, when(instance.needsColdMove, instance.hasNoChoice, instance.needsCopy)},
	{Blocks, NoSharedHost, when(instance.needsColdMove, instance.hasNoChoice)},
	{Blocks, Refused, when(instance.needsColdMove, instance.wasRefusedCold)},
	{Waiting, "", when(instance.needsColdMove)},
	{Stays, "", when(instance.isOff)},
	{Blocks, Paused, when(instance.isPaused)},
	{Blocks, WrongState, when(instance.isNotActive)},
	{Blocks, Aborted, when(instance.wasAborted)},
	{Blocks, LocalDisk, when(instance.hasNoChoice, instance.needsCopy)},
	{Blocks, Failed, when(instance.hasFailedForGood)},
	{Blocks, NoSharedHost, when(instance.hasNoChoice)},
	{Blocks, Refused, when(instance.wasRefused)},
	{Waiting, "", when()},
}

func (i instance) isUnreadable() bool { return i.Partial }
func (i instance) isUnknown() bool    { return i.isGone }
func (i instance) isElsewhere() bool  { return i.Host != i.source }
func (i instance) isInError() bool    { return i.VMState == "error" }
func (i instance) isNotActive() bool  { return i.VMState != "active" }
func (i instance) isOff() bool        { return !i.hasGuest() }
func (i instance) hasMigration() bool { return i.migration.ID != 0 }
func (i instance) wasRefused() bool   { return i.requests >= maxRequests }

// wasAborted allows for a job that has vanished before nova-compute sees how it ended, and then counts as failed
// (nova/virt/libvirt/migration.py, find_job_type).
func (i instance) wasAborted() bool {
	wasAsked := i.isOwnAbort || i.lastSetback().WasCancelled
	hasEndedOnRequest, hasEndedInError := wasAsked && i.isRolledBack(), i.hasErred && i.hasMigration()
	return i.migration.Status == nova.StatusCancelled || hasEndedOnRequest || hasEndedInError
}

// isRolledBack reports whether Nova has given the instance back to its source. The status error allows that if it
// leaves no doubt, which takes the allocation that only a rollback returns: see nova.Client.LiveMigrations.
func (i instance) isRolledBack() bool {
	if i.migration.Status == nova.StatusError {
		return i.migration.Dest != "" && i.doubt.ID == 0 && !i.isElsewhere()
	}
	return i.migration.Status == nova.StatusCancelled || i.migration.Status == nova.StatusFailed
}

// hasGuest reports whether the source has a guest of it. Nova's power state may be ten minutes old, so a domain's state
// comes first. The lack of a domain proves nothing: the monitor may be asking the wrong libvirt.
func (i instance) hasGuest() bool {
	if i.domain != nil {
		return i.domain.IsActive()
	}
	return !i.isGone && !i.isElsewhere() && i.HasGuest()
}

func (i instance) hasGuestOnAnySource() bool { return i.hasGuest() || i.isOnOtherSource }

func (i instance) isPaused() bool {
	isPausedInLibvirt := i.domain != nil && i.domain.State == instancemonitor.Paused
	return i.VMState == "paused" || i.PowerState == nova.PowerPaused || isPausedInLibvirt
}

// isMigrating holds from the request until both the task and the record have ended. The task ends first, while the
// source still cleans up or rolls back.
func (i instance) isMigrating() bool {
	return i.Migrating() && !i.isElsewhere() || i.migration.UnderWay()
}

// isBusy reports whether the source may be about to gain or lose a guest of it.
func (i instance) isBusy() bool {
	if i.isElsewhere() {
		return i.Busy() && (!i.wasOnSource || i.hasGuest())
	}
	return i.Busy() || i.hasJustEnded()
}

// hasJustEnded reports whether the guest of an active instance is off. Nova will stop it, or a supervisor restart it.
func (i instance) hasJustEnded() bool { return i.VMState == "active" && i.isOff() }

// wasLostInMigration reports whether a migration has left no guest on the source, and Nova still has the instance there.
func (i instance) wasLostInMigration() bool {
	isCompleted := i.doubt.Status == nova.StatusCompleted
	return i.HasGuest() && (isCompleted || i.doubt.ID != 0 && !i.isMigrating() && i.isOff())
}

// mayHaveSecondGuest assumes a guest on a source. A move has a domain on both hosts for a while.
func (i instance) mayHaveSecondGuest() bool {
	mayBeMoving := i.Busy() && !i.isStuck()
	return !mayBeMoving && (i.doubt.ID != 0 || len(i.activeOn) > 0 || i.isElsewhere())
}

func (i instance) isStuck() bool {
	if i.migration.Copying() {
		return i.unchanged > i.limits.patience()+abortTime
	}
	isLeftover := i.Busy() && !i.Migrating() && i.untouched > leftoverAge
	return isLeftover || i.unchanged > max(i.limits.patience(), timing.VIFPluggingTimeout)
}

// dest returns the host that has accepted its migration, or "" if none has.
func (i instance) dest() string {
	if i.isMovingCold() {
		return i.cold.record.Dest
	}
	return i.migration.Dest
}

// lane returns the host whose migrations Limits.Parallel counts. A home gets instances from many sources, and a fault
// of it must not harm them all at once.
func (i instance) lane() string { return cmp.Or(i.home, i.source) }

// takesSlot is false for a task that an earlier failure has left behind.
func (i instance) takesSlot() bool {
	return i.isMovingCold() || !i.isElsewhere() && (i.requests > 0 || i.hasMigration())
}

// goesLast reports whether it leaves the room to the guests that must not go down.
func (i instance) goesLast() bool { return i.mayGoDown || i.needsColdMove() }

// verdict is an instance with its state.
type verdict struct {
	instance
	state State
	cause Cause
}

func (i instance) matches(r row) bool {
	return !slices.ContainsFunc(r.when, func(holds func(instance) bool) bool { return !holds(i) })
}

func (i instance) judge() verdict {
	r := table[slices.IndexFunc(table, i.matches)]
	return i.with(r.state, r.cause)
}

func (i instance) with(state State, cause Cause) verdict {
	if state == Blocks && i.mayGoDown && i.mayBeAccepted(cause) {
		state = GoesDown
	}
	return verdict{i, state, cause}
}

// mayBeAccepted reports whether an operator's permission to go down covers a cause. It covers no harm that the drain has
// done. In the other exceptions it is unknown where the guest runs, so its start after the boot could be the second one.
func (i instance) mayBeAccepted(c Cause) bool {
	isInErrorByDrain := i.isInErrorByMigration() || i.isInErrorByAbort() || i.hasErredCold()
	exceptions := []Cause{SecondGuest, Unreadable, StuckMigration, GuestDown, Unconfirmed}
	return !isInErrorByDrain && !slices.Contains(exceptions, c)
}

// decision has the state of each instance, those to migrate or reset now, and those whose migration to abort, to
// force, to confirm or to revert.
type decision struct {
	verdicts                     []verdict
	migrate, reset, abort, force []instance
	confirm, revert              []instance
	// hasDoneHarm is true if no further migration may begin.
	hasDoneHarm bool
}

// decide returns the next step. The largest instances migrate first, and the earlier ones among equals.
func decide(instances []instance, parallel int) (d decision) {
	slots, stuck, movingGroups := map[string]int{}, map[string]int{}, map[string]bool{}
	d.hasDoneHarm = hasDoneHarm(instances)
	for _, i := range instances {
		i.limits.ForcesCompletion = i.limits.ForcesCompletion && !d.hasDoneHarm // the next guest could be lost too
		v := i.judge()
		d.verdicts = append(d.verdicts, v)
		if i.needsReset() {
			d.reset = append(d.reset, i)
		}
		if i.needsForce() {
			d.force = append(d.force, i)
		}
		if i.needsConfirmation() {
			d.confirm = append(d.confirm, i)
		}
		if i.needsRevert() {
			d.revert = append(d.revert, i)
		}
		switch {
		case !i.takesSlot():
		case v.state == Migrating:
			slots[i.lane()]++
			movingGroups[i.group] = true
		case v.cause == StuckMigration:
			stuck[i.lane()]++
		}
	}
	needsRoom := false // an instance that must not go down has yet to get its destination
	for n, v := range d.verdicts {
		switch {
		case v.state != Waiting:
		case d.hasDoneHarm:
			d.verdicts[n] = verdict{v.instance, Blocks, NotTried}
		case stuck[v.lane()] >= maxStuck:
			d.verdicts[n] = v.with(Blocks, NotTried)
		}
		needsRoom = needsRoom || !v.goesLast() && d.verdicts[n].awaitsScheduler()
	}
	largestFirst := func(a, b verdict) int { return cmp.Compare(b.size, a.size) }
	for _, v := range slices.SortedStableFunc(slices.Values(d.verdicts), largestFirst) {
		// The scheduler's filters do not see a member of the group that is on its way.
		awaitsGroup := v.group != "" && movingGroups[v.group]
		yieldsRoom := v.goesLast() && needsRoom
		awaitsOthers := v.isPostponed() && slices.ContainsFunc(d.verdicts, v.comesAfter)
		if v.state == Waiting && slots[v.lane()] < parallel && !awaitsGroup && !yieldsRoom && !awaitsOthers {
			d.migrate = append(d.migrate, v.instance)
			slots[v.lane()]++
			movingGroups[v.group] = true
		}
	}
	for n := range d.verdicts {
		v := &d.verdicts[n]
		if v.stall() != "" {
			isHeldUp := func(other verdict) bool { return v.holdsUp(other, d.migrate) }
			v.holdsUpOthers = d.hasDoneHarm || slices.ContainsFunc(d.verdicts, isHeldUp)
		}
		if v.needsAbort() {
			d.abort = append(d.abort, v.instance)
		}
	}
	return d
}

func (v verdict) awaitsScheduler() bool {
	return v.state == Waiting || v.state == Migrating && v.takesSlot() && v.dest() == ""
}

func (d decision) isFinal() bool {
	return !slices.ContainsFunc(d.verdicts, func(v verdict) bool { return !v.state.isFinal() })
}

// failedHost returns the service of a host whose failure ends the drain. before and now are Nova's services. Any
// fencing counts, because its evacuation needs the room.
func failedHost(
	before map[string]nova.Service, now []nova.Service, sources []string, instances []instance,
) (failed nova.Service, found bool) {
	for _, s := range now {
		isDestination := slices.ContainsFunc(instances, func(i instance) bool { return i.dest() == s.Host })
		isInvolved := isDestination || slices.Contains(sources, s.Host)
		wentDown := before[s.Host].Up && !s.Up && !s.Partial
		if isInvolved && wentDown || s.ForcedDown && !before[s.Host].ForcedDown {
			return s, true
		}
	}
	return failed, false
}
