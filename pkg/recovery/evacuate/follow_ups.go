package evacuate

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file runs the follow-up queries of a poll, and remembers their failures.

// queryRetryInterval is the minimum interval between two fetches of an evacuation's events, and before a failed query is
// retried.
const queryRetryInterval = 15 * time.Second

// query identifies a supplementary query about one instance or about the host.
type query struct {
	instance string
	kind     queryKind
}

type queryKind int

const (
	queryAllocations queryKind = iota
	queryEvents
	queryActions
	queryRecords
	queryAggregates
	queryImage
	queryRootDisk
	queryResize
)

// queryFailure is the latest failure of a query.
type queryFailure struct {
	err   error
	at    time.Time
	since time.Time // when it failed first
}

// runQueries runs the follow-up queries for a situation, and returns it updated with the results. A failed query blocks
// only its own instance.
func (r *reader) runQueries(ctx context.Context, snapshot history.Snapshot, s Situation) (Situation, error) {
	r.addDomains(&snapshot, &s)
	r.addPowers(ctx, &s)
	r.addResizes(ctx, &s)
	s.QueryErrors, s.QueryTimedOut = r.queryErrors()
	queries := PendingQueries(s, r.policy)
	if len(queries.Allocations)+len(queries.Events)+len(queries.AllRecords) == 0 {
		return s, nil
	}
	snapshot.Allocations = each(ctx, r, queryAllocations, queries.Allocations, r.nova.AllocatedHosts)
	snapshot.AllRecords = each(ctx, r, queryRecords, queries.AllRecords, r.nova.EvacuationsOf)
	if slices.ContainsFunc(s.History.Instances, history.Instance.MayHaveDiedWithController) {
		snapshot.FencedControllers = r.withConductors(ctx, snapshot.FencedControllers)
	}
	r.fetchEvents(ctx, queries.Events, snapshot.Servers)
	snapshot.Events, snapshot.EventsFetchedAt = eventsOf(r.events)
	if err := ctx.Err(); err != nil {
		return s, err
	}
	s.History = history.Read(snapshot)
	if r.hasNewDomains(s) { // only the events have shown them
		r.addDomains(&snapshot, &s)
	}
	r.hasRefusal = s.hasRefusal()
	s.QueryErrors, s.QueryTimedOut = r.queryErrors()
	s.Attempts = UpdateAttempts(s, r.policy)
	return s, nil
}

// each runs one kind of query for several instances, and returns the results by instance.
func each[Result any](ctx context.Context, r *reader, kind queryKind, ids []string,
	fetch func(context.Context, string) (Result, error)) map[string]Result {
	results := map[string]Result{}
	var unreachable error
	for _, id := range ids {
		r.runQuery(query{id, kind}, &unreachable, func() error {
			result, err := fetch(ctx, id)
			if err == nil || errors.Is(err, nova.ErrNotFound) {
				results[id] = result
			}
			return err
		})
	}
	return results
}

// runQuery calls run and records its result, unless q failed too recently to be retried. If the API is unreachable, it
// stores the error in *unreachable. Later queries that share that pointer fail without running, because each could take
// a full request timeout.
func (r *reader) runQuery(q query, unreachable *error, run func() error) {
	if !r.due(q) {
		return
	}
	err := *unreachable
	if err == nil {
		err = run()
	}
	if nova.IsUnreachable(err) {
		*unreachable = err
	}
	r.recordResult(q, err)
}

// due reports whether a query may run: it has not failed within queryRetryInterval.
func (r *reader) due(q query) bool {
	before, failed := r.queryFailures[q]
	return !failed || r.now().Sub(before.at) > queryRetryInterval
}

// recordResult records the success or failure of a query, and logs each new error.
func (r *reader) recordResult(q query, err error) {
	if err == nil || errors.Is(err, nova.ErrNotFound) {
		delete(r.queryFailures, q)
		return
	}
	before, noted := r.queryFailures[q]
	if !noted || before.err.Error() != err.Error() {
		r.log.about(q.instance).Warnf("the instance is waiting: %v", err)
	}
	since := r.now()
	if noted && since.Sub(before.at) <= 2*queryRetryInterval {
		since = before.since // it has failed at every retry
	}
	r.queryFailures[q] = queryFailure{err, r.now(), since}
}

// queryErrors returns the errors of the recently failed queries that block instances. timedOut marks those that have
// been failing for longer than queryTimeout. Allocation queries are excluded: they can only show that an evacuation is
// over, and without a result it counts as in progress.
func (r *reader) queryErrors() (errs map[string]error, timedOut map[string]bool) {
	errs, timedOut = map[string]error{}, map[string]bool{}
	for q, n := range r.queryFailures {
		if q.kind != queryAllocations && r.now().Sub(n.at) <= queryRetryInterval {
			errs[q.instance] = n.err
			timedOut[q.instance] = timedOut[q.instance] || r.now().Sub(n.since) > queryTimeout
		}
	}
	return errs, timedOut
}

// power derives the power state of an instance from its actions. onHost is false if it has moved. known is
// false if the query failed.
func (r *reader) power(ctx context.Context, id string, onHost bool, unreachable *error) (_ history.Power, known bool) {
	var actions []nova.Action
	q := query{id, queryActions}
	r.runQuery(q, unreachable, func() (err error) { actions, err = r.nova.Actions(ctx, id); return err })
	_, failed := r.queryFailures[q]
	return history.ReadPower(history.WithoutLostRebuilds(actions, r.fencing, onHost), r.fencing), !failed
}
