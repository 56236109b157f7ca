package supervisor

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file determines which instances that remain on a returned host do not run, and the remedy for each. It changes
// nothing; restart.go does. Nova starts their guests only with resume_guests_state_on_host_boot, which is off by
// default. Otherwise its first power sync stops them (see history.Power).

// downInstance is an instance on a returned host that does not run, and whose user has not stopped it. It may also be
// one that is stuck because the host lost a request (see lost_requests.go), or that may have two guests.
type downInstance struct {
	nova.Server
	remedy remedy
	// why gives an operator the cause and the command to run.
	why blocker
}

// remedy is what must be done about a downInstance. The values are ordered by urgency for an operator; 0 means none.
type remedy int

const (
	byDismissal remedy = iota + 1 // it may have a guest elsewhere, and only an operator can tell when that has ended
	byOperator
	byReboot  // a supervisor reboots it hard
	byStop    // it is to be stopped, but is in error or has a lost request: a supervisor stops it
	byReset   // its guest runs: a supervisor resets the task of a lost request
	byWaiting // a task of Nova's is in progress
	byUser    // it is suspended as it was before, or runs with an unconfirmed resize
)

// automatic reports whether a supervisor carries the remedy out.
func (r remedy) automatic() bool { return r == byReboot || r == byStop || r == byReset }

// manual reports whether an operator has to carry the remedy out.
func (r remedy) manual() bool { return r == byDismissal || r == byOperator }

// inspection examines the instances of a returned host.
type inspection struct {
	nova    Nova
	host    string
	fencing history.FencingTime
	// first is true if no down instances have been reported to an operator yet.
	first bool
	// queueDropped is true if the host's RPC queue was deleted or purged. Only then are the evacuated instances
	// inspected, at one request each.
	queueDropped bool
	now          func() history.Time

	evacuations map[string][]nova.Migration // from the host, by instance
	moving      map[string]string           // the destinations of live migrations that the host's death interrupted
}

// inspect returns an inspection of r's host, whose nova-compute runs. host is its name in Nova.
func (s *Supervisor) inspect(r record.Record, host string, fencing history.FencingTime, first bool) inspection {
	now := func() history.Time { return history.ClockOf(s.Nova.Skew()).Time(s.Now()) }
	return inspection{nova: s.Nova, host: host, fencing: fencing, first: first, now: now,
		queueDropped: r.Broker != "" || r.PurgedUnder != ""}
}

// down returns the instances that do not run, the most urgent first. It skips those in healthy, and adds to healthy
// each that needs no remedy. An error about one instance makes that a downInstance; down fails only if Nova is
// unreachable or a query about the host fails.
func (in inspection) down(ctx context.Context, healthy map[string]bool) ([]downInstance, error) {
	down, err := in.lostDecisions(ctx)
	if err != nil {
		return nil, err
	}
	servers, err := in.nova.Servers(ctx, in.host)
	if err != nil {
		return nil, err
	}
	evacuations, err := in.nova.Evacuations(ctx, in.host, time.Time{})
	if err != nil {
		return nil, err
	}
	if in.queueDropped {
		moved, err := in.lostOnArrival(ctx, evacuations, healthy)
		if err != nil {
			return nil, err
		}
		down = append(down, moved...)
	}
	if len(servers) == 0 {
		return byUrgency(down), nil
	}
	in.evacuations = map[string][]nova.Migration{}
	for _, m := range evacuations {
		if m.Source == in.host {
			in.evacuations[m.Instance] = append(in.evacuations[m.Instance], m)
		}
	}
	if in.moving, err = in.nova.LiveMigrations(ctx, in.host, in.fencing.LiveMigrationsSince()); err != nil {
		return nil, err
	}
	if !in.first {
		// Nova no longer has the fencing time, so it may be unproven. Without assuming it, every guest that shuts
		// itself down while the record exists would be restarted.
		in.fencing = in.fencing.Assumed()
	}
	for _, i := range servers {
		if healthy[i.ID] || has(down, i.ID) {
			continue
		}
		remedy, why, err := in.instance(ctx, i)
		switch {
		case nova.IsUnreachable(err):
			return nil, err
		case nova.IsRefusal(err):
			remedy, why = byOperator, notInspected(i, err)
		case err != nil: // a 404, too: if the instance was deleted, the next poll does not list it
			remedy, why = byWaiting, notInspected(i, err)
		}
		if healthy[i.ID] = remedy == 0; remedy != 0 {
			down = append(down, downInstance{i, remedy, why})
		}
	}
	return byUrgency(down), nil
}

