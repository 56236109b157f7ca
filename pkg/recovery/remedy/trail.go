package remedy

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// trail is what the events of an instance's operations show. Its arrival is the end of its last successful evacuation. A
// step is stale if its request predates that arrival, and a nova-compute has begun it afterwards, from an old queue.
type trail struct {
	// arrived is the time of the arrival, or zero if there was none.
	arrived time.Time
	// replayed is true if a stale step is the last thing that happened, and all requests since the arrival have succeeded.
	replayed bool
	// staleGuestOn is a host on which a stale step may have started a second guest, or empty.
	staleGuestOn string
	// busy is true if a step may still be running.
	busy bool
	// interrupted is true if the outage has cut off a step of the newest operation.
	interrupted bool
	// ownTask is true if a nova-compute is carrying out the newest request, which the failure has not affected.
	ownTask bool
	// askedOnArrival is true if the newest request was made before the arrival, so that Nova cast it to the old host.
	askedOnArrival bool
	// ownRebuild is the one step of the newest operation, if that is an evacuation to the instance's present host, and
	// no stale step is part of it or still runs. Otherwise it is nil.
	ownRebuild *nova.ActionEvent
	// stopped is when the newest stop began that has succeeded, or zero if the newest one has not.
	stopped time.Time
	// usedSinceArrival is true if somebody has reset the instance since, or a nova-compute has begun a newer request.
	usedSinceArrival bool
}

// moves are the actions that involve two hosts.
var moves = []string{"evacuate", "live-migration", "migrate", "resize", "revertResize", "confirmResize"}

// startsGuest are the actions whose stale step creates a guest if it succeeds.
var startsGuest = []string{"evacuate", "rebuild", "reboot", "resume", "rescue", "unrescue"}

const resetState = "resetState"

// readTrail reads the operations of instance i, newest first. returned is the host that has returned from outage.
func readTrail(operations []nova.Operation, i nova.Server, returned string, outage history.FencingTime) trail {
	operations = lists.Without(operations, nova.Operation.IsLock)
	r := trailReader{operations: operations, server: i, returned: returned, outage: outage}
	r.findArrival()
	r.readStaleSteps()
	r.findOwnRebuild()
	r.readNewest()
	if n := slices.IndexFunc(operations, func(o nova.Operation) bool { return o.Name == "stop" }); n >= 0 {
		if stop := operations[n]; stop.Succeeded() {
			r.stopped = stop.Steps[0].Started
		}
	}
	return r.trail
}

type trailReader struct {
	trail
	operations []nova.Operation
	server     nova.Server
	returned   string
	outage     history.FencingTime
	// arrival is the index of the evacuation that has ended at trail.arrived, or -1.
	arrival int
	// lastStale is when the last stale step began, or zero if none has.
	lastStale time.Time
}

func (r *trailReader) findArrival() {
	r.arrival = slices.IndexFunc(r.operations, func(o nova.Operation) bool { return o.Name == "evacuate" && o.Succeeded() })
	if r.arrival < 0 {
		return
	}
	for _, step := range r.operations[r.arrival].Steps {
		if step.Finished.After(r.arrived) {
			r.arrived = step.Finished
		}
	}
}

// precedesArrival reports whether an operation may have been requested before the instance had its new host.
func (r *trailReader) precedesArrival(o nova.Operation) bool {
	return r.arrival >= 0 && !o.Started.After(r.arrived.Add(timing.ClockMargin))
}

// isStale reports whether a step of the operation at index n is stale. Below microversion 2.62 a step names no host, and
// only those of evacuations and of older operations are recognized.
func (r *trailReader) isStale(n int, step nova.ActionEvent) bool {
	o := r.operations[n]
	if n == r.arrival || !r.precedesArrival(o) || step.Started.Before(r.arrived) {
		return false
	}
	onOldHost := step.Host == r.returned && r.server.Host != r.returned && !slices.Contains(moves, o.Name)
	return n > r.arrival || o.Name == "evacuate" || onOldHost
}

