package drain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file is the way back, for 'nova-evac maintenance --move-back'. That is a drain of some instances only. Its
// sources are the hosts that have them now, and stay enabled. Each instance has one destination, its home: the host
// that was drained.

const (
	// HomePatience is how long the way back waits for its hosts.
	HomePatience = 10 * time.Minute
	// markPatience is how long of that it waits for their monitors, which look for the storage after nova-compute's
	// start. An instance on volumes needs no monitor.
	markPatience = 2 * instancemonitor.MarkInterval
	// homeInterval is how often it looks at them meanwhile.
	homeInterval = 2 * PollInterval
)

var (
	// ErrNoDrain means that there is no drain to undo.
	ErrNoDrain = errors.New("no drain is stored")
	// ErrNotBack is ErrNotEmpty on the way back.
	ErrNotBack = errors.New("not all instances have moved back")
	// ErrNotReady means that a host may not get its instances back now.
	ErrNotReady = errors.New("the host cannot take its instances back")
)

// wayBack is what a run undoes.
type wayBack struct {
	homes []string
	// homeOf has the home of each instance that is to move, by its ID.
	homeOf map[string]string
	// skipped are the drained instances that this run leaves alone.
	skipped []Entry
}

// concerns reports whether the run may touch an instance that it finds on a source.
func (d *Drain) concerns(source, id string) bool {
	return d.back == nil || d.known[id] != nil && d.known[id].source == source
}

// AwaitHomes returns when the hosts of o may get their instances back, and fails with ErrNotReady after HomePatience.
// protection returns why they are not protected, or nil. notice receives what it waits for, whenever that changes.
func AwaitHomes(ctx context.Context, o Options, protection func(context.Context) error, notice func(string)) error {
	stored, err := o.Drains.Drains(ctx)
	if err != nil {
		return err
	}
	for _, host := range o.Hosts {
		if _, isStored := stored[host]; !isStored {
			return fmt.Errorf("%w for %s", ErrNoDrain, host)
		}
	}
	began, reported := o.Now(), ""
	var readyAt time.Time
	for range loop.Every(ctx, homeInterval, loop.Immediately) {
		obstacle := o.checkHomes(ctx, protection)
		if obstacle != nil && o.Now().Sub(began) >= HomePatience {
			return fmt.Errorf("%w: %w", ErrNotReady, obstacle)
		}
		if obstacle == nil {
			readyAt = cmp.Or(readyAt, o.Now())
			obstacle = o.checkMarks(ctx)
			if obstacle == nil || o.Now().Sub(readyAt) >= markPatience {
				return nil
			}
		}
		if obstacle.Error() != reported {
			reported = obstacle.Error()
			notice("waiting: " + reported)
		}
	}
	return ctx.Err()
}

// checkHomes returns why a guest would not work on one of the hosts, or would not be protected there.
func (o Options) checkHomes(ctx context.Context, protection func(context.Context) error) error {
	services, err := o.Nova.Services(ctx)
	if err != nil {
		return err
	}
	if err := checkUsable(services, o.Hosts); err != nil {
		return err
	}
	agents, err := o.Nova.NetworkAgents(ctx)
	if err != nil && !nova.IsDenied(err) {
		return err
	}
	if n := slices.IndexFunc(o.Hosts, agents.AreDeadOn); n >= 0 {
		return fmt.Errorf("the network agent of %s is dead", o.Hosts[n])
	}
	return protection(ctx)
}

func checkUsable(services []nova.Service, homes []string) error {
	if unusable := without(homes, history.Destinations(services, "")); len(unusable) > 0 {
		return fmt.Errorf("%s is disabled or down in Nova", unusable[0])
	}
	return nil
}

func (o Options) checkMarks(ctx context.Context) error {
	reports := disks.Witnesses{Monitors: o.Witnesses.Monitors, Hosts: o.Hosts}.Reports(ctx)
	for _, host := range slices.Sorted(maps.Keys(reports)) {
		if !reports.IsCurrent(host) {
			return fmt.Errorf("the instance monitor of %s has not found its storage", host)
		}
	}
	return nil
}

