package supervisor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// evacuator evacuates one claimed host, and writes its record.
type evacuator struct {
	*claim
	fresh   bool             // the evacuation has not begun before, so the guard is asked
	claimed record.Record    // the record as it was claimed
	warned  record.PowerSeen // what the log has said of the host's power
	latency *latency         // how long it took until the first instance was sent
	purged  bool             // the command after the evacuation has purged the host's RPC queue

	// A host can have a second record: see snapshot.otherFirst.

	// unconfirmed is true if the second record says that instances may have been sent unseen.
	unconfirmed bool
	// others is what the records said of the host's return when the work began, by their names.
	others map[string]record.PowerSeen

	// The claim's mutex guards these.

	progress evacuate.Progress
	reported bool // there is progress
	power    sourcePower
	command  blocker // the operator's command for which the evacuation waits
}

func newEvacuator(c *claim, steps *latency) *evacuator {
	e := &evacuator{claim: c, latency: steps}
	c.mu.Lock()
	defer c.mu.Unlock()
	e.claimed, c.evacuator = c.record.Record, e
	return e
}

// run evacuates the host, until nothing is left to do or the claim ends.
func (e *evacuator) run() {
	working, done := context.WithCancel(e.ctx)
	defer done()
	looked := make(chan struct{})
	var beside sync.WaitGroup
	beside.Go(func() { e.writeProgress(working) })
	beside.Go(func() { e.watchSource(working, looked) })
	advised := make(chan guardResult, 1)
	if e.fresh { // the guard is asked while the host is identified
		beside.Go(func() {
			a, _ := e.s.guardResults.get(e.ctx) // passes asks again if this failed
			advised <- a
		})
	}
	host, ledger := e.identify()
	if ledger == nil {
		cause := context.Cause(e.ctx)
		e.cancel(nil)
		beside.Wait()
		if cause != nil { // nothing was sent
			e.end(cause, cause, false)
		}
		return
	}
	e.latency.mark("name", e.s.Now())
	if e.fresh && !e.awaitGuard(host, advised) {
		e.s.ledgers.release(host)
		e.cancel(nil)
		beside.Wait()
		return
	}
	e.latency.mark("guard", e.s.Now())
	<-looked // before that the engine would send nothing, and look again only seconds later
	beside.Go(func() { e.enableReserve(working, host) })
	engine := e.engine(host, ledger)
	if h, err := e.s.Nova.Hypervisor(e.ctx, host); err == nil && !h.SupportsEvacuation() {
		engine.UnsupportedHypervisor = h.Type
	}
	err := engine.Run(e.ctx)
	e.s.ledgers.release(host)
	returned := errors.Is(err, evacuate.ErrReturned) && !errors.Is(err, evacuate.ErrUnanswered)
	if (err == nil || returned) && e.stored().Request == "" {
		lines, ok := e.runUntilSuccess("after_evacuation", e.s.Commands.After, host)
		if e.purged = slices.Contains(lines, QueuePurged); !ok {
			err, returned = e.ctx.Err(), false
		}
	}
	cause := context.Cause(e.ctx)
	done()
	beside.Wait()
	if returned {
		e.log.Warn("the host was on again before any instance was moved: its record is deleted")
		e.admit()
		return
	}
	e.cancel(nil) // the loop leaves the record alone from here on
	e.end(err, cause, engine.Unconfirmed && engine.InFlightWindowClosed())
}

