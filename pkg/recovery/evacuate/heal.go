package evacuate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file gathers the input of removals.go, and executes its part of a plan.

// Guests lets an evacuation have the monitors remove leftover guests. With the zero value, none is removed.
type Guests struct {
	// Vetoes returns those of a host, by its name in Nova, as they were last seen. It must not block.
	Vetoes func(host string) permit.Vetoes
	// ReadVetoes reads them afresh, just before a removal.
	ReadVetoes func(ctx context.Context, host string) (permit.Vetoes, error)
	// OnRemoval is called once for each removal that a monitor has accepted. It must not block.
	OnRemoval func(Removal)
}

// beginSightings prepares the requests of one run or one observation. Calling end abandons those that are open.
func (e *Engine) beginSightings(ctx context.Context, patience time.Duration) (end func()) {
	if e.Monitors == nil || e.Guests.Vetoes == nil {
		return func() {}
	}
	e.sighter = newSighter(e.Monitors, e.Now, patience)
	e.sighter.onRemoval = e.Guests.OnRemoval
	e.sighter.confirm = func(ctx context.Context, host string, removals []Removal) bool {
		err := e.confirmRemovals(ctx, host, removals)
		if err != nil {
			e.Log.Warnf("no leftover guest on %s is removed now: %v", host, err)
		}
		return err == nil
	}
	var cancel context.CancelFunc
	e.sighting, cancel = context.WithCancel(ctx)
	return func() {
		cancel()
		e.sighter.workers.Wait()
	}
}

// addLeftovers adds the sightings so far to a situation that has the results of its queries.
func (e *Engine) addLeftovers(s *Situation) {
	if e.sighter == nil {
		return
	}
	hosts, vetoes := map[string]string{}, map[string]permit.Vetoes{}
	for _, inst := range s.History.Instances {
		if host := s.leftoverHost(inst); host != "" {
			hosts[inst.Server.ID] = host
			if _, isKnown := vetoes[host]; !isKnown {
				vetoes[host] = e.Guests.Vetoes(host)
			}
		}
	}
	for id, hasVolume := range e.interrupted {
		if !s.History.HasInstance(id) && s.History.HasRecordsOf(id) { // a deleted instance has none
			e.proofs.Rebuilt = s.Now
			if hasVolume {
				e.proofs.RebuiltWithVolume = s.Now
			}
		}
	}
	s.Leftovers = Leftovers{Sightings: e.sighter.track(hosts), Vetoes: vetoes, Proofs: e.proofs}
}

// observeLeftovers is addLeftovers for an observer, which asks the monitors once, and waits for them.
func (e *Engine) observeLeftovers(ctx context.Context, s *Situation) {
	defer e.beginSightings(ctx, 0)()
	if e.addLeftovers(s); len(s.Leftovers.Sightings) > 0 {
		e.sighter.askOnce(ctx)
		e.addLeftovers(s)
	}
}

// heal executes a plan's removals, and has the guests sighted again. It reports whether it has shortened a backoff.
func (e *Engine) heal(plan Plan, s Situation) (isHastened bool) {
	if e.sighter == nil {
		return false
	}
	e.interrupted = map[string]bool{}
	for n, i := range plan.Instances {
		if i.IsInterrupted {
			e.interrupted[i.ID] = len(s.History.Instances[n].Server.Volumes) > 0
		}
	}
	if !e.maySubmit() {
		plan.Remove = nil
	}
	e.sighter.ask(e.sighting, plan.Remove)
	for _, id := range plan.Postpone {
		if a := e.Ledger.attempts[id]; a.Finished {
			a.NotBefore = timing.Later(a.NotBefore, s.Now.Add(proofLifetime))
			e.Ledger.attempts[id] = a
		}
	}
	for _, id := range plan.Hasten {
		a := e.Ledger.attempts[id]
		if soonest := a.Answered.Add(e.Policy.RetryMin); a.Finished && a.NotBefore.After(soonest) {
			a.NotBefore, isHastened = soonest, true
			e.Ledger.attempts[id] = a
		}
	}
	return isHastened
}

// sightingNews returns the channel of sighter.news, which is nil if nobody is asked.
func (e *Engine) sightingNews() <-chan struct{} {
	if e.sighter == nil {
		return nil
	}
	return e.sighter.news
}

// confirmRemovals repeats, right before their request, the checks of removals whose inputs may have changed.
func (e *Engine) confirmRemovals(ctx context.Context, host string, removals []Removal) error {
	question := instancemonitor.DiskQuestion{Source: e.Host}
	for _, r := range removals {
		if r.HasDisk {
			question.Instances = append(question.Instances, r.ID)
		}
	}
	if len(question.Instances) > 0 {
		answer, err := e.Monitors.Disks(ctx, host, question)
		if err != nil {
			return err
		}
		if len(answer.Found) < len(question.Instances) {
			return errors.New("its monitor no longer finds all of their disks")
		}
	}
	vetoes, err := e.Guests.ReadVetoes(ctx, host)
	if err != nil {
		return fmt.Errorf("read its vetoes: %w", err)
	}
	if veto := vetoes.Against(permit.RemoveGuest); veto != permit.None {
		return errors.New(veto.String())
	}
	return e.recheck(ctx)
}
