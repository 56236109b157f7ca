// Package remedy determines which instances on a host that has returned do not run, and the remedy for each. It also
// finds errors and stuck tasks on the instances that have moved (see sweep.go). It only reads from Nova; the supervisor
// carries the remedies out.
//
// Nova starts such guests only with resume_guests_state_on_host_boot, which is off by default. Otherwise its first power
// sync stops them (see history.Power).
package remedy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Nova is the part of the Nova API that an inspection uses. *nova.Client implements it.
type Nova interface {
	Services(ctx context.Context) ([]nova.Service, error)
	Migrations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error)
	Operations(ctx context.Context, id string) ([]nova.Operation, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Server(ctx context.Context, id string) (nova.Server, error)
	Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error)
	LiveMigrations(
		ctx context.Context, host string, servers []nova.Server, died time.Time,
	) (map[string]nova.Migration, error)
	DecidedResizes(ctx context.Context, host string) ([]nova.Migration, error)
	Actions(ctx context.Context, id string) ([]nova.Action, error)
	EvacuateActions(ctx context.Context, id string, since time.Time) ([]nova.EvacuateAction, error)
	AwaitsCompute(ctx context.Context, id, action string) (bool, error)
	IsGuestRunning(ctx context.Context, id string) (bool, error)
	StaleBindings(ctx context.Context, server nova.Server) (nova.StaleBindings, error)
}

// Inspection examines the instances of a returned host.
type Inspection struct {
	Nova Nova
	// Host is its name in Nova. For Down, its nova-compute must be running.
	Host    string
	Fencing history.FencingTime
	// First is true if no down instances have been reported to an operator yet.
	First bool
	// Rules are the instance_rules, which may have left an instance stopped.
	Rules rules.List
	// Settled has the instances on other hosts that were found to need no remedy. They are not read again, and Down adds
	// to them. It must not be nil.
	Settled map[string]bool
	// StartsFirst is true if the instances on other hosts are left out while one on the host has an automatic remedy.
	StartsFirst bool
	// AllGuests is true if the host has kept all its instances. A start that has failed is then tried again.
	AllGuests bool
	// RetryNow is true if that need not wait, because the cause may be gone.
	RetryNow bool
	// GuestReports returns what the instance monitors show now.
	GuestReports func() history.GuestReports
	// startsNothing is true for the inspection of a Boot, which has no GuestReports.
	startsNothing bool
	// Now returns the time by Nova's clock.
	Now func() history.Time

	evacuations map[string][]nova.Migration // from the host, by instance
	moving      map[string]nova.Migration   // the live migrations that may have left a guest elsewhere, by instance
	recorded    history.FencingTime         // Fencing, before it is assumed to be proven
	// resumed reports whether Nova has resumed the host's guests by itself. It queries Nova at its first call.
	resumed func() (bool, error)
}

// errCellUnreachable is the error for an instance of which Nova knows only the ID.
var errCellUnreachable = errors.New("its cell is unreachable")

// Down returns the instances that do not run, or that the failure has left otherwise wrong, the most urgent first. It
// skips those of the host that are in healthy, and adds to healthy each that needs no remedy. An instance about which a
// query fails counts as down. Down fails only if Nova is unreachable or a query about the host fails.
func (in Inspection) Down(ctx context.Context, healthy map[string]bool) ([]Instance, error) {
	down, err := in.lostDecisions(ctx)
	if err != nil {
		return nil, err
	}
	servers, err := in.Nova.Servers(ctx, in.Host)
	if err != nil {
		return nil, err
	}
	moved, err := in.touchedInstances(ctx)
	if err != nil {
		return nil, err
	}
	for _, i := range down {
		delete(moved, i.ID)
	}
	if down, err = in.onHost(ctx, servers, down, healthy); err != nil {
		return nil, err
	}
	for _, i := range servers { // a guest that runs may still have a task or an error
		if moved[i.ID] != nil && healthy[i.ID] {
			if one := in.examine(ctx, &touched{Server: i}); one.Remedy != 0 {
				down = append(down, one)
			}
		}
		delete(moved, i.ID)
	}
	in.heedMonitors(down)
	if in.StartsFirst && slices.ContainsFunc(down, func(i Instance) bool { return i.Remedy.Automatic() }) {
		return ByUrgency(down), nil
	}
	elsewhere, err := in.sweep(ctx, moved)
	if err != nil {
		return nil, err
	}
	down = append(down, elsewhere...)
	in.heedMonitors(down) // the sweep may have taken minutes
	return ByUrgency(down), nil
}

