package remedy

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file finds the users' requests that a returned host never received. nova-api records a task and casts a message.
// If the queue is then deleted or purged, or the broker restarts, the task remains for ever, and Nova refuses most other
// requests. A starting nova-compute ends only some tasks (nova/compute/manager.py, _init_instance).
//
// One rule covers all causes: a request is lost if its action shows that no nova-compute has begun it, although the host
// reads its queue and the message can no longer be in transit. A task that a nova-compute has begun is never lost.

// request is a kind of user's request.
type request struct {
	// action is its name among the instance's actions.
	action string
	// repair is what a supervisor does once it is lost.
	repair repair
}

type repair int

const (
	// nameIt: Nova's API cannot restore the state before the request.
	nameIt repair = iota
	// cancelIt: the instance returns to the state before the request, if that was active or stopped.
	cancelIt
	// startIt and stopIt: the request is repeated, as a starting nova-compute would.
	startIt
	stopIt
)

// requests has the request for each task state that nova-api sets before it casts to the instance's host
// (nova/compute/api.py). Reverting a resize involves two hosts: see lostDecisions.
var requests = map[string]request{
	"powering-on":    {"start", startIt},
	"rebooting":      {"reboot", startIt},
	"rebooting_hard": {"reboot", startIt},
	"powering-off":   {"stop", stopIt},
	"pausing":        {"pause", cancelIt},
	"suspending":     {"suspend", cancelIt},
	"shelving":       {"shelve", cancelIt},
	"rescuing":       {"rescue", cancelIt},
	"image_backup":   {"createBackup", cancelIt},
	"unpausing":      {"unpause", nameIt},
	"resuming":       {"resume", nameIt},
	"unrescuing":     {"unrescue", nameIt},
	"rebuilding":     {"rebuild", nameIt},
}

// delivery is the state of the request behind an instance's task.
type delivery int

const (
	delivered delivery = iota // or the instance has no such task
	inTransit
	lost
)

// delivery returns the state of the request behind the task of an instance on the host. runs is whether its guest runs,
// and is valid only for a lost request.
func (in Inspection) delivery(ctx context.Context, i nova.Server) (state delivery, runs bool, err error) {
	r, known := requests[i.TaskState]
	if !known {
		return delivered, false, nil
	}
	if waits, err := in.Nova.AwaitsCompute(ctx, i.ID, r.action); !waits {
		return delivered, false, err
	}
	if history.MayBeInTransit(i.Updated, in.Now()) {
		return inTransit, false, nil
	}
	// This call passes through the host's queue. Its response proves that the host has read all earlier messages.
	if runs, err = in.Nova.IsGuestRunning(ctx, i.ID); err != nil {
		return delivered, false, err
	}
	if waits, err := in.Nova.AwaitsCompute(ctx, i.ID, r.action); !waits {
		return inTransit, false, err // i is out of date, and the next poll decides
	}
	return lost, runs, nil
}

// lostRemedy returns the remedy for an instance whose request is lost. If its guest is off, the caller has verified
// that it may start on the host.
func lostRemedy(i nova.Server, runs, stoppedByCrash bool) (Remedy, record.Message) {
	r := requests[i.TaskState]
	ran := i.VMState == "active" || i.VMState == "stopped" && stoppedByCrash
	start := r.repair == startIt || r.repair == cancelIt && ran
	switch {
	case start && runs:
		return ByReset, beingRepaired(i, r.action, resetCommand(i))
	case start:
		return ByReboot, beingRepaired(i, r.action, serverCommand(i, hardReboot))
	case r.repair == stopIt, r.repair == cancelIt && i.VMState == "stopped":
		return ByStop, beingRepaired(i, r.action, serverCommand(i, "stop"))
	}
	return ByOperator, requestLost(i, r.action)
}

// taskReverting is an instance's task from the request to revert its resize until the source has taken it back.
const taskReverting = "resize_reverting"

// failureDetectionTime is an upper estimate of the time from a host's failure to its fencing.
const failureDetectionTime = time.Hour

// lostDecisions returns the instances whose resize the host was asked to confirm or revert, and has not. They may be on
// another host. Nova accepts neither request a second time, and only an update of its database helps.
func (in Inspection) lostDecisions(ctx context.Context) ([]Instance, error) {
	resizes, err := in.Nova.DecidedResizes(ctx, in.Host)
	if err != nil {
		return nil, err
	}
	var stuck []Instance
	for _, m := range resizes {
		if !in.mayFollowAnOutage(m.Updated.Add(failureDetectionTime)) || has(stuck, m.Instance) {
			continue
		}
		i, err := in.lostDecision(ctx, m)
		switch {
		case errors.Is(err, nova.ErrNotFound): // it was deleted
		case err != nil:
			return nil, err
		case i.Remedy != 0:
			stuck = append(stuck, i)
		}
	}
	return stuck, nil
}

// lostDecision returns the instance of one such resize. Its remedy is 0 if the host has begun its part.
func (in Inspection) lostDecision(ctx context.Context, m nova.Migration) (Instance, error) {
	action, task := "revertResize", taskReverting
	if m.Status == nova.StatusConfirming {
		action, task = "confirmResize", ""
	}
	i, err := in.Nova.Server(ctx, m.Instance)
	if err != nil || i.VMState != "resized" || i.TaskState != task || i.Host != m.Dest || i.Launched.After(m.Updated) {
		return Instance{}, err // the resize is over, and the instance may have been resized again
	}
	waits, err := in.Nova.AwaitsCompute(ctx, i.ID, action)
	switch {
	case !waits:
		return Instance{}, err
	case history.MayBeInTransit(m.Updated, in.Now()):
		return Instance{Server: i, Remedy: ByWaiting, Why: requestInTransit(i, action, in.Host)}, nil
	case m.Status == nova.StatusConfirming:
		return Instance{Server: i, Remedy: ByUser, Why: confirmationLost(i, m)}, nil
	}
	return Instance{Server: i, Remedy: ByOperator, Why: revertLost(i, m)}, nil
}

// has reports whether an instance is among those that are down.
func has(down []Instance, id string) bool {
	return slices.ContainsFunc(down, func(i Instance) bool { return i.ID == id })
}
