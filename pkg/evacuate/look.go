package evacuate

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/identity"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// situation looks at Nova, and asks what the look leaves open. It returns all that a decision needs.
func (e *Engine) situation(ctx context.Context) (s Situation, err error) {
	look, err := e.look(ctx)
	if err != nil {
		return s, err
	}
	e.writes.Observe(look.Services, look.Began)
	e.late = e.late.Advance(e.writes, e.Now(), e.Policy.APITime)
	service, _ := history.ServiceOf(look.Services, e.Host)
	if err := e.compareWitness(ctx, service); err != nil {
		return s, err
	}
	e.noteHeartbeats(service)
	if e.Others != nil {
		look.PoweredOn, look.MaybeRunning = e.Others(look.Services)
	}
	look.Events, look.EventsFetchedAt = courses(e.failedTraces())
	source := e.source()
	look.Now, look.Clock, look.SeenPoweredOn = e.Now(), e.clock(), source != SourceOff
	s = Situation{
		Now: look.Now, DisabledReason: e.fencing.AddTo(e.Witness).DisabledReason(), Heartbeat: e.heartbeat, Source: source,
		Doubt: e.late, Continued: e.Prior != "" || e.Doubt, Sent: e.Ledger.sent, WasDown: e.wasDown, Writes: e.writes,
		History: history.Read(look), Attempts: e.Ledger.attempts, TiersBegun: e.tiersBegun,
	}
	if e.Slots != nil {
		s.Given = max(e.Policy.MaxInFlight-e.Slots(len(s.History.Destinations())), 0)
	}
	e.noteArrivals(s)
	e.askArrivals(ctx, s)
	e.noteOrphans(s)
	s.Attempts = Learn(s, e.Policy)
	if e.moreCapacity(look.Services) {
		e.roomSince = e.Now()
		for id, a := range s.Attempts {
			a.NotBefore = time.Time{} // the new host may take it now
			s.Attempts[id] = a
		}
	}
	s.MachineOff = e.MachineOff != nil && e.MachineOff()
	s.NeverOff, s.WantedBack = look.MaybeRunning[e.Host], e.WantedBack
	s.RoomSince, s.NoEvacuation, s.GoesHome = e.roomSince, e.NoEvacuation, e.GoesHome != nil && e.GoesHome()
	e.Ledger.attempts = maps.Clone(s.Attempts)
	return e.answer(ctx, look, s)
}

// answer asks what a situation leaves open, and returns the situation with
// the answers. A question without an answer holds up its instance alone.
func (e *Engine) answer(ctx context.Context, look history.Snapshot, s Situation) (_ Situation, err error) {
	// The order of sending depends on this, and the next questions follow that order.
	if s.On, err = e.on(ctx, look); err != nil {
		return s, err
	}
	s.NoAnswer, s.Mute = e.unanswered()
	questions := Ask(s, e.Policy)
	if len(questions.Headed)+len(questions.Trace)+len(questions.Everywhere) == 0 {
		return s, nil
	}
	look.Allocations = each(ctx, e, askRoom, questions.Headed, e.Nova.AllocatedHosts)
	look.AllRecords = each(ctx, e, askRecords, questions.Everywhere, e.Nova.EvacuationsOf)
	e.trace(ctx, questions.Trace)
	look.Events, look.EventsFetchedAt = courses(e.traces)
	if err := ctx.Err(); err != nil {
		return s, err
	}
	s.History = history.Read(look)
	s.NoAnswer, s.Mute = e.unanswered()
	s.Attempts = Learn(s, e.Policy)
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
	e.heartbeat = e.heartbeats.Observe(service, e.Witness.Since, e.Now())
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
	moved := e.fencing.CertainlyBeforeBy(e.Policy.APITime, history.Stamp(service.Updated))
	if !e.told && !e.wasDown && service.ForcedDown && ours && told.Claim == "" && moved {
		e.suspect = e.Now().Add(history.HeartbeatTimeout)
	}
	if e.Now().Before(e.heardUntil) {
		e.heartbeat = max(e.heartbeat, history.RecentlyUp)
	}
	if e.Now().Before(e.suspect) {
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
		return SourceUnsure
	}
	return SourceOff
}

// compareWitness compares this owner's claim with the one that Nova's service of the host names. It
// returns a SupersededError if Nova's is later, and notes a doubt if the record has lost an earlier one.
func (e *Engine) compareWitness(ctx context.Context, service nova.Service) error {
	found, _ := record.ParseMarker(service.DisabledReason)
	superseded, lost := e.compareClaim(found)
	if superseded {
		return &SupersededError{e.Host, found}
	}
	if lost {
		if err := e.NoteDoubt(ctx); err != nil {
			return err
		}
		e.Log.Warnf("the record has lost an earlier controller's work (%s), which Nova still knows: that one may have started instances", found.Claim)
		e.Doubt, e.late = true, history.InFlightWindow{Since: e.Now()}
	}
	e.compared = true
	return nil
}

// compareClaim compares the claim with what Nova names. superseded is true if Nova knows of a later fencing or claim.
// lost is true if Nova names an earlier claim that the record has lost.
func (e *Engine) compareClaim(told record.NovaMarker) (superseded, lost bool) {
	another := told.Claim != "" && told.Claim != e.Witness.Claim
	switch {
	case e.Witness.LaterThan(told):
		return false, false
	case told.LaterThan(e.Witness), another && e.wasDown: // Nova has named our claim before
		return true, false
	}
	return false, another && !e.compared && told.Claim != e.Prior
}

