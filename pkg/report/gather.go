package report

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Nova is the part of nova.Client that a report uses.
type Nova interface {
	Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Server(ctx context.Context, id string) (nova.Server, error)
	EvacuateActions(ctx context.Context, id string, since time.Time) ([]nova.EvacuateAction, error)
	Actions(ctx context.Context, id string) ([]nova.Action, error)
	Skew() nova.Skew
}

const (
	// clockMargin is how long before the fencing Nova may date something that happened after it. Timestamps are whole
	// seconds, and synchronized clocks differ by a second or two.
	clockMargin = 3 * time.Second
	// maxEvacuationGap separates fencings that only Nova's records show: two evacuations that are further apart belong
	// to different fencings.
	maxEvacuationGap = time.Hour
	// refencingLookback is how far before a repeated fencing a report looks for evacuations that were still in progress
	// at that fencing.
	refencingLookback = time.Hour
	// maxConcurrentRequests keeps a report from loading nova-api.
	maxConcurrentRequests = 4
)

// Gather queries Nova for the facts of a fencing. service is the host's nova-compute.
func Gather(ctx context.Context, n Nova, service nova.Service, f Fencing, now func() time.Time) (Facts, error) {
	facts := Facts{Fencing: f, Service: service, Skew: n.Skew(), Servers: map[string]nova.Server{},
		Actions: map[string][]nova.EvacuateAction{}, StoppedAfterArrival: map[string]bool{}}
	var since, until time.Time
	if !f.Since.IsZero() {
		at, _ := facts.fencedAt()
		since = at.Add(-clockMargin)
	}
	if !f.Until.IsZero() {
		until = facts.toNovaClock(f.Until)
	}
	begun := since
	if f.Gen > 1 && !since.IsZero() {
		begun = since.Add(-refencingLookback)
	}
	migrations, err := n.Evacuations(ctx, service.Host, begun)
	if err != nil {
		return facts, err
	}
	for _, m := range migrations { // newest first
		if m.Source != service.Host || !until.IsZero() && m.Created.After(until) || m.Created.Before(since) && endedBefore(m, since) {
			continue
		}
		if n := len(facts.Migrations); f.Since.IsZero() && n > 0 && facts.Migrations[n-1].Created.Sub(m.Created) > maxEvacuationGap {
			facts.Gaps = append(facts.Gaps, fmt.Sprintf(gapOlderEvacuations, maxEvacuationGap))
			break
		}
		facts.Migrations = append(facts.Migrations, m)
	}
	if f.Record != nil {
		if facts.OnHost, err = n.Servers(ctx, service.Host); err != nil {
			return facts, err
		}
	}
	if since.IsZero() && len(facts.Migrations) > 0 {
		first := facts.Migrations[len(facts.Migrations)-1].Created
		since = first.Add(-clockMargin)
		facts.useFencingHistory(first)
	}
	if err := fetchInstances(ctx, n, &facts, since, until); err != nil {
		return facts, err
	}
	facts.Now = now()
	return facts, nil
}

// endedBefore reports whether an evacuation had ended before the time at.
func endedBefore(m nova.Migration, at time.Time) bool {
	return m.Status != nova.StatusAccepted && m.Status != nova.StatusPreMigrating && m.Updated.Before(at)
}

// useFencingHistory sets Fencing.Since to the last fencing in the cluster's history that shortly precedes first, the
// start of the first evacuation.
func (f *Facts) useFencingHistory(first time.Time) {
	for _, at := range f.Fencing.History {
		if before := first.Add(clockMargin).Sub(at); before >= 0 && before < maxEvacuationGap && at.After(f.Fencing.Since) {
			f.Fencing.Since = at
		}
	}
}

// fetchInstances adds each instance's current state to the facts, and its evacuate actions between since and until.
func fetchInstances(ctx context.Context, n Nova, facts *Facts, since, until time.Time) error {
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentRequests)
	b := newBuilder(*facts)
	for _, id := range b.instanceIDs() {
		group.Go(func() error {
			var server nova.Server
			if _, onHost := b.onHost[id]; !onHost {
				err := withRetries(func() (err error) { server, err = n.Server(ctx, id); return err })
				switch {
				case errors.Is(err, nova.ErrNotFound):
					return nil // the instance was deleted
				case err != nil:
					return err
				}
				mu.Lock()
				facts.Servers[id] = server
				mu.Unlock()
			}
			from := since
			if records := b.records[id]; len(records) > 0 && records[0].Created.Before(since) {
				from = records[0].Created.Add(-clockMargin) // this evacuation was under way when the host was fenced again
			}
			var actions []nova.EvacuateAction
			err := withRetries(func() (err error) { actions, err = n.EvacuateActions(ctx, id, from); return err })
			var all []nova.Action
			if err == nil && len(actions) > 0 && server.VMState == "stopped" {
				err = withRetries(func() (err error) { all, err = n.Actions(ctx, id); return err })
			}
			mu.Lock()
			defer mu.Unlock()
			switch {
			case errors.Is(err, nova.ErrNotFound):
			case errors.Is(err, nova.ErrRefused):
				facts.ActionsErr = err
			case err != nil:
				return err
			default:
				facts.StoppedAfterArrival[id] = stoppedAfterArrival(all, len(actions))
				facts.Actions[id] = slices.DeleteFunc(actions,
					func(a nova.EvacuateAction) bool { return !until.IsZero() && a.Started.After(until) })
			}
			return nil
		})
	}
	return group.Wait()
}

// stoppedAfterArrival reports whether an instance was stopped only after its evacuation. actions are newest first.
// evacuations is how many of their evacuate actions belong to the report.
func stoppedAfterArrival(actions []nova.Action, evacuations int) bool {
	last, first := slices.IndexFunc(actions, func(a nova.Action) bool { return a.Name == "evacuate" }), -1
	for n, a := range actions {
		if a.Name == "evacuate" && evacuations > 0 {
			evacuations--
			first = n
		}
	}
	return last >= 0 && history.StoppedLast(actions[:last]) && !history.StoppedLast(actions[first+1:])
}

// withRetries makes a request up to three times while Nova is unreachable. Nova is busiest just after an evacuation,
// and one timeout among many requests must not fail the report.
func withRetries(request func() error) error {
	err := request()
	for range 2 {
		if !nova.IsUnreachable(err) {
			break
		}
		err = request()
	}
	return err
}
