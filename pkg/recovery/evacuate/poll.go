package evacuate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file has an owner's poll: what the reader gathers, and what only the owner knows.

// capacity follows the compute hosts that can take instances.
type capacity struct {
	services []nova.Service // as of the last poll
	hasGrown bool           // a compute host has become usable, and the backoffs have yet to end
	since    time.Time      // when Run began, or a compute host last became usable
}

// observe takes the services of a poll.
func (c *capacity) observe(services []nova.Service) {
	previous := history.IndexServices(c.services)
	isNew := func(s nova.Service) bool { return history.Usable(s) && !history.Usable(previous.Of(s.Host)) }
	c.hasGrown = c.hasGrown || c.services != nil && slices.ContainsFunc(services, isNew)
	c.services = services
}

// addTo sets s.CapacitySince, and ends the backoffs if a host has become usable.
func (c *capacity) addTo(s *Situation, now time.Time) {
	if c.hasGrown {
		c.hasGrown, c.since = false, now
		for id, a := range s.Attempts {
			a.NotBefore = time.Time{} // the new host may take it now
			s.Attempts[id] = a
		}
	}
	if s.Gap.IsOpen() { // hosts that are down now show no lack of capacity
		c.since = now
	}
	s.CapacitySince = c.since
}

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
	e.liveness.observe(service, e.Marker.Since, e.hasUnexplainedUpdate(service), e.Now())
	e.reader.addClusterFacts(snapshot)
	snapshot.Dropped, snapshot.Answered = e.purger.droppedSoFar(), e.Ledger.leftAPI
	snapshot.AbandonedUpTo = e.Owner.AbandonedUpTo()
	e.capacity.observe(snapshot.Services)
	return nil
}

// hasUnexplainedUpdate reports whether the marker is still the hook's, yet updated_at is much later than the fencing.
// Either a heartbeat or somebody's request advanced it. A late request of the hook may even land after our claim, so
// nothing is concluded once that has been sent.
func (e *Engine) hasUnexplainedUpdate(service nova.Service) bool {
	marker, isOurs := record.ParseMarker(service.DisabledReason)
	isOfHook := service.ForcedDown && isOurs && marker.Claim == ""
	isLater := e.reader.fencing.CertainlyBeforeBy(e.Policy.APITimeout, history.Stamp(service.Updated))
	return !e.forceDownSent && !e.forcedDownConfirmed && isOfHook && isLater
}

// situation completes a poll that has listed the services, runs the follow-up queries, and returns the input of Decide.
func (e *Engine) situation(ctx context.Context, snapshot history.Snapshot) (s Situation, err error) {
	r := e.reader
	if err := r.pollInstances(ctx, &snapshot); err != nil {
		return s, err
	}
	if err := e.observeServices(ctx, &snapshot); err != nil {
		return s, err
	}
	r.renewLooks(snapshot.Services, snapshot.Servers)
	snapshot.Now, snapshot.Clock = e.Now(), r.clock() // the lists show nothing of the time that the details take
	volumes, stop := r.prefetchVolumes(ctx, snapshot.Servers)
	defer stop()
	if err := r.fetchDetails(ctx, &snapshot); err != nil {
		return s, err
	}
	e.awaitFirstAnswers(ctx, snapshot.Servers)
	snapshot.Events, snapshot.EventsFetchedAt = eventsOf(r.failedEvents())
	s = e.ownSituation(&snapshot)
	e.noteArrivals(s)
	e.queryArrivals(ctx, s)
	e.noteOrphans(s)
	r.addHostFacts(snapshot, &s)
	s.AdmitRequested, s.CanReturn = e.AdmitRequested, e.Owner.CanReturn()
	r.addLooks(ctx, &s, func(kind instancemonitor.StorageKind) bool { return e.noteMark(ctx, kind) })
	s.Attempts = UpdateAttempts(s, e.Policy)
	e.capacity.addTo(&s, e.Now())
	s.MachineOff = e.Owner.MachineOff()
	r.addObstacles(ctx, &s, volumes)
	s.Forecast = e.forecaster.latestFor(ctx, s, e.Owner.Forecast, e.Now, e.Log)
	s, err = r.runQueries(ctx, snapshot, s)
	e.Ledger.attempts = maps.Clone(s.Attempts)
	return s, err
}

// ownSituation begins the situation of a snapshot with what only the owner knows.
func (e *Engine) ownSituation(snapshot *history.Snapshot) Situation {
	source := e.source()
	snapshot.SeenPoweredOn = !source.seemsOff()
	s := Situation{
		Now: snapshot.Now, DisabledReason: e.disabledReason(), Heartbeat: e.liveness.current(), Source: source,
		InFlight: e.inFlight, TakenOver: e.PriorClaim != "" || e.Unconfirmed, Sent: e.Ledger.sent,
		ForcedDownConfirmed: e.forcedDownConfirmed, Writes: e.writes, History: history.Read(*snapshot),
		Attempts: e.Ledger.attempts, TiersBegun: e.tiersBegun, LostHosts: e.Owner.LostHosts(e.capacity.services),
	}
	slots, burst := e.Owner.Share(len(s.History.Destinations()))
	s.SlotsLent, s.BurstLent = max(e.Policy.MaxInFlight-slots, 0), max(Burst-burst, 0)
	return s
}

// source returns what is known of the host's power now. The goroutines of requests call it, too.
func (e *Engine) source() SourceState { return e.Owner.Source(e.liveness.current()) }

// awaitFirstAnswers waits briefly for the first answers about disks, if all instances need them, and for the first reading
// of the host's mark, which was requested long before. That saves a poll.
func (e *Engine) awaitFirstAnswers(ctx context.Context, servers []nova.Server) {
	ctx, cancel := context.WithTimeout(ctx, firstLookWait)
	defer cancel()
	e.reader.awaitFirstLooks(ctx, servers)
	if !e.once.awaitMark && e.source() == SourceUnread {
		e.once.awaitMark = true // a storage that hangs must not slow down each poll
		e.Owner.AwaitMark(ctx)
	}
}

// noteMark has the owner store that the host has a mark, and reports whether disks may move.
func (e *Engine) noteMark(ctx context.Context, kind instancemonitor.StorageKind) bool {
	err := e.Owner.NoteMark(ctx, kind)
	if err != nil && !e.logged.hasNoteFailed {
		e.Log.Warnf("no disk is moved until the record has the host's mark: %v", err)
	}
	e.logged.hasNoteFailed = err != nil
	return err == nil
}