func (e *evacuator) engine(host string, ledger *evacuate.Ledger) *evacuate.Engine {
	claimed := e.stored()
	forgets := claimed.Request == record.RequestForget
	var engine *evacuate.Engine
	engine = &evacuate.Engine{
		Host: host, Marker: claimed.NovaMarker(), PriorClaim: e.prior, Unconfirmed: claimed.Unconfirmed || e.unconfirmed, Fenced: e.fenced,
		Nova: e.s.Nova, Policy: e.s.Policy, PollInterval: e.s.novaPoll, Now: e.s.Now, CheckQuorum: e.s.CheckQuorum,
		Slots: func(destinations int) int {
			if forgets {
				return 0
			}
			return e.s.slots(claimed.Host, destinations)
		},
		Source: e.source, OnProgress: e.report, MarkUnconfirmed: e.markUnconfirmed,
		FencedHosts: func(services []nova.Service) (back, living map[string]bool) {
			// The doubt is lost with the record, and the host may be recorded again at once. So
			// the doubt has to be over.
			if forgets && engine.InFlightWindowClosed() {
				e.cancel(errForgotten)
			}
			cloud := e.s.cloud(services)
			e.mergeDuplicates(cloud, host)
			back, living = e.s.poweredOn(cloud), e.s.maybeRunning(cloud)
			living[host] = e.neverOff()
			return back, living
		},
		Ledger: ledger, Log: e.log, CanReturn: func() bool { return e.s.canReturn(e.node()) }, MachineOff: e.machineOff,
		AdmitRequested: claimed.Request == record.RequestAdmit,
	}
	if before := e.s.Commands.Before; before != nil {
		engine.BeforeFirstRequest = func() { e.runUntilSuccess("before_evacuation", before, host) } // the engine sees if the work ends
	}
	return engine
}

// neverOff returns whether the host seems to have run on since its fencing. A gate that holds proves that it has booted.
func (e *evacuator) neverOff() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.s.Power != nil && e.power.gate != cluster.GateHolds && e.s.probes.neverOff(e.record.Record)
}

// canReturn reports whether a node is powered on and returns to service after its evacuation.
func (s *Supervisor) canReturn(node string) bool {
	view := s.cluster.last()
	_, member := view.Nodes[node]
	return member && s.Power != nil && !s.KeepOff && !view.Maintenance
}

// fenced returns when the claimed host was fenced, by Nova's clock.
func (c *claim) fenced(clock history.Clock, marker record.NovaMarker) history.FencingTime {
	return c.s.fencingTime(c.stored().Record, clock, marker)
}

// fencingTime returns when the host of a record was fenced, by Nova's clock.
func (s *Supervisor) fencingTime(r record.Record, clock history.Clock, marker record.NovaMarker) history.FencingTime {
	return clock.RecordedFencing(r, marker, s.Machine, s.cache.firstSeen(r))
}

// end writes into the record how the work has ended. err is the engine's, and cause is why the claim ended, if it did.
// doubtOver is true if the doubt with which the engine began is over.
func (e *evacuator) end(err, cause error, doubtOver bool) {
	unanswered := errors.Is(err, evacuate.ErrUnanswered)
	var superseded *evacuate.SupersededError
	switch {
	case err == nil:
		e.finish()
	case errors.As(err, &superseded):
		e.log.Warn(err)
		err := e.update(sameGeneration, func(r *record.Record) { *r = r.CorrectedFrom(superseded.Found, e.s.Now()) })
		if err != nil {
			e.log.Warnf("correct the record: %v", err)
		}
	case errors.Is(cause, errLost):
		e.log.Warn("stopped: the record has another owner now")
	case errors.Is(cause, errForgotten) && !unanswered:
		e.forget()
	case errors.Is(cause, errRefenced):
		e.log.Info("stopped: the host was fenced again; its evacuation starts over")
		if !unanswered {
			e.releaseClaim(anyGeneration, doubtOver)
		}
	case unanswered:
		// The claim is not released, so that the next owner waits until no request can take effect any more.
		e.log.Warnf("stopped, and no other controller may continue yet: %v", err)
	default:
		e.releaseClaim(sameGeneration, doubtOver)
	}
}

func (e *evacuator) report(p evacuate.Progress) {
	e.latency.onProgress(p, e.log, e.s.Now())
	e.mu.Lock()
	defer e.mu.Unlock()
	if p.Held > 0 && e.power.refenceErr != nil {
		p.Messages = append(p.Messages, notRefenced(e.record.NodeName(), e.power.refenceErr))
	}
	if p.Held > 0 && e.power.neverOff {
		p.Messages = append(p.Messages, neverOff(e.record.NodeName()))
	}
	e.progress, e.reported = p, true
	if e.s.Observer != nil {
		e.s.Observer.OnProgress(e.record.Record, p)
	}
}

// setStatus has the record say what the evacuation waits for.
func (e *evacuator) setStatus(m record.Message) {
	e.report(evacuate.Progress{Messages: []record.Message{m}})
}

