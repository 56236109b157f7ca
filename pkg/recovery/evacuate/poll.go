package evacuate

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// observeServices notes what a poll's services show of the database, the claim and the host's heartbeats, and adds the
// cluster's facts to the snapshot.
func (e *Engine) observeServices(ctx context.Context, snapshot *history.Snapshot) error {
	var conductors []nova.Service
	if history.NeedsConductors(snapshot.Services) {
		conductors, _ = e.Nova.Conductors(ctx) // without them, this poll shows no write
	}
	e.writes.Observe(snapshot.Services, conductors, snapshot.Began)
	e.inFlight = e.inFlight.Advance(e.writes, e.Now(), e.Policy.APITimeout)
	service, _ := history.ServiceOf(snapshot.Services, e.Host)
	if err := e.compareMarker(ctx, service); err != nil {
		return err
	}
	e.noteHeartbeats(service)
	e.sharedHeartbeat.Store(int32(e.heartbeat))
	e.addClusterFacts(snapshot)
	e.capacityGrew = e.capacityGrew || moreCapacity(e.services, snapshot.Services)
	e.services = snapshot.Services
	return nil
}

// situation completes a poll that has listed the services, runs the follow-up queries, and returns the input of Decide.
func (e *Engine) situation(ctx context.Context, snapshot history.Snapshot) (s Situation, err error) {
	if err := e.pollInstances(ctx, &snapshot); err != nil {
		return s, err
	}
	if err := e.observeServices(ctx, &snapshot); err != nil {
		return s, err
	}
	e.renewLooks(snapshot.Services, snapshot.Servers)
	snapshot.Now, snapshot.Clock = e.Now(), e.clock() // the lists show nothing of the time that the details take
	volumes, stop := e.prefetchVolumes(ctx, snapshot.Servers)
	defer stop()
	if err := e.fetchDetails(ctx, &snapshot); err != nil {
		return s, err
	}
	e.awaitFirstLooks(ctx, snapshot.Servers)
	snapshot.Events, snapshot.EventsFetchedAt = eventsOf(e.failedEvents())
	source := e.source()
	snapshot.SeenPoweredOn = !source.seemsOff()
	s = Situation{
		Now: snapshot.Now, DisabledReason: e.fencing.AddTo(e.Marker).DisabledReason(), Heartbeat: e.heartbeat,
		Source: source, InFlight: e.inFlight, TakenOver: e.PriorClaim != "" || e.Unconfirmed, Sent: e.Ledger.sent,
		ForcedDownConfirmed: e.forcedDownConfirmed, Writes: e.writes,
		History: history.Read(snapshot), Attempts: e.Ledger.attempts, TiersBegun: e.tiersBegun, LostHosts: e.lostHosts(),
	}
	if e.Share != nil {
		slots, burst := e.Share(len(s.History.Destinations()))
		s.SlotsLent, s.BurstLent = max(e.Policy.MaxInFlight-slots, 0), max(Burst-burst, 0)
	}
	e.noteArrivals(s)
	e.queryArrivals(ctx, s)
	e.noteOrphans(s)
	e.addHostFacts(snapshot, &s)
	e.addLooks(ctx, &s)
	s.Attempts = UpdateAttempts(s, e.Policy)
	if e.capacityGrew {
		e.capacityGrew, e.capacitySince = false, e.Now()
		for id, a := range s.Attempts {
			a.NotBefore = time.Time{} // the new host may take it now
			s.Attempts[id] = a
		}
	}
	if s.Gap.IsOpen() { // hosts that are down now show no lack of capacity
		e.capacitySince = e.Now()
	}
	s.MachineOff = e.MachineOff != nil && e.MachineOff()
	s.CapacitySince = e.capacitySince
	e.Ledger.attempts = maps.Clone(s.Attempts)
	e.addObstacles(ctx, &s, volumes)
	e.addForecast(ctx, &s)
	return e.runQueries(ctx, snapshot, s)
}

