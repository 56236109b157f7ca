package evacuate

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// situation looks at Nova, and asks what the look leaves open. It returns all that a decision needs.
func (e *Engine) situation(ctx context.Context) (s Situation, err error) {
	look, err := e.poll(ctx)
	if err != nil {
		return s, err
	}
	e.writes.Observe(look.Services, look.Began)
	e.inFlight = e.inFlight.Advance(e.writes, e.Now(), e.Policy.APITimeout)
	service, _ := history.ServiceOf(look.Services, e.Host)
	if err := e.compareMarker(ctx, service); err != nil {
		return s, err
	}
	e.noteHeartbeats(service)
	if e.FencedHosts != nil {
		look.PoweredOn, look.MaybeRunning = e.FencedHosts(look.Services)
	}
	look.Events, look.EventsFetchedAt = eventsOf(e.failedEvents())
	source := e.source()
	look.Now, look.Clock, look.SeenPoweredOn = e.Now(), e.clock(), source != SourceOff
	s = Situation{
		Now: look.Now, DisabledReason: e.fencing.AddTo(e.Marker).DisabledReason(), Heartbeat: e.heartbeat, Source: source,
		InFlight: e.inFlight, TakenOver: e.PriorClaim != "" || e.Unconfirmed, Sent: e.Ledger.sent, ForcedDownConfirmed: e.forcedDownConfirmed, Writes: e.writes,
		History: history.Read(look), Attempts: e.Ledger.attempts, TiersBegun: e.tiersBegun,
	}
	if e.Slots != nil {
		s.SlotsLent = max(e.Policy.MaxInFlight-e.Slots(len(s.History.Destinations())), 0)
	}
	e.noteArrivals(s)
	e.queryArrivals(ctx, s)
	e.noteOrphans(s)
	s.Attempts = UpdateAttempts(s, e.Policy)
	if e.moreCapacity(look.Services) {
		e.capacitySince = e.Now()
		for id, a := range s.Attempts {
			a.NotBefore = time.Time{} // the new host may take it now
			s.Attempts[id] = a
		}
	}
	s.MachineOff = e.MachineOff != nil && e.MachineOff()
	s.NeverOff, s.AdmitRequested = look.MaybeRunning[e.Host], e.AdmitRequested
	s.CapacitySince, s.UnsupportedHypervisor, s.CanReturn = e.capacitySince, e.UnsupportedHypervisor, e.CanReturn != nil && e.CanReturn()
	e.Ledger.attempts = maps.Clone(s.Attempts)
	return e.runQueries(ctx, look, s)
}

// runQueries asks what a situation leaves open, and returns the situation with
// the answers. A question without an answer holds up its instance alone.
func (e *Engine) runQueries(ctx context.Context, look history.Snapshot, s Situation) (_ Situation, err error) {
	// The order of sending depends on this, and the next questions follow that order.
	if s.Facts, err = e.hostFacts(ctx, look); err != nil {
		return s, err
	}
	s.QueryErrors, s.QueryTimedOut = e.queryErrors()
	questions := PendingQueries(s, e.Policy)
	if len(questions.Allocations)+len(questions.Events)+len(questions.AllRecords) == 0 {
		return s, nil
	}
	look.Allocations = each(ctx, e, queryAllocations, questions.Allocations, e.Nova.AllocatedHosts)
	look.AllRecords = each(ctx, e, queryRecords, questions.AllRecords, e.Nova.EvacuationsOf)
	e.fetchEvents(ctx, questions.Events)
	look.Events, look.EventsFetchedAt = eventsOf(e.events)
	if err := ctx.Err(); err != nil {
		return s, err
	}
	s.History = history.Read(look)
	s.QueryErrors, s.QueryTimedOut = e.queryErrors()
	s.Attempts = UpdateAttempts(s, e.Policy)
	e.Ledger.attempts = maps.Clone(s.Attempts)
	return s, nil
}

// clock returns how to convert a time of this machine to Nova's clock.
func (e *Engine) clock() history.Clock { return history.ClockOf(e.Nova.Skew()) }