// onHost appends to down those of the host's instances that do not run. healthy is as in Down.
func (in Inspection) onHost(
	ctx context.Context, servers []nova.Server, down []Instance, healthy map[string]bool,
) ([]Instance, error) {
	if len(servers) == 0 {
		return down, nil
	}
	evacuations, err := in.Nova.Evacuations(ctx, in.Host, time.Time{})
	if err != nil {
		return nil, err
	}
	in.evacuations = map[string][]nova.Migration{}
	for _, m := range evacuations {
		if m.Source == in.Host {
			in.evacuations[m.Instance] = append(in.evacuations[m.Instance], m)
		}
	}
	unknown := lists.Without(servers, func(i nova.Server) bool { return healthy[i.ID] })
	if in.moving, err = in.Nova.LiveMigrations(ctx, in.Host, unknown, in.Fencing.LiveMigrationsSince()); err != nil {
		return nil, err
	}
	in.recorded = in.Fencing
	if !in.First {
		// Nova no longer has the fencing time, so it may be unproven. Without assuming it, every guest that shuts
		// itself down while the record exists would be restarted.
		in.Fencing = in.Fencing.Assumed()
	}
	in.resumed = sync.OnceValues(func() (bool, error) { return in.hasSurvivor(ctx, servers) })
	for _, i := range servers {
		if healthy[i.ID] || has(down, i.ID) {
			continue
		}
		one, err := in.instance(ctx, i)
		switch {
		case nova.IsUnreachable(err):
			return nil, err
		case nova.IsRefusal(err):
			one = Instance{Server: i, Remedy: ByOperator, Why: notInspected(i, err)}
		case err != nil: // a 404, too: if the instance was deleted, the next poll does not list it
			one = Instance{Server: i, Remedy: ByWaiting, Why: notInspected(i, err)}
		}
		if one.Remedy != 0 && i.TaskState == taskReverting {
			one.Remedy, one.Why = ByWaiting, beingReverted(i)
		}
		healthy[i.ID] = one.Remedy == 0
		if one.Remedy != 0 {
			down = append(down, one)
		}
	}
	return down, nil
}

// ByUrgency sorts instances by their remedies.
func ByUrgency(down []Instance) []Instance {
	slices.SortStableFunc(down, func(a, b Instance) int { return cmp.Compare(a.Remedy, b.Remedy) })
	return down
}

// instance returns one instance with its remedy, which is 0 if it needs none.
func (in Inspection) instance(ctx context.Context, i nova.Server) (Instance, error) {
	movedTo := in.moving[i.ID].Dest
	switch {
	case i.Partial:
		return Instance{}, errors.New(cmp.Or(i.Fault, errCellUnreachable.Error()))
	case i.TaskState == "deleting", i.TaskState == "soft-deleting", strings.HasPrefix(i.VMState, "shelved"):
		return Instance{}, nil
	case i.NeverRan && i.VMState == "error" && in.mayFollowAnOutage(i.Updated):
		return Instance{Server: i, Remedy: ByUser, Why: neverRan(i)}, nil
	case i.NeverRan: // it is being built since the host's return, or had failed before the outage
		return Instance{}, nil
	case movedTo != "": // whatever its state here: a guest that runs here may be the second one
		return Instance{Server: i, Remedy: ByDismissal, Why: mayHaveMigrated(i, movedTo, in.Host)}, nil
	}
	delivery, runs, err := in.delivery(ctx, i)
	switch {
	case err != nil:
		return Instance{}, err
	case delivery == inTransit:
		why := requestInTransit(i, requests[i.TaskState].action, in.Host)
		return Instance{Server: i, Remedy: ByWaiting, Why: why}, nil
	case delivery == lost && runs:
		remedy, why := lostRemedy(i, true, false)
		return Instance{Server: i, Remedy: remedy, Why: why}, nil
	case delivery == lost:
	case i.VMState == "stopped" && !in.Fencing.WithEarlierOutages().MayExplainStop(history.Stamp(i.Updated)):
		return Instance{}, nil
	case i.VMState != "stopped" && i.VMState != "suspended" && i.VMState != "error":
		// Query the hypervisor first, because a reboot harms a running guest.
		if runs, err := in.Nova.IsGuestRunning(ctx, i.ID); runs || err != nil {
			return Instance{runs: runs}, err
		}
	}
	return in.diagnoseOff(ctx, i, delivery == lost)
}