// runQueries runs the follow-up queries for a situation, and returns it updated with the results. A failed query blocks
// only its own instance.
func (e *Engine) runQueries(ctx context.Context, snapshot history.Snapshot, s Situation) (Situation, error) {
	e.addDomains(&snapshot, &s)
	e.addPowers(ctx, &s)
	e.addResizes(ctx, &s)
	s.QueryErrors, s.QueryTimedOut = e.queryErrors()
	queries := PendingQueries(s, e.Policy)
	if len(queries.Allocations)+len(queries.Events)+len(queries.AllRecords) == 0 {
		return s, nil
	}
	snapshot.Allocations = each(ctx, e, queryAllocations, queries.Allocations, e.Nova.AllocatedHosts)
	snapshot.AllRecords = each(ctx, e, queryRecords, queries.AllRecords, e.Nova.EvacuationsOf)
	if slices.ContainsFunc(s.History.Instances, history.Instance.MayHaveDiedWithController) {
		snapshot.FencedControllers = e.withConductors(ctx, snapshot.FencedControllers)
	}
	e.fetchEvents(ctx, queries.Events, snapshot.Servers)
	snapshot.Events, snapshot.EventsFetchedAt = eventsOf(e.events)
	if err := ctx.Err(); err != nil {
		return s, err
	}
	s.History = history.Read(snapshot)
	if e.hasNewDomains(s) { // only the events have shown them
		e.addDomains(&snapshot, &s)
	}
	e.hasRefusal = s.hasRefusal()
	s.QueryErrors, s.QueryTimedOut = e.queryErrors()
	s.Attempts = UpdateAttempts(s, e.Policy)
	e.Ledger.attempts = maps.Clone(s.Attempts)
	return s, nil
}

// clock returns the converter from this machine's time to Nova's.
func (e *Engine) clock() history.Clock { return history.ClockOf(e.Nova.Skew()) }

// noteHeartbeats updates e.heartbeat, the liveness of the host's nova-compute.
func (e *Engine) noteHeartbeats(service nova.Service) {
	late := e.Now().Before(e.lateUntil)
	if !late && !e.lateUntil.IsZero() {
		e.heartbeats, e.lateUntil = history.Heartbeats{}, time.Time{} // earlier changes may have been our own requests
	}
	e.heartbeat = e.heartbeats.Observe(service, e.Marker.Since, e.Now())
	if late {
		e.heartbeat = min(e.heartbeat, history.StampChanged)
	}
	if e.heardUntil.IsZero() {
		e.heardUntil = e.Now()
		if service.Up {
			e.heardUntil = e.heardUntil.Add(history.HeartbeatTimeout)
		}
	}
	// The marker is still the hook's, yet updated_at is much later than the fencing. Either a heartbeat or somebody's
	// request advanced it, so it is unknown whether the host has run. A late request of the hook may even land after
	// our claim, so nothing is concluded once e.forceDownSent is true.
	marker, ours := record.ParseMarker(service.DisabledReason)
	moved := e.fencing.CertainlyBeforeBy(e.Policy.APITimeout, history.Stamp(service.Updated))
	if !e.forceDownSent && !e.forcedDownConfirmed && service.ForcedDown && ours && marker.Claim == "" && moved {
		e.powerUnknownUntil = e.Now().Add(history.HeartbeatTimeout)
	}
	if e.Now().Before(e.heardUntil) {
		e.heartbeat = max(e.heartbeat, history.RecentlyUp)
	}
	if e.Now().Before(e.powerUnknownUntil) {
		e.heartbeat = max(e.heartbeat, history.StampChanged)
	}
}

// notePoweredOn returns since when each of the fenced hosts that are powered on has been so at every poll.
func (e *Engine) notePoweredOn(hosts map[string]bool) map[string]time.Time {
	since := map[string]time.Time{}
	for host := range hosts {
		since[host] = cmp.Or(e.poweredOnSince[host], e.Now())
	}
	e.poweredOnSince = since
	return since
}

// source returns what is known of the host's power now. The goroutines of requests call it, too.
func (e *Engine) source() SourceState {
	heartbeat := history.Liveness(e.sharedHeartbeat.Load())
	switch {
	case e.Source != nil:
		return e.Source(heartbeat)
	case heartbeat == history.Alive:
		return SourceRuns
	case heartbeat == history.StampChanged:
		return SourceUnknown
	}
	return SourceOff
}

// noteFencing updates e.fencing. A proven time is never replaced, because it is written to Nova only once.
func (e *Engine) noteFencing(service nova.Service) {
	switch {
	case e.fencing.Proven():
	case e.Fenced == nil:
		e.fencing = e.clock().LocalFencing(e.Marker.Since)
	default:
		marker, _ := record.ParseMarker(service.DisabledReason)
		e.fencing = e.Fenced(e.clock(), marker)
	}
}

// poll lists Nova's services, evacuation records and instances. history.Snapshot explains the order.
func (e *Engine) poll(ctx context.Context) (history.Snapshot, error) {
	s, err := e.pollServices(ctx)
	if err == nil {
		err = e.pollInstances(ctx, &s)
	}
	return s, err
}