func (r *trailReader) hasStaleStep(n int) bool {
	return slices.ContainsFunc(r.operations[n].Steps, func(step nova.ActionEvent) bool { return r.isStale(n, step) })
}

func (r *trailReader) readStaleSteps() {
	for n, o := range r.operations {
		for _, step := range o.Steps {
			if !r.isStale(n, step) {
				continue
			}
			r.busy = r.busy || step.Finished.IsZero()
			if step.Started.After(r.lastStale) {
				r.lastStale = step.Started
			}
			host := cmp.Or(step.Host, r.returned)
			if host != r.server.Host && !step.Finished.IsZero() && r.mayHaveStartedGuest(o, step) {
				r.staleGuestOn = host
			}
		}
	}
	r.replayed = !r.lastStale.IsZero() && !r.busy
	for n, o := range r.operations[:max(r.arrival, 0)] {
		if r.hasStaleStep(n) {
			continue
		}
		r.usedSinceArrival = r.usedSinceArrival || len(o.Steps) > 0 || o.Name == resetState
		endedBefore := o.Succeeded() && !o.Steps[len(o.Steps)-1].Finished.After(r.lastStale)
		repairing := o.Name == resetState && !o.Started.Before(r.lastStale) // a stop or a start has yet to follow it
		r.replayed = r.replayed && (endedBefore || repairing)
	}
}

// mayHaveStartedGuest reports whether a stale step that has ended may have left a guest on its host. A start creates the
// guest before it compares the instance's task, and the other steps do so afterwards (nova/compute/manager.py).
func (r *trailReader) mayHaveStartedGuest(o nova.Operation, step nova.ActionEvent) bool {
	switch {
	case o.Name == "start":
		return true
	case !slices.Contains(startsGuest, o.Name):
		return false
	case o.IsDoubledEvacuation(): // the result may be another step's
		return true
	}
	return step.Result == "Success" || step.Exception.Guest == nova.MayHaveStartedGuest ||
		r.server.Exception.Guest == nova.MayHaveStartedGuest
}

// findOwnRebuild must precede readNewest, after which busy no longer refers to stale steps alone.
func (r *trailReader) findOwnRebuild() {
	if len(r.operations) == 0 || r.busy || r.hasStaleStep(0) {
		return
	}
	newest := r.operations[0]
	if newest.Name == "evacuate" && len(newest.Steps) == 1 && newest.Steps[0].Host == r.server.Host {
		r.ownRebuild = &newest.Steps[0]
	}
}

func (r *trailReader) readNewest() {
	n := slices.IndexFunc(r.operations, func(o nova.Operation) bool { return o.Name != resetState })
	if n < 0 {
		return
	}
	newest, unfinished, mayBeCutOff := r.operations[n], false, false
	for _, step := range newest.Steps {
		switch {
		case !step.Finished.IsZero():
		case r.beganBeforeOutage(step):
			r.interrupted = true
		default:
			unfinished, mayBeCutOff = true, mayBeCutOff || r.mayPrecedeOutage(step)
		}
	}
	r.busy = r.busy || unfinished
	r.askedOnArrival = n < r.arrival && r.precedesArrival(newest)
	// Between its steps a move waits for a message, which may be lost.
	progresses := unfinished || len(newest.Steps) > 0 && !slices.Contains(moves, newest.Name)
	affected := newest.Name == "evacuate" || r.interrupted || mayBeCutOff || r.hasStaleStep(n) ||
		r.lastStale.After(newest.Started)
	r.ownTask = progresses && !affected
}

// beganBeforeOutage reports whether the returned host has certainly begun a step before its outage.
func (r *trailReader) beganBeforeOutage(step nova.ActionEvent) bool {
	return step.Host == r.returned && r.outage.Proven() && !r.outage.PossiblyBefore(history.Stamp(step.Started))
}

// mayPrecedeOutage reports whether the returned host may have begun a step before its outage.
func (r *trailReader) mayPrecedeOutage(step nova.ActionEvent) bool {
	return cmp.Or(step.Host, r.server.Host) == r.returned && !r.outage.PrecedesByAnyClock(history.Stamp(step.Started))
}