// withProgress returns the record with the latest progress, and with what was seen of the host's power. The
// caller holds the claim's mutex.
func (e *evacuator) withProgress(r record.Record) record.Record {
	if e.reported {
		p := e.progress
		r.Counts, r.Status = p.Counts, record.Join(p.Messages...).WithRefused(p.Refused())
		r = r.WithSourceHold(p.Held > 0 && p.Source.On())
	}
	if !e.command.IsZero() {
		r.Status = record.Join(e.command)
	}
	if e.power.power.StrongerThan(r.Power) {
		r, _ = r.WithPowerSeen(e.power.power, r.Updated)
	}
	return r
}

// listed returns instances as 'nova-evac status' shows them.
func listed(instances []evacuate.Verdict, why map[string]record.Message) []status.Instance {
	var all []status.Instance
	for _, i := range instances {
		one := status.Instance{ID: i.ID, Name: i.Name, State: i.State, Why: why[i.ID].String(), Dest: i.Dest}
		if !i.Began.IsZero() {
			one.Began = i.Began.String()
		}
		all = append(all, one)
	}
	return all
}

// markUnconfirmed notes in the record that another owner may have sent instances.
func (e *evacuator) markUnconfirmed(context.Context) error {
	return e.update(sameGeneration, func(r *record.Record) { r.Unconfirmed = true })
}

// writeProgress writes the record every few seconds while it changes, and less often with many hosts.
func (e *evacuator) writeProgress(ctx context.Context) {
	written := e.s.Now()
	var unwritten failureLog
	for range every(ctx, progressWriteInterval, afterInterval) {
		e.mu.Lock()
		old := e.record
		next := e.withProgress(old.Record)
		e.mu.Unlock()
		if next == old.Record || e.s.CheckQuorum() != nil {
			continue
		}
		share := time.Duration(e.s.claims.count()) * writeShare
		if e.s.Now().Sub(written) < share {
			continue
		}
		written = e.s.Now()
		next.Updated = e.s.Now()
		// After a conflict the next round of the loop tells whether the record is still ours.
		s, err := e.s.Records.Replace(ctx, old, next)
		if err == nil {
			e.setRecord(s)
		}
		if !errors.Is(err, cib.ErrConflict) && ctx.Err() == nil {
			unwritten.observe(err, e.log, "the progress is not written")
		}
	}
}

// finish writes that the host is evacuated. It tries until it succeeds, the record has another owner, or the supervisor
// stops.
func (e *evacuator) finish() {
	final := e.current()
	var unwritten failureLog
	for {
		withdrawn := false
		err := e.update(sameGeneration, func(r *record.Record) {
			r.Counts, r.Status = final.Counts, final.Status
			*r, _ = r.WithPowerSeen(final.Power, e.s.Now())
			if e.purged {
				r.PurgedUnder = r.Claim
			}
			// Under admit the engine has left instances on the host, which the operator wants evacuated after all.
			if withdrawn = e.claimed.Request != "" && r.Request != e.claimed.Request; withdrawn {
				*r = r.Released(false, e.s.Now())
			} else {
				*r = r.Finished(e.s.Now())
			}
		})
		if err == nil && withdrawn {
			e.log.Info("stopped: " + errRequestChanged.Error())
			return
		}
		if err == nil {
			e.log.Infof("evacuated: %d of %d instances on other hosts", final.Done, final.Total)
			if final.Skipped > 0 {
				e.log.Warn(final.Status)
			}
			return
		}
		if errors.Is(err, errLost) {
			e.log.Warnf("the host is evacuated, but its record could not be written: %v", err)
			return
		}
		unwritten.observe(err, e.log, "the host is evacuated, but the record cannot say so yet")
		if !sleep(e.s.running, time.Second) {
			return
		}
	}
}

// releaseClaim gives the claim back. doubtOver does not count if the host was fenced again since.
func (e *evacuator) releaseClaim(which generation, doubtOver bool) {
	now := e.current()
	if e.release(which, func(r *record.Record) {
		r.Counts = now.Counts
		*r = r.Released(doubtOver && r.Gen == now.Gen, e.s.Now())
	}) {
		e.log.Info("another controller may continue")
	}
}