// noteHeartbeats notes what the heartbeats of the host's nova-compute say.
func (e *Engine) noteHeartbeats(service nova.Service) {
	late := e.Now().Before(e.lateUntil)
	if !late && !e.lateUntil.IsZero() {
		e.heartbeats, e.lateUntil = history.Heartbeats{}, time.Time{} // what was seen until now may have been our requests
	}
	e.heartbeat = e.heartbeats.Observe(service, e.Marker.Since, e.Now())
	if late {
		e.heartbeat = min(e.heartbeat, history.StampChanged)
	}
	if e.heardUntil.IsZero() {
		if e.heardUntil = e.Now(); service.Up {
			e.heardUntil = e.heardUntil.Add(history.HeartbeatTimeout)
		}
	}
	// Nova knows only what the hook told it, and yet updated_at is much later than the fencing. A
	// heartbeat has moved it, or somebody's request: it is unclear whether the host has run. A late
	// request of the hook may even come after our claim, so nothing is concluded once e.told is true.
	told, ours := record.ParseMarker(service.DisabledReason)
	moved := e.fencing.CertainlyBeforeBy(e.Policy.APITimeout, history.Stamp(service.Updated))
	if !e.forceDownSent && !e.forcedDownConfirmed && service.ForcedDown && ours && told.Claim == "" && moved {
		e.powerUnknownUntil = e.Now().Add(history.HeartbeatTimeout)
	}
	if e.Now().Before(e.heardUntil) {
		e.heartbeat = max(e.heartbeat, history.RecentlyUp)
	}
	if e.Now().Before(e.powerUnknownUntil) {
		e.heartbeat = max(e.heartbeat, history.StampChanged)
	}
}

// source returns what is known of the host's power now.
func (e *Engine) source() SourceState {
	switch {
	case e.Source != nil:
		return e.Source(e.heartbeat)
	case e.heartbeat == history.Alive:
		return SourceRuns
	case e.heartbeat == history.StampChanged:
		return SourceUnknown
	}
	return SourceOff
}

// compareMarker compares this owner's claim with the one that Nova's service of the host names. It
// returns a SupersededError if Nova's is later, and notes a doubt if the record has lost an earlier one.
func (e *Engine) compareMarker(ctx context.Context, service nova.Service) error {
	found, _ := record.ParseMarker(service.DisabledReason)
	superseded, lost := e.compareClaim(found)
	if superseded {
		return &SupersededError{e.Host, found}
	}
	if lost {
		if err := e.MarkUnconfirmed(ctx); err != nil {
			return err
		}
		e.Log.Warnf("the record has lost an earlier controller's work (%s), which Nova still knows: that one may have started instances", found.Claim)
		e.Unconfirmed, e.inFlight = true, history.InFlightWindow{Since: e.Now()}
	}
	e.compared = true
	return nil
}

// compareClaim compares the claim with what Nova names. superseded is true if Nova knows of a later fencing or claim.
// lost is true if Nova names an earlier claim that the record has lost.
func (e *Engine) compareClaim(told record.NovaMarker) (superseded, lost bool) {
	another := told.Claim != "" && told.Claim != e.Marker.Claim
	switch {
	case e.Marker.LaterThan(told):
		return false, false
	case told.LaterThan(e.Marker), another && e.forcedDownConfirmed: // Nova has named our claim before
		return true, false
	}
	return false, another && !e.compared && told.Claim != e.PriorClaim
}

// noteFencing notes when the host was fenced. A proven moment is not replaced: Nova is told it once.
func (e *Engine) noteFencing(service nova.Service) {
	switch {
	case e.fencing.Proven():
	case e.Fenced == nil:
		e.fencing = e.clock().LocalFencing(e.Marker.Since)
	default:
		told, _ := record.ParseMarker(service.DisabledReason)
		e.fencing = e.Fenced(e.clock(), told)
	}
}

// poll asks Nova for the services, evacuation records and instances. history.Snapshot says why in this order.
func (e *Engine) poll(ctx context.Context) (history.Snapshot, error) {
	s := history.Snapshot{Began: e.Now()}
	services, err := e.Nova.Services(ctx)
	if err != nil {
		return s, err
	}
	s.Host, s.Services, s.Tier = e.Host, hostname.Distinct(services), e.Policy.Rules.Tiers.Of
	service, listed := history.ServiceOf(s.Services, e.Host)
	if !listed {
		return s, &nova.Error{Op: "find the nova-compute of host " + e.Host, Kind: nova.ErrNotFound,
			Message: "Nova lists it no more"}
	}
	e.noteFencing(service)
	s.Fenced = e.fencing
	if s.Evacuations, err = e.Nova.Evacuations(ctx, e.Host, s.Fenced.RecordsSince()); err != nil {
		return s, err
	}
	if e.liveMigrations == nil { // once: no live migration begins from a dead host
		if e.liveMigrations, err = e.Nova.LiveMigrations(ctx, e.Host, s.Fenced.LiveMigrationsSince()); err != nil {
			return s, err
		}
	}
	s.LiveMigrations = e.liveMigrations
	s.Servers, err = e.Nova.Servers(ctx, e.Host)
	return s, err
}

