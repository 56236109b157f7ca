package remedy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file is the last look at every instance that has had a migration from or to the host since its failure, wherever
// it is now. It gathers the evidence, and leftover.go decides.
//
// It costs one list of migrations, and at most two requests for an instance that is as it should be. Any other takes at
// most nova.MaxOperations and a dozen more.

// sweepConcurrency is how many instances are read at a time.
const sweepConcurrency = 4

// touched is an instance that has had a migration from or to the host since its failure.
type touched struct {
	nova.Server
	// left is when its last evacuation from the host since the failure was requested, or zero if none was.
	left time.Time
	// actions are nil until they are needed.
	actions []nova.Action
	// err is why Nova has not shown the instance or its actions.
	err error
}

// touchedInstances returns those instances by their IDs, of which nothing else is known yet.
func (in Inspection) touchedInstances(ctx context.Context) (map[string]*touched, error) {
	since := in.Fencing.WithEarlierOutages().MigrationsSince()
	migrations, err := in.Nova.Migrations(ctx, in.Host, since)
	if err != nil {
		return nil, err
	}
	all := map[string]*touched{}
	for _, m := range migrations {
		if !in.mayHaveMetTheOutage(m) {
			continue
		}
		if all[m.Instance] == nil {
			all[m.Instance] = &touched{ID: m.Instance}
		}
		i := all[m.Instance]
		if m.Evacuation && m.Source == in.Host && in.mayFollowAnOutage(m.Created) && m.Created.After(i.left) {
			i.left = m.Created
		}
	}
	return all, nil
}

// mayHaveMetTheOutage reports whether a migration may have been in progress at the host's failure, or began later.
func (in Inspection) mayHaveMetTheOutage(m nova.Migration) bool {
	changed := m.Created
	if m.Updated.After(changed) {
		changed = m.Updated
	}
	if m.Status != nova.StatusCompleted && m.Status != nova.StatusConfirmed {
		changed = changed.Add(failureDetectionTime)
	}
	return in.mayFollowAnOutage(changed)
}

// sweep returns those of the touched instances on other hosts that are not as they should be. It skips those in
// in.Settled, and adds to it each that is.
func (in Inspection) sweep(ctx context.Context, all map[string]*touched) ([]Instance, error) {
	var group errgroup.Group
	group.SetLimit(sweepConcurrency)
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(id string) bool { return in.Settled[id] })
	for _, id := range ids {
		group.Go(func() error { return in.read(ctx, all[id]) })
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	var wrong []Instance
	var services []nova.Service
	for _, id := range ids {
		i := all[id]
		if errors.Is(i.err, nova.ErrNotFound) || i.err == nil && !in.leftoverOf(i).looksWrong() {
			in.Settled[id] = true
			continue
		}
		if i.err == nil && i.Host != "" {
			if services == nil {
				var err error
				if services, err = in.Nova.Services(ctx); err != nil {
					return nil, err
				}
			}
			if at, _ := history.ServiceOf(services, i.Host); !at.Up {
				continue // that host's own failure is reported, and its instances are evacuated or inspected
			}
		}
		if one := in.examine(ctx, i); one.Remedy != 0 {
			wrong = append(wrong, one)
		} else {
			in.Settled[id] = true
		}
	}
	return wrong, ctx.Err()
}

// read fetches an instance, and its actions if an evacuation may have changed its power state. It fails only if Nova is
// unreachable.
func (in Inspection) read(ctx context.Context, i *touched) error {
	server, err := in.Nova.Server(ctx, i.ID)
	switch {
	case err != nil:
	case server.Partial:
		err = errCellUnreachable
	case !i.left.IsZero() || server.VMState == "stopped":
		i.Server = server
		i.actions, err = in.Nova.Actions(ctx, i.ID)
	default:
		i.Server = server
	}
	if i.err = err; nova.IsUnreachable(err) {
		return err
	}
	return nil
}

func (in Inspection) leftoverOf(i *touched) leftover {
	return leftover{Server: i.Server, left: i.left, actions: i.actions, returned: in.Host, outage: in.Fencing,
		now: in.Now(), stoppedByRule: in.Rules.MayStop(i.Server)}
}