// noteFencing notes when the host was fenced. A proven moment is not replaced: Nova is told it once.
func (e *Engine) noteFencing(service nova.Service) {
	switch {
	case e.fencing.Proven():
	case e.Fenced == nil:
		e.fencing = e.clock().LocalFencing(e.Witness.Since)
	default:
		told, _ := record.ParseMarker(service.DisabledReason)
		e.fencing = e.Fenced(e.clock(), told)
	}
}

// look asks Nova for the services, evacuation records and instances. history.Snapshot says why in this order.
func (e *Engine) look(ctx context.Context) (history.Snapshot, error) {
	s := history.Snapshot{Began: e.Now()}
	services, err := e.Nova.Services(ctx)
	if err != nil {
		return s, err
	}
	s.Host, s.Services, s.Tier = e.Host, identity.Distinct(services), e.Policy.Choice.Tiers.Of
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
	if e.moving == nil { // once: no live migration begins from a dead host
		if e.moving, err = e.Nova.LiveMigrations(ctx, e.Host, s.Fenced.LiveMigrationsSince()); err != nil {
			return s, err
		}
	}
	s.LiveMigrations = e.moving
	s.Servers, err = e.Nova.Servers(ctx, e.Host)
	return s, err
}

// each asks one question about several instances, and returns the answers by instance.
func each[Answer any](ctx context.Context, e *Engine, kind questionKind, ids []string,
	ask func(context.Context, string) (Answer, error)) map[string]Answer {
	answers := map[string]Answer{}
	var away error
	for _, id := range ids {
		e.ask(question{id, kind}, &away, func() error {
			answer, err := ask(ctx, id)
			if err == nil || errors.Is(err, nova.ErrNotFound) {
				answers[id] = answer
			}
			return err
		})
	}
	return answers
}

// trace asks for the events of evacuations: for each at most every traceEvery, and not again once they say
// how it has ended. It forgets the events of other evacuations, but for failed ones.
func (e *Engine) trace(ctx context.Context, evacuations []nova.Migration) {
	was := e.traces
	e.traces = e.failedTraces()
	var away error
	for _, m := range evacuations {
		known, is := was[m.ID]
		if !is || !known.final() && e.Now().Sub(known.at) > traceEvery {
			e.ask(question{m.Instance, askEvents}, &away, func() error {
				at := e.Now() // the answer may lack what begins while Nova makes it
				course, err := e.Nova.RebuildEvents(ctx, m.Instance, m.Created)
				if err == nil || errors.Is(err, nova.ErrNotFound) {
					known, is = traced{course: course, at: at}, true
				}
				return err
			})
		}
		if is {
			known.failed = known.course.Failed || m.Status == nova.StatusFailed || m.Status == nova.StatusError
			e.traces[m.ID] = known
		}
	}
}

// failedTraces returns what is known of the events of failed evacuations. Every look
// begins with that: it tells where an instance may have a guest, long after the failure.
func (e *Engine) failedTraces() map[int]traced {
	failed := map[int]traced{}
	for id, known := range e.traces {
		if known.failed {
			failed[id] = known
		}
	}
	return failed
}

// courses returns traces as a look has them.
func courses(traces map[int]traced) (map[int]nova.RebuildEvents, map[int]time.Time) {
	all, asked := map[int]nova.RebuildEvents{}, map[int]time.Time{}
	for id, known := range traces {
		all[id], asked[id] = known.course, known.at
	}
	return all, asked
}

// ask asks a question and notes a failure. It does nothing if the question
// failed a moment ago. A question that reached nobody sets away. Then the others
// of its kind are not asked, because each could take as long as a request may.
func (e *Engine) ask(q question, away *error, ask func() error) {
	if !e.due(q) {
		return
	}
	err := *away
	if err == nil {
		err = ask()
	}
	if nova.IsUnreachable(err) {
		*away = err
	}
	e.note(q, err)
}

// due reports whether a question may be asked: it has not failed a moment ago.
func (e *Engine) due(q question) bool {
	before, failed := e.noAnswer[q]
	return !failed || e.Now().Sub(before.at) > traceEvery
}

// note notes what came of a question.
func (e *Engine) note(q question, err error) {
	if err == nil || errors.Is(err, nova.ErrNotFound) {
		delete(e.noAnswer, q)
		return
	}
	before, noted := e.noAnswer[q]
	if !noted || before.err.Error() != err.Error() {
		e.Log.WithField("instance", q.instance).Warnf("the instance waits: %v", err)
	}
	since := e.Now()
	if noted && since.Sub(before.at) <= 2*traceEvery {
		since = before.since // it was asked again as soon as it could be
	}
	e.noAnswer[q] = noAnswer{err, e.Now(), since}
}

// unanswered returns the errors of the questions that failed a moment ago and hold up instances.
// mute holds those that have failed for longer than muteTime. Questions about room at placement are
// left out: they only tell that an evacuation is over, and without an answer it counts as under way.
func (e *Engine) unanswered() (errs map[string]error, mute map[string]bool) {
	errs, mute = map[string]error{}, map[string]bool{}
	for q, n := range e.noAnswer {
		if q.kind != askRoom && e.Now().Sub(n.at) <= traceEvery {
			errs[q.instance] = n.err
			mute[q.instance] = mute[q.instance] || e.Now().Sub(n.since) > muteTime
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