// each asks one question about several instances, and returns the answers by instance.
func each[Answer any](ctx context.Context, e *Engine, kind queryKind, ids []string,
	ask func(context.Context, string) (Answer, error)) map[string]Answer {
	answers := map[string]Answer{}
	var away error
	for _, id := range ids {
		e.runQuery(query{id, kind}, &away, func() error {
			answer, err := ask(ctx, id)
			if err == nil || errors.Is(err, nova.ErrNotFound) {
				answers[id] = answer
			}
			return err
		})
	}
	return answers
}

// fetchEvents asks for the events of evacuations: for each at most every queryRetryInterval, and not again once they say
// how it has ended. It forgets the events of other evacuations, but for failed ones.
func (e *Engine) fetchEvents(ctx context.Context, evacuations []nova.Migration) {
	was := e.events
	e.events = e.failedEvents()
	var away error
	for _, m := range evacuations {
		known, is := was[m.ID]
		if !is || !known.final() && e.Now().Sub(known.at) > queryRetryInterval {
			e.runQuery(query{m.Instance, queryEvents}, &away, func() error {
				at := e.Now() // the answer may lack what begins while Nova makes it
				course, err := e.Nova.RebuildEvents(ctx, m.Instance, m.Created)
				if err == nil || errors.Is(err, nova.ErrNotFound) {
					known, is = fetchedEvents{events: course, at: at}, true
				}
				return err
			})
		}
		if is {
			known.failed = known.events.Failed || m.Status == nova.StatusFailed || m.Status == nova.StatusError
			e.events[m.ID] = known
		}
	}
}

// failedEvents returns what is known of the events of failed evacuations. Every look
// begins with that: it tells where an instance may have a guest, long after the failure.
func (e *Engine) failedEvents() map[int]fetchedEvents {
	failed := map[int]fetchedEvents{}
	for id, known := range e.events {
		if known.failed {
			failed[id] = known
		}
	}
	return failed
}

// eventsOf returns traces as a look has them.
func eventsOf(traces map[int]fetchedEvents) (map[int]nova.RebuildEvents, map[int]time.Time) {
	all, asked := map[int]nova.RebuildEvents{}, map[int]time.Time{}
	for id, known := range traces {
		all[id], asked[id] = known.events, known.at
	}
	return all, asked
}

// runQuery asks a question and notes a failure. It does nothing if the question
// failed a moment ago. A question that reached nobody sets away. Then the others
// of its kind are not asked, because each could take as long as a request may.
func (e *Engine) runQuery(q query, away *error, runQuery func() error) {
	if !e.due(q) {
		return
	}
	err := *away
	if err == nil {
		err = runQuery()
	}
	if nova.IsUnreachable(err) {
		*away = err
	}
	e.recordResult(q, err)
}

// due reports whether a question may be asked: it has not failed a moment ago.
func (e *Engine) due(q query) bool {
	before, failed := e.queryFailures[q]
	return !failed || e.Now().Sub(before.at) > queryRetryInterval
}

// recordResult notes what came of a question.
func (e *Engine) recordResult(q query, err error) {
	if err == nil || errors.Is(err, nova.ErrNotFound) {
		delete(e.queryFailures, q)
		return
	}
	before, noted := e.queryFailures[q]
	if !noted || before.err.Error() != err.Error() {
		e.Log.WithField("instance", q.instance).Warnf("the instance waits: %v", err)
	}
	since := e.Now()
	if noted && since.Sub(before.at) <= 2*queryRetryInterval {
		since = before.since // it was asked again as soon as it could be
	}
	e.queryFailures[q] = queryFailure{err, e.Now(), since}
}

// queryErrors returns the errors of the questions that failed a moment ago and hold up instances.
// mute holds those that have failed for longer than queryTimeout. Questions about room at placement are
// left out: they only tell that an evacuation is over, and without an answer it counts as under way.
func (e *Engine) queryErrors() (errs map[string]error, mute map[string]bool) {
	errs, mute = map[string]error{}, map[string]bool{}
	for q, n := range e.queryFailures {
		if q.kind != queryAllocations && e.Now().Sub(n.at) <= queryRetryInterval {
			errs[q.instance] = n.err
			mute[q.instance] = mute[q.instance] || e.Now().Sub(n.since) > queryTimeout
		}
	}
	return errs, mute
}

// moreCapacity reports whether a compute host is usable now that was not at the last look.
func (e *Engine) moreCapacity(services []nova.Service) bool {
	now, more := map[string]bool{}, false
	for _, s := range services {
		if history.Usable(s) {
			now[s.Host] = true
			more = more || !e.usable[s.Host]
		}
	}
	more = more && e.usable != nil
	e.usable = now
	return more
}