// byUrgency sorts instances by their remedies.
func byUrgency(down []downInstance) []downInstance {
	slices.SortStableFunc(down, func(a, b downInstance) int { return cmp.Compare(a.remedy, b.remedy) })
	return down
}

// instance returns the remedy for one instance, or 0 if it needs none.
func (in inspection) instance(ctx context.Context, i nova.Server) (remedy, blocker, error) {
	movedTo := in.moving[i.ID]
	switch {
	case i.Partial:
		return 0, blocker{}, errors.New(cmp.Or(i.Fault, "its cell is unreachable"))
	case i.TaskState == "deleting", i.TaskState == "soft-deleting", strings.HasPrefix(i.VMState, "shelved"):
		return 0, blocker{}, nil
	case movedTo != "": // whatever its state here: a guest that runs here may be the second one
		return byDismissal, mayHaveMigrated(i, movedTo, in.host), nil
	}
	delivery, runs, err := in.delivery(ctx, i)
	switch {
	case err != nil:
		return 0, blocker{}, err
	case delivery == inTransit:
		return byWaiting, requestInTransit(i, requests[i.TaskState].action, in.host), nil
	case delivery == lost && runs:
		remedy, why := lostRemedy(i, true, false)
		return remedy, why, nil
	case delivery == lost:
	case i.VMState == "stopped" && !in.fencing.FirstPossiblyBefore(history.Stamp(i.Updated)):
		return 0, blocker{}, nil
	case i.VMState != "stopped" && i.VMState != "suspended" && i.VMState != "error":
		// Query the hypervisor first, because a reboot harms a running guest.
		if runs, err := in.nova.IsGuestRunning(ctx, i.ID); runs || err != nil {
			return 0, blocker{}, err
		}
	}
	actions, err := in.nova.Actions(ctx, i.ID)
	if err != nil {
		return 0, blocker{}, err
	}
	off := offInstance{Server: i, power: history.ReadPower(actions, in.fencing), retried: startedSinceEvacuation(actions)}
	off.requested, off.open, off.started = in.evacuationsOf(i)
	off.requestLost = delivery == lost
	if remedy, _ := off.remedy(); remedy == 0 && !off.started {
		return 0, blocker{}, nil
	}
	evacuateActions, err := in.nova.EvacuateActions(ctx, i.ID, time.Time{})
	if err != nil {
		return 0, blocker{}, err
	}
	if off.guestOn = history.GuestElsewhere(in.host, evacuateActions); off.requested {
		off.guestOn = history.GuestAfterFailure(i, evacuateActions)
	}
	if off.started {
		off.misplaced, off.misplacedErr = in.nova.StaleBindings(ctx, i)
	}
	remedy, why := off.remedy()
	if i.VMState == "error" && remedy.automatic() {
		// Query only now: if the guest is off, Nova overwrites the instance's fault with its refusal (seen on Nova
		// 26.2).
		if runs, err := in.nova.IsGuestRunning(ctx, i.ID); runs || err != nil {
			return 0, blocker{}, err
		}
	}
	return remedy, why, nil
}