// pollServices is the first part of poll.
func (e *Engine) pollServices(ctx context.Context) (history.Snapshot, error) {
	requested := e.Now()
	services, err := e.Nova.Services(ctx)
	if err != nil {
		return history.Snapshot{}, err
	}
	return e.snapshotOf(ServiceList{services, requested, e.Now()})
}

// snapshotOf begins a snapshot with a list of services.
func (e *Engine) snapshotOf(list ServiceList) (history.Snapshot, error) {
	s := history.Snapshot{
		Began: list.Requested, Host: e.Host, Services: hostname.Distinct(list.Services), Tier: e.Policy.Rules.Tiers.Of,
	}
	service, listed := history.ServiceOf(s.Services, e.Host)
	if !listed {
		return s, &nova.Error{Op: "find the nova-compute of host " + e.Host, Kind: nova.ErrNotFound,
			Message: "Nova no longer lists it"}
	}
	e.noteFencing(service)
	s.Fenced = e.fencing
	return s, nil
}

// pollInstances is the second part of poll.
func (e *Engine) pollInstances(ctx context.Context, s *history.Snapshot) (err error) {
	if s.Evacuations, err = e.Nova.Evacuations(ctx, e.Host, s.Fenced.RecordsSince()); err != nil {
		return err
	}
	s.Servers, err = e.Nova.Servers(ctx, e.Host)
	return err
}

// fetchDetails completes a poll with its live migrations and, concurrently, renews the facts for addHostFacts. The two
// use different fields of e.
func (e *Engine) fetchDetails(ctx context.Context, s *history.Snapshot) error {
	var group errgroup.Group
	group.Go(func() (err error) {
		s.LiveMigrations, err = e.fetchLiveMigrations(ctx, s.Servers, s.Fenced)
		return err
	})
	group.Go(func() error { return e.fetchHostFacts(ctx, s.Services, s.Servers) })
	return group.Wait()
}

// fetchedMigrations is the cached result of Nova.LiveMigrations.
type fetchedMigrations struct {
	at       time.Time
	examined map[string]bool   // the instances that it covers
	dests    map[string]string // by instance
}

// fetchLiveMigrations returns the value of history.Snapshot.LiveMigrations. No live migration begins from a dead host,
// so one query is usually enough. It is repeated for an instance that is new to the list, and for one that is in doubt:
// a failed query may have withheld the evidence, or an operator may have provided it.
func (e *Engine) fetchLiveMigrations(
	ctx context.Context, servers []nova.Server, fenced history.FencingTime,
) (map[string]string, error) {
	known := e.liveMigrations
	stale := e.Now().Sub(known.at) > queryRetryInterval
	if !slices.ContainsFunc(servers, func(s nova.Server) bool {
		return !known.examined[s.ID] || stale && known.dests[s.ID] != ""
	}) {
		return known.dests, nil
	}
	found, err := e.Nova.LiveMigrations(ctx, e.Host, servers, fenced.LiveMigrationsSince())
	if err != nil {
		return nil, err
	}
	known = fetchedMigrations{at: e.Now(), examined: map[string]bool{}, dests: map[string]string{}}
	for _, s := range servers {
		known.examined[s.ID] = true
	}
	for id, m := range found {
		known.dests[id] = m.Dest
	}
	e.liveMigrations = known
	return known.dests, nil
}

// each runs one kind of query for several instances, and returns the results by instance.
func each[Result any](ctx context.Context, e *Engine, kind queryKind, ids []string,
	fetch func(context.Context, string) (Result, error)) map[string]Result {
	results := map[string]Result{}
	var unreachable error
	for _, id := range ids {
		e.runQuery(query{id, kind}, &unreachable, func() error {
			result, err := fetch(ctx, id)
			if err == nil || errors.Is(err, nova.ErrNotFound) {
				results[id] = result
			}
			return err
		})
	}
	return results
}

