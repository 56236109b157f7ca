package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

var (
	errNoneOverdue = errors.New("no rebuild is overdue")
	errInLine      = errors.New("a retry now could start a second guest")
)

// Overdue returns the instances of a host under evacuation whose rebuild is overdue, or whose requests have collided. If
// ids are given, it returns those instances, or an error if one of them is not overdue. It also returns an error while
// the request of one may be waiting for its turn on a busy destination.
func (o Commands) Overdue(ctx context.Context, host string, ids []string) ([]evacuate.Verdict, error) {
	overdue, err := o.findOverdue(ctx, host, ids)
	if at := slices.IndexFunc(overdue, func(i evacuate.Verdict) bool { return i.IsInLine }); at >= 0 {
		return nil, fmt.Errorf("host %s: instance %s may be waiting behind other rebuilds on %s, so %w; "+
			"wait for those, or name only other instances", host, overdue[at].ID, overdue[at].Dest, errInLine)
	}
	return overdue, err
}

func (o Commands) findOverdue(ctx context.Context, host string, ids []string) ([]evacuate.Verdict, error) {
	found, err := o.Find(ctx, host)
	if err != nil {
		return nil, err
	}
	r, service := found[0].Record, found[0].Service
	switch {
	case !found[0].Recorded:
		return nil, fmt.Errorf("host %s: %w", host, ErrNoRecord)
	case r.Err != nil || !r.Unfinished() || service.Host == "":
		return nil, fmt.Errorf("host %s: it is not being evacuated", host)
	}
	cluster := retryCluster{o.clusterOf(r.Record), o.fencedControllers(ctx), o.Now}
	observation := evacuate.Observation{Host: service.Host, Record: r.Record, Cluster: cluster,
		Monitors: o.Monitors, AsksMonitors: o.AsksMonitors}
	overdue, err := observation.Overdue(ctx, o.Nova, o.Now, ids)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		if !slices.ContainsFunc(overdue, func(i evacuate.Verdict) bool { return i.ID == id }) {
			return nil, fmt.Errorf("host %s: instance %s has no overdue rebuild; 'nova-evac status %[1]s "+
				"--instances' lists the IDs", host, record.QuoteName(id))
		}
	}
	if len(overdue) == 0 {
		return nil, fmt.Errorf("host %s: %w", host, errNoneOverdue)
	}
	return overdue, nil
}

// fencedControllers returns the fencings of full members, whose outages do not count as the time of a rebuild. If the
// cluster does not tell, a rebuild only becomes overdue later.
func (o Commands) fencedControllers(ctx context.Context) (fenced []history.ControllerFencing) {
	if o.Fencings == nil {
		return nil
	}
	all, _ := o.Fencings(ctx)
	view, _ := o.Members.View(ctx)
	for _, f := range all {
		if node, known := view.Nodes[f.Target]; known && !node.Remote && f.CutPower() {
			fenced = append(fenced, history.ControllerFencing{At: f.Completed, SeenAt: o.Now()})
		}
	}
	return fenced
}

// Retry declares the overdue rebuilds of instances dead, so that the host's owner requests their evacuation again. It
// notes that in the record, and resets the instances to error. The caller vouches that no nova-compute and no conductor
// still works on them: otherwise they run twice. If one of them is no longer overdue, Retry changes nothing.
func (o Commands) Retry(ctx context.Context, host string, ids []string) error {
	overdue, err := o.Overdue(ctx, host, ids)
	if err != nil {
		return err
	}
	newest := 0
	for _, i := range overdue {
		id, err := o.newestEvacuation(ctx, i.ID)
		if err != nil {
			return err
		}
		newest = max(newest, id)
	}
	if err := o.checkOtherCollisions(ctx, host, overdue, newest); err != nil {
		return err
	}
	err = o.change(ctx, host, func(r record.Record) (record.Record, error) {
		r.AbandonedUpTo = max(r.AbandonedUpTo, newest)
		return r, nil
	})
	if err != nil {
		return err
	}
	for _, i := range overdue {
		if err := o.Nova.Reset(ctx, i.ID, "error"); err != nil && !errors.Is(err, nova.ErrNotFound) {
			return err
		}
	}
	return nil
}

func (o Commands) newestEvacuation(ctx context.Context, instance string) (id int, err error) {
	evacuations, err := o.Nova.EvacuationsOf(ctx, instance)
	for _, m := range evacuations {
		id = max(id, m.ID)
	}
	return id, err
}

// checkOtherCollisions returns an error if abandoning the evacuations up to an ID would end the wait of an instance whose
// requests have collided, and that the operator has not chosen. The record has one such ID for the whole host.
func (o Commands) checkOtherCollisions(ctx context.Context, host string, chosen []evacuate.Verdict, upTo int) error {
	all, err := o.findOverdue(ctx, host, nil)
	if err != nil && !errors.Is(err, errNoneOverdue) {
		return err
	}
	for _, i := range all {
		isChosen := slices.ContainsFunc(chosen, func(c evacuate.Verdict) bool { return c.ID == i.ID })
		if i.Reason != evacuate.Collided || isChosen {
			continue
		}
		id, err := o.newestEvacuation(ctx, i.ID)
		if err != nil {
			return err
		}
		if id <= upTo {
			return fmt.Errorf("host %s: this would also retry instance %s, whose requests have collided; "+
				"remove its guests as 'nova-evac status %[1]s --instances' says, and name it too", host, i.ID)
		}
	}
	return nil
}

// retryCluster adds what decides whether a rebuild is overdue.
type retryCluster struct {
	recordedCluster
	controllers []history.ControllerFencing
	now         func() time.Time
}

func (c retryCluster) FencingTime(clock history.Clock, marker record.NovaMarker) history.FencingTime {
	return clock.RecordedFencing(c.record, marker, "", history.FirstSeen{Before: c.now()})
}

func (c retryCluster) OnPoll([]nova.Service) evacuate.FencedHosts {
	return evacuate.FencedHosts{Controllers: c.controllers}
}