// diagnoseOff finds the remedy for an instance whose guest is not known to run.
func (in Inspection) diagnoseOff(ctx context.Context, i nova.Server, requestLost bool) (Instance, error) {
	actions, err := in.Nova.Actions(ctx, i.ID)
	if err != nil {
		return Instance{}, err
	}
	off := offInstance{Server: i, power: in.power(actions), retried: startedSinceEvacuation(actions)}
	off.requested, off.open, off.started = in.evacuationsOf(i)
	off.requestLost = requestLost
	if requestLost && len(actions) > 0 {
		off.stoppedBeforeRequest = in.power(actions[1:]).StaysStopped()
	}
	off.stoppedTwice = in.isStoppedTwice(actions)
	ran, err := in.hasRun(off, actions)
	if err != nil {
		return Instance{}, err
	}
	if ran {
		off.power = off.power.AfterRunning()
	}
	if remedy, _ := off.decide(); remedy == 0 && !off.started {
		return Instance{}, nil
	}
	evacuateActions, err := in.Nova.EvacuateActions(ctx, i.ID, time.Time{})
	if err != nil {
		return Instance{}, err
	}
	server, discounted := in.discountIdleDomains(i, evacuateActions)
	off.guestOn = history.GuestElsewhere(in.Host, discounted)
	if off.requested {
		off.guestOn = history.GuestAfterFailure(server, discounted)
	}
	if off.started || mayHaveMovedBindings(evacuateActions, in.Host) { // that may have been under an earlier record
		off.misplaced, off.misplacedErr = in.Nova.StaleBindings(ctx, i)
	}
	if failures := in.failedStarts(i, actions); failures > 0 && off.isOnlyInError() {
		return in.afterFailedStarts(i, failures), nil
	}
	remedy, why := off.decide()
	if off.isOnlyInError() && in.mayResume(i, actions) {
		remedy, why = ByReboot, beingStarted(i)
	}
	if i.VMState == "error" && remedy.Automatic() {
		// Query only now: if the guest is off, Nova overwrites the instance's fault with its refusal (seen on Nova
		// 26.2).
		if runs, err := in.Nova.IsGuestRunning(ctx, i.ID); runs || err != nil {
			return Instance{}, err
		}
	}
	return Instance{Server: i, Remedy: remedy, Why: why}, nil
}

// evacuationsOf derives the offInstance fields of the same names from the instance's evacuation records.
func (in Inspection) evacuationsOf(i nova.Server) (requested, open, started bool) {
	for _, m := range in.evacuations[i.ID] {
		// If the starting nova-compute destroyed the guest because of an older record, it also updated that record.
		changed := i.VMState == "error" && in.mayFollowAnOutage(m.Updated)
		if !in.mayFollowAnOutage(m.Created) && !changed {
			continue
		}
		failed := m.Status == nova.StatusError || m.Status == nova.StatusFailed
		requested = true
		open = open || !failed && (changed || !history.Stamp(m.Created).Before(in.Fencing.Earliest()))
		started = started || m.Status != nova.StatusError || m.Dest != "" // an audit may have marked the record 'error'
	}
	return requested, open, started
}

// mayHaveMovedBindings reports whether a rebuild of an instance on host has failed elsewhere since its last successful
// evacuation. That moves its ports and volumes. evacuations are ordered oldest first.
func mayHaveMovedBindings(evacuations []nova.EvacuateAction, host string) bool {
	for _, a := range slices.Backward(evacuations) {
		if a.Dest != "" && !a.Finished.IsZero() {
			return a.Failed && a.Dest != host
		}
	}
	return false
}

// startedSinceEvacuation reports whether anybody has tried to start an instance since its last evacuation.
func startedSinceEvacuation(actions []nova.Action) bool {
	at := slices.IndexFunc(actions, func(a nova.Action) bool {
		return a.Name == "evacuate" || a.Name == "reboot" || a.Name == "start"
	})
	return at >= 0 && actions[at].Name != "evacuate"
}