// evacuationsOf derives the offInstance fields of the same names from the instance's evacuation records.
func (in inspection) evacuationsOf(i nova.Server) (requested, open, started bool) {
	for _, m := range in.evacuations[i.ID] {
		// If the starting nova-compute destroyed the guest because of an older record, it also updated that record.
		changed := i.VMState == "error" && in.fencing.FirstPossiblyBefore(history.Stamp(m.Updated))
		if !in.fencing.FirstPossiblyBefore(history.Stamp(m.Created)) && !changed {
			continue
		}
		failed := m.Status == nova.StatusError || m.Status == nova.StatusFailed
		requested = true
		open = open || !failed && (changed || !history.Stamp(m.Created).Before(in.fencing.Earliest()))
		started = started || m.Status != nova.StatusError || m.Dest != "" // an audit may have marked the record 'error'
	}
	return requested, open, started
}

// startedSinceEvacuation reports whether anybody has tried to start an instance since its last evacuation.
func startedSinceEvacuation(actions []nova.Action) bool {
	at := slices.IndexFunc(actions, func(a nova.Action) bool {
		return a.Name == "evacuate" || a.Name == "reboot" || a.Name == "start"
	})
	return at >= 0 && actions[at].Name != "evacuate"
}

// offInstance is what is known about an instance whose guest does not run on its host.
type offInstance struct {
	nova.Server
	power history.Power
	// requested is true if an evacuation was requested since the fencing. open is true if one of those has not failed,
	// and started if a destination may have started one. retried is true if a start was attempted after the last one.
	requested, open, started, retried bool
	// requestLost is true if its task belongs to a request that the host never received.
	requestLost bool
	// guestOn is another host on which a guest of the instance may run, or empty.
	guestOn string
	// misplaced are its ports and volumes that point to another host. They are unknown if misplacedErr is set.
	misplaced    nova.StaleBindings
	misplacedErr error
}

// remedy returns the remedy for the instance and its explanation, or 0 if the instance is in the state its user wants.
func (i offInstance) remedy() (remedy, blocker) {
	// These tasks never finish: the message was dropped, or nova-compute ignores it.
	rebuilding := i.Rebuilding()
	idle := i.TaskState == "" || i.requestLost || rebuilding && i.requested || !rebuilding && i.VMState == "error"
	asWanted := i.VMState == "stopped" && !i.power.StoppedByCrash ||
		i.VMState != "error" && i.power.SinceFencing && i.power.Wanted != history.Running
	switch {
	case asWanted && !i.Starting() && !i.requestLost && i.misplaced.IsZero():
		return 0, blocker{}
	case !idle:
		return byWaiting, inTask(i.Server, i.power.StaysStopped() && !i.Starting())
	case i.guestOn != "":
		return byOperator, mayRunOn(i.Server, i.guestOn, i.VMState == "error" && i.power.StaysStopped())
	case i.misplacedErr != nil:
		return byOperator, bindingsUnknown(i.Server, i.misplacedErr, i.power.StaysStopped())
	case !i.misplaced.IsZero():
		return byOperator, misplaced(i.Server, i.misplaced, i.power.StaysStopped() && !i.power.SinceFencing)
	case i.Starting() && !i.requestLost: // it stays in error until the reboot has ended
		return byWaiting, inTask(i.Server, false)
	case i.open:
		return byOperator, neverArrived(i.Server, i.power.StaysStopped())
	case i.requestLost:
		return lostRemedy(i.Server, false, i.power.StoppedByCrash)
	case i.TaskState == "powering-off" && i.power.SinceFencing: // it stays in error until it has stopped
		return byWaiting, inTask(i.Server, true)
	case i.VMState == "error" && (!i.requested || i.retried):
		return byOperator, inError(i.Server, i.power.StaysStopped())
	case i.VMState == "error" && i.power.StaysStopped():
		return byStop, beingStarted(i.Server)
	case i.VMState == "suspended":
		return byUser, suspended(i.Server)
	case !i.Evacuable():
		return byOperator, interrupted(i.Server, i.VMState)
	case i.power.Wanted == history.Paused:
		return byOperator, interrupted(i.Server, "paused")
	case i.VMState == "active" && i.power.SinceFencing: // it was started, and is off again
		return byOperator, offAgain(i.Server)
	}
	return byReboot, beingStarted(i.Server)
}