// fetchEvents fetches the events of evacuations: for each at most every queryRetryInterval, and not again once they are
// final. A new error of the instance has them fetched at once, because a late request may be its cause. That holds
// for the final events of its newest evacuation too, because a copy of that request may have followed. It drops the
// cached events of all other evacuations, except failed ones.
func (e *Engine) fetchEvents(ctx context.Context, evacuations []nova.Migration, servers []nova.Server) {
	erredAt := map[string]time.Time{}
	for _, s := range servers {
		if s.VMState == "error" {
			erredAt[s.ID] = s.Updated
		}
	}
	newest := map[string]int{}
	for _, m := range evacuations {
		newest[m.Instance] = max(newest[m.Instance], m.ID)
	}
	e.prefetchEvents(ctx, evacuations, erredAt)
	previous := e.events
	e.events = e.failedEvents()
	var unreachable error
	for _, m := range evacuations {
		known, cached := previous[m.ID]
		hasNewError := erredAt[m.Instance].After(known.erredAt)
		isStale := !known.final() && (hasNewError || e.Now().Sub(known.at) > queryRetryInterval)
		mayHaveCopy := hasNewError && m.ID == newest[m.Instance]
		if !cached || isStale || mayHaveCopy {
			e.runQuery(query{m.Instance, queryEvents}, &unreachable, func() error {
				at := e.Now() // the answer may lack what begins while Nova makes it
				events, err := e.Nova.RebuildEvents(ctx, m.Instance, m.Created)
				if err == nil || errors.Is(err, nova.ErrNotFound) {
					known, cached = fetchedEvents{events: events, at: at, erredAt: erredAt[m.Instance]}, true
				}
				return err
			})
		}
		if cached {
			known.failed = known.events.Failed || m.Status == nova.StatusFailed || m.Status == nova.StatusError
			e.events[m.ID] = known
		}
	}
}

// failedEvents returns the cached events of failed evacuations. Every snapshot starts with them, because they show
// where an instance may have a guest, long after the failure.
func (e *Engine) failedEvents() map[int]fetchedEvents {
	failed := map[int]fetchedEvents{}
	for id, known := range e.events {
		if known.failed {
			failed[id] = known
		}
	}
	return failed
}

// eventsOf converts cached events to the Events and EventsFetchedAt of a history.Snapshot.
func eventsOf(cache map[int]fetchedEvents) (map[int]nova.RebuildEvents, map[int]time.Time) {
	all, fetchedAt := map[int]nova.RebuildEvents{}, map[int]time.Time{}
	for id, known := range cache {
		all[id], fetchedAt[id] = known.events, known.at
	}
	return all, fetchedAt
}

// runQuery calls run and records its result, unless q failed too recently to be retried. If the API is unreachable, it
// stores the error in *unreachable. Later queries that share that pointer fail without running, because each could take
// a full request timeout.
func (e *Engine) runQuery(q query, unreachable *error, run func() error) {
	if !e.due(q) {
		return
	}
	err := *unreachable
	if err == nil {
		err = run()
	}
	if nova.IsUnreachable(err) {
		*unreachable = err
	}
	e.recordResult(q, err)
}

// due reports whether a query may run: it has not failed within queryRetryInterval.
func (e *Engine) due(q query) bool {
	before, failed := e.queryFailures[q]
	return !failed || e.Now().Sub(before.at) > queryRetryInterval
}

// recordResult records the success or failure of a query, and logs each new error.
func (e *Engine) recordResult(q query, err error) {
	if err == nil || errors.Is(err, nova.ErrNotFound) {
		delete(e.queryFailures, q)
		return
	}
	before, noted := e.queryFailures[q]
	if !noted || before.err.Error() != err.Error() {
		e.logAbout(q.instance).Warnf("the instance is waiting: %v", err)
	}
	since := e.Now()
	if noted && since.Sub(before.at) <= 2*queryRetryInterval {
		since = before.since // it has failed at every retry
	}
	e.queryFailures[q] = queryFailure{err, e.Now(), since}
}

// queryErrors returns the errors of the recently failed queries that block instances. timedOut marks those that have
// been failing for longer than queryTimeout. Allocation queries are excluded: they can only show that an evacuation is
// over, and without a result it counts as in progress.
func (e *Engine) queryErrors() (errs map[string]error, timedOut map[string]bool) {
	errs, timedOut = map[string]error{}, map[string]bool{}
	for q, n := range e.queryFailures {
		if q.kind != queryAllocations && e.Now().Sub(n.at) <= queryRetryInterval {
			errs[q.instance] = n.err
			timedOut[q.instance] = timedOut[q.instance] || e.Now().Sub(n.since) > queryTimeout
		}
	}
	return errs, timedOut
}

// moreCapacity reports whether a compute host has become usable between two polls. before is nil at the first poll.
func moreCapacity(before, now []nova.Service) bool {
	previous := history.IndexServices(before)
	return before != nil && slices.ContainsFunc(now, func(s nova.Service) bool {
		return history.Usable(s) && !history.Usable(previous.Of(s.Host))
	})
}
