package evacuate

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file finds the rebuilds that an operator may declare dead.

// Overdue returns the instances whose rebuild is overdue: those among ids, or all if there are no ids. The owner may
// know more or less than an observer, so that includes every instance that Nova has shown as rebuilding for that long,
// whatever its evacuation's outcome is. It also includes those whose requests have collided.
func (o Observation) Overdue(ctx context.Context, n Nova, now func() time.Time, ids []string) ([]Verdict, error) {
	overdue, err := o.overdue(ctx, n, now, ids)
	if err != nil || len(overdue) > 0 || o.Record.Status.Reason != record.ReasonRebuildOverdue {
		return overdue, err
	}
	// The owner waits for a rebuild that looks dead from here, so it doubts that the destination is off.
	o.Cluster = doubtingCluster{o.Cluster, o.Host}
	return o.overdue(ctx, n, now, ids)
}

// doubtingCluster takes each host but the source for one that may be running.
type doubtingCluster struct {
	Cluster
	source string
}

func (c doubtingCluster) OnPoll(services []nova.Service) FencedHosts {
	hosts := c.Cluster.OnPoll(services)
	hosts.MaybeRunning = map[string]bool{}
	for _, service := range services {
		hosts.MaybeRunning[service.Host] = service.Host != c.source
	}
	return hosts
}

func (o Observation) overdue(ctx context.Context, n Nova, now func() time.Time, ids []string) ([]Verdict, error) {
	// Each failed attempt of an instance costs two requests, and Nova is often slow when rebuilds are overdue.
	s, err := o.situation(ctx, o.newReader(n, settings.DefaultPolicy, now), func(s *history.Snapshot) {
		records := map[string][]nova.Migration{}
		for _, m := range s.Evacuations {
			records[m.Instance] = append(records[m.Instance], m)
		}
		s.Servers = lists.Without(s.Servers, func(server nova.Server) bool {
			if len(ids) > 0 {
				return !slices.Contains(ids, server.ID)
			}
			return !mayBeOverdue(server, records[server.ID])
		})
	})
	if err != nil {
		return nil, err
	}
	var overdue []Verdict
	plan := Decide(s, settings.DefaultPolicy)
	for k, i := range plan.Instances {
		if server := s.History.Instances[k].Server; i.State != record.InstanceRebuilding && server.Rebuilding() {
			i.Began = history.Stamp(server.Updated)
			i.Overdue = s.History.Age(i.Began) > plan.OverdueAfter
		}
		if i.Overdue || i.Reason == Collided {
			overdue = append(overdue, i)
		}
	}
	return overdue, o.markInLine(ctx, n, overdue, s.History)
}

// markInLine sets IsInLine. A nova-compute with all its threads in use leaves further requests waiting, and the rebuilds
// that occupy it may be those of another failed host.
func (o Observation) markInLine(ctx context.Context, n Nova, overdue []Verdict, h history.History) error {
	mayRun := func(m nova.Migration) bool {
		limit := h.OverdueAfter()
		isChosen := slices.ContainsFunc(overdue, func(i Verdict) bool { return i.ID == m.Instance })
		if m.Source == o.Host && m.ID > o.Record.AbandonedUpTo && !isChosen {
			limit = history.MaxOverdue // the operator leaves it alone, and so takes it for slow
		}
		return m.Status == nova.StatusPreMigrating && h.Age(history.Stamp(m.Updated)) <= limit
	}
	isBusy := map[string]bool{}
	for k, i := range overdue {
		if !i.NotBegun || i.Dest == "" {
			continue
		}
		if _, isKnown := isBusy[i.Dest]; !isKnown {
			records, err := n.Evacuations(ctx, i.Dest, time.Time{})
			if err != nil {
				return err
			}
			isBusy[i.Dest] = slices.ContainsFunc(records, func(m nova.Migration) bool { return m.Dest == i.Dest && mayRun(m) })
		}
		overdue[k].IsInLine = isBusy[i.Dest]
	}
	return nil
}

// mayBeOverdue reports whether an instance with these evacuation records may have a rebuild under way, or requests that
// have collided. A request and its copy share one record, so only the events tell their collision from a plain failure.
func mayBeOverdue(server nova.Server, records []nova.Migration) bool {
	hasFailedOnDestination := func(m nova.Migration) bool { return m.Status == nova.StatusFailed }
	mayBeRebuilding := server.TaskState != "" || slices.ContainsFunc(records, nova.Migration.Open)
	mayHaveCollided := history.WasRetriedAsLost(records) || slices.ContainsFunc(records, hasFailedOnDestination)
	return mayBeRebuilding || mayHaveCollided
}
