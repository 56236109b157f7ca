package report

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file determines the state of the instances that were not evacuated, and waited for their host.

// restartWindow is how long after the start of the host's nova-compute a start or a stop of an instance is attributed
// to the outage. Supervisors restart guests, and Nova's power sync stops them, within minutes.
const restartWindow = 15 * time.Minute

// evacuationEnded reports whether no further instance will be evacuated for this fencing.
func (f Facts) evacuationEnded() bool {
	if r := f.Fencing.Record; r != nil {
		return !r.Unfinished()
	}
	// If Nova still has the marker, the record is only lost or malformed.
	marker, _ := record.ParseMarker(f.Service.DisabledReason)
	return f.Fencing.Superseded || !f.Service.ForcedDown || marker.Gen == 0
}

// hostReturned reports whether the host has returned to service since the fencing.
func (f Facts) hostReturned() bool {
	switch r := f.Fencing.Record; {
	case r != nil:
		return r.Phase == record.Returning && f.Service.Up && !f.Service.ForcedDown
	case f.Fencing.Superseded: // the service's present state belongs to a later fencing
		started := f.computeStarted()
		hasStarted := !started.IsZero() && started.Before(f.toNovaClock(f.Fencing.Until))
		return f.Fencing.wasDeleted() || hasStarted || !f.Fencing.Reboot.IsZero()
	}
	return !f.Service.ForcedDown && (f.Service.Up || !f.computeStarted().IsZero())
}

// mayHaveNewInstances reports whether instances may have come to the host since the outage.
func (f Facts) mayHaveNewInstances() bool { return f.Fencing.Record == nil || f.hostReturned() }

// computeStarted returns when the host's nova-compute first started after the fencing. It is zero if no evacuation record
// shows that.
func (f Facts) computeStarted() (at time.Time) {
	for _, m := range f.Migrations {
		if m.Status == nova.StatusCompleted && (at.IsZero() || m.Updated.Before(at)) {
			at = m.Updated
		}
	}
	return at
}

// recovery is the state of an instance that remained on a host which has returned to service.
type recovery struct {
	// down is true if the outage still keeps it from running.
	down bool
	// wasStopped is true if it did not run before the fencing either.
	wasStopped bool
	// restarted is when its restart was requested, or zero if that is unknown.
	restarted time.Time
}

// isStart reports whether an action starts a guest that is off.
func isStart(a nova.Action) bool { return a.Name == "reboot" || a.Name == "start" }

// hostCameBack returns when the host's nova-compute started after the fencing, or else when the host was powered on.
// It is zero if neither is known.
func (b *builder) hostCameBack() time.Time {
	if started := b.computeStarted(); !started.IsZero() {
		return started
	}
	for _, e := range b.Fencing.Events {
		if e.Name == event.Returning && !e.Preexisting {
			return b.toNovaClock(e.Time)
		}
	}
	return time.Time{}
}

// restartTime returns when the start was requested that has ended an instance's outage, or zero if that is unknown.
// actions are those since the host could have taken one, newest first. A start that has nothing to do with the outage
// must not count: the host may have resumed the guest by itself, which leaves no action.
func (b *builder) restartTime(actions []nova.Action) time.Time {
	recordEnded, cameBack := b.end, b.hostCameBack()
	if b.Fencing.Record == nil {
		recordEnded = b.fenced.Add(maxEvacuationGap)
	}
	if !b.Fencing.Until.IsZero() {
		recordEnded = b.toNovaClock(b.Fencing.Until).Add(timing.ClockMargin)
	}
	hasFailed := false
	for _, a := range slices.Backward(actions) {
		isSoon := a.Started.After(cameBack.Add(-timing.ClockMargin)) && a.Started.Sub(cameBack) < restartWindow
		isOurs := a.ByUs && a.Started.Before(recordEnded)
		switch {
		case !isStart(a), a.Started.After(b.end):
		case a.Failed:
			hasFailed = hasFailed || isOurs || isSoon
		case isOurs, isSoon, hasFailed:
			return a.Started.Add(halfSecond)
		}
	}
	return time.Time{}
}

// recoveryOf derives an instance's recovery from its state and its actions.
func (b *builder) recoveryOf(server nova.Server) recovery {
	started := b.computeStarted()
	sinceFencing, beforeFencing := splitAt(b.ActionLogs[server.ID], b.fenced)
	sinceFencing = lists.Without(sinceFencing, func(a nova.Action) bool {
		return a.Started.Before(started.Add(-timing.ClockMargin)) // a request to a dead host has no effect
	})
	r := recovery{restarted: b.restartTime(sinceFencing)}
	restarted, stoppedByCrash := false, false
	for _, a := range slices.Backward(sinceFencing) { // oldest first
		switch {
		case restarted:
		case isStart(a):
			restarted = !a.Failed
		case a.Name == "stop":
			stoppedByCrash = a.ByNova && (started.IsZero() || a.Started.Sub(started) < restartWindow)
		}
	}
	// Only a restart shows that a stop just before the fencing was attributed to the outage.
	power := history.ReadPower(beforeFencing, history.FencedAt(history.Stamp(b.fenced)))
	r.wasStopped = power.StaysStopped() || power.StoppedByCrash && r.restarted.IsZero() ||
		server.VMState == "suspended" && !restarted
	r.down = server.Partial || server.VMState == "error" || b.GuestOff[server.ID] ||
		server.VMState == "stopped" && stoppedByCrash && !restarted
	if b.Fencing.Superseded { // the present state belongs to a later time
		hasFailedStart := slices.ContainsFunc(sinceFencing, func(a nova.Action) bool {
			return isStart(a) && a.Failed && a.Started.Before(b.end)
		})
		r.down = r.restarted.IsZero() && !r.wasStopped && (hasFailedStart || stoppedByCrash || b.Fencing.isContinued)
	}
	return r
}