// examine returns a touched instance with its remedy, which is 0 if it needs none. A query that fails holds up only
// this instance: its host may have died a moment ago.
func (in Inspection) examine(ctx context.Context, i *touched) Instance {
	one, err := Instance{}, i.err
	if err == nil {
		one, err = in.judge(ctx, in.leftoverOf(i))
	}
	return swept(i.Server, one, err)
}

// swept completes the result of the queries about an instance, which have ended with err.
func swept(i nova.Server, one Instance, err error) Instance {
	switch {
	case errors.Is(err, nova.ErrNotFound):
		return Instance{}
	case nova.IsRefusal(err):
		one.Remedy, one.Why = ByOperator, notChecked(i, err).Requiring(showCommand(i))
	case err != nil:
		one.Remedy, one.Why = ByWaiting, notChecked(i, err)
	}
	one.Server, one.Swept = i, true
	return one
}

// judge gathers the evidence about an instance, and returns its remedy.
func (in Inspection) judge(ctx context.Context, l leftover) (Instance, error) {
	if !l.looksWrong() {
		return Instance{}, nil
	}
	l, err := in.gather(ctx, l)
	if err != nil {
		return Instance{}, err
	}
	return in.conclude(ctx, l)
}

// gather returns l with its actions, its trail and the state of its request.
func (in Inspection) gather(ctx context.Context, l leftover) (_ leftover, err error) {
	if l.actions == nil {
		if l.actions, err = in.Nova.Actions(ctx, l.ID); err != nil {
			return l, err
		}
	}
	if l.delivery, l.runs, err = in.delivery(ctx, l.Server); err != nil {
		return l, err
	}
	operations, err := in.Nova.Operations(ctx, l.ID)
	l.trail = readTrail(operations, l.Server, in.Host, in.Fencing)
	return l, err
}

// conclude returns the remedy for a result of gather, with the further queries that it needs.
func (in Inspection) conclude(ctx context.Context, l leftover) (one Instance, err error) {
	if l.needsHypervisor() {
		if l.runs, err = in.Nova.IsGuestRunning(ctx, l.ID); err != nil {
			return Instance{}, err
		}
	}
	one.Remedy, one.Why = l.decide()
	if one.Remedy == 0 || one.Remedy == ByWaiting {
		return one, nil
	}
	one.hasArrivedInError = l.hasArrivedInError()
	advisesReboot := one.Remedy == ByOperator && l.isInUnexplainedError()
	// A reset would hide the error of an instance that has a second guest.
	if one.Remedy == ByReboot || advisesReboot || one.hasArrivedInError {
		obstacle, err := in.startObstacle(ctx, l.Server, one.Remedy == ByOperator && l.isMeantToBeOff())
		if err != nil {
			return Instance{}, err
		}
		if !obstacle.IsZero() {
			one.Remedy, one.Why = ByOperator, obstacle
		}
	}
	current, err := in.Nova.Server(ctx, l.ID)
	if err == nil && !current.IsUnchangedSince(l.Server) { // the evidence may be about its new state
		one.Remedy, one.Why = ByWaiting, mayBeBusy(l.Server)
	}
	return one, err
}

// startObstacle returns what an earlier migration has left that forbids a start of the instance, or the zero Message.
// Its present host may have failed too.
func (in Inspection) startObstacle(ctx context.Context, i nova.Server, wasStopped bool) (record.Message, error) {
	moving, err := in.Nova.LiveMigrations(ctx, i.Host, []nova.Server{i}, in.Fencing.LiveMigrationsSince())
	if err != nil {
		return record.Message{}, err
	}
	if dest := moving[i.ID].Dest; dest != "" {
		return mayHaveMigrated(i, dest, in.Host), nil
	}
	evacuations, err := in.Nova.EvacuateActions(ctx, i.ID, time.Time{})
	if err != nil {
		return record.Message{}, err
	}
	_, evacuations = in.discountIdleDomains(i, evacuations)
	if guestOn := history.GuestElsewhere(i.Host, evacuations); guestOn != "" {
		return mayRunOn(i, guestOn, wasStopped), nil
	}
	if !mayHaveMovedBindings(evacuations, i.Host) {
		return record.Message{}, nil
	}
	switch stale, err := in.Nova.StaleBindings(ctx, i); {
	case err != nil:
		return bindingsUnknown(i, err, wasStopped), nil
	case !stale.IsZero():
		return misplaced(i, stale, wasStopped), nil
	}
	return record.Message{}, nil
}