// PlanBack is Plan for the way back to the hosts of o. The Drain moves the instances that our user has live-migrated
// during their last drains, and that have not moved since.
func PlanBack(ctx context.Context, o Options) (*Drain, error) {
	d := newDrain(o)
	d.back, d.Hosts = &wayBack{homes: o.Hosts, homeOf: map[string]string{}}, nil
	stored, err := o.Drains.Drains(ctx)
	if err != nil {
		return nil, err
	}
	services, err := o.Nova.Services(ctx)
	if err != nil {
		return nil, err
	}
	for _, home := range o.Hosts {
		period, isStored := stored[home]
		if !isStored {
			return nil, fmt.Errorf("%w for %s", ErrNoDrain, home)
		}
		if err := d.findDrained(ctx, period, services); err != nil {
			return nil, err
		}
	}
	slices.Sort(d.Hosts)
	d.Hosts = slices.Compact(d.Hosts)
	return d.plan(ctx)
}

// findDrained adds the instances that have left a host during its drain.
func (d *Drain) findDrained(ctx context.Context, period record.Drained, services []nova.Service) error {
	records, err := d.Nova.Migrations(ctx, period.Host, period.From)
	if err != nil {
		return err
	}
	departures := nova.NewestFrom(period.Host, slices.DeleteFunc(records, func(m nova.Migration) bool {
		return !m.MayHaveSwitched() || !period.Covers(m.Created)
	}))
	ids := slices.Sorted(maps.Keys(departures))
	found, err := forecast.QueryEach(ctx, ids, func(ctx context.Context, id string) (departure, error) {
		return d.readDeparture(ctx, departures[id])
	})
	if err != nil {
		return err
	}
	for _, id := range ids {
		one := found[id]
		isHostUp := slices.ContainsFunc(services, func(s nova.Service) bool { return s.Host == one.Host && s.Up })
		switch {
		case !one.isOurs, one.Host == period.Host:
		case one.Partial:
			d.back.skip(one, Blocks, Unreadable, "Nova does not show it")
		case one.hasMovedSince:
			d.back.skip(one, Stays, MovedSince, "it has moved since the drain")
		case !isHostUp:
			d.back.skip(one, Blocks, HostDown, "the nova-compute of its host is down")
		default:
			d.back.homeOf[id], d.Hosts = period.Host, append(d.Hosts, one.Host)
			d.update(one.Host, one.Server)
		}
	}
	return nil
}

// departure is an instance that has left a host by a live migration. It is zero if the instance is deleted.
type departure struct {
	nova.Server
	isOurs, hasMovedSince bool
}

func (d *Drain) readDeparture(ctx context.Context, m nova.Migration) (departure, error) {
	server, serverErr := d.Nova.Server(ctx, m.Instance)
	isOurs, actionsErr := d.Nova.IsOwnLiveMigration(ctx, m)
	moves, movesErr := d.Nova.MigrationsOf(ctx, m.Instance)
	err := cmp.Or(serverErr, actionsErr, movesErr)
	if errors.Is(err, nova.ErrNotFound) {
		return departure{}, nil
	}
	// An attempt to move it leaves a record too. Only a move from another host proves that it has been away.
	hasReturned := slices.ContainsFunc(moves, func(later nova.Migration) bool {
		return later.ID > m.ID && later.Source != m.Dest
	})
	return departure{server, isOurs, server.Host != m.Dest || hasReturned}, err
}

func (b *wayBack) skip(one departure, state State, cause Cause, why string) {
	b.skipped = append(b.skipped, Entry{ID: one.ID, Name: cmp.Or(one.Name, one.ID), Host: one.Host, State: state,
		Cause: cause, Why: why, isOnWayBack: true})
}

// homeChoiceFor is choiceFor on the way back. A host that has just booted may lack its mount, so a disk that has been
// shared is not taken for local because no destination finds it.
func (all destinations) homeChoiceFor(i instance, facts rules.HostFacts, wasShared bool) choice {
	all.usable = []string{i.home} // the run ends when it is not
	all.copiesLocalDisks = all.copiesLocalDisks && !wasShared
	c := all.choiceFor(i, facts)
	if !c.mustName {
		c.mustName, c.hosts = true, all.usable
	}
	c.hosts, c.seemsLocal = without(c.hosts, i.failedCopies()), c.seemsLocal && !wasShared
	return c
}
