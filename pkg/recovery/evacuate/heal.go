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

// leftoverFacts is what a reader keeps of leftover guests.
type leftoverFacts struct {
	// sighter is nil unless leftover guests are removed. sighting is the context of its requests.
	sighter  *sighter
	sighting context.Context
	proofs   Proofs
	// interrupted says whether each has a volume, by the instances whose guests this process has seen go. What had
	// vanished earlier may have been a mere definition, so its retry proves no removal.
	interrupted map[string]bool
}

// beginSightings prepares the requests of one run or one observation. Calling end abandons those that are open.
func (r *reader) beginSightings(ctx context.Context, patience time.Duration) (end func()) {
	r.sighter = newSighter(r.monitors, r.now, patience)
	var cancel context.CancelFunc
	r.sighting, cancel = context.WithCancel(ctx)
	return func() {
		cancel()
		r.sighter.workers.Wait()
	}
}

// beginHealing is beginSightings for an owner, who also has guests removed.
func (e *Engine) beginHealing(ctx context.Context) (end func()) {
	if !e.AsksMonitors || !e.RemovesGuests {
		return func() {}
	}
	end = e.reader.beginSightings(ctx, maxSilence)
	e.reader.sighter.onRemoval = e.Owner.OnRemoval
	e.reader.sighter.confirm = func(ctx context.Context, host string, removals []Removal) bool {
		err := e.confirmRemovals(ctx, host, removals)
		if err != nil {
			e.Log.Warnf("no leftover guest on %s is removed now: %v", host, err)
		}
		return err == nil
	}
	return end
}

// addLeftovers adds the sightings so far to a situation that has the results of its queries.
func (r *reader) addLeftovers(s *Situation) {
	if r.sighter == nil {
		return
	}
	hosts, vetoes := map[string]string{}, map[string]permit.Vetoes{}
	for _, inst := range s.History.Instances {
		if host := s.leftoverHost(inst); host != "" {
			hosts[inst.Server.ID] = host
			if _, isKnown := vetoes[host]; !isKnown {
				vetoes[host] = r.cluster.Vetoes(host)
			}
		}
	}
	for id, hasVolume := range r.interrupted {
		if !s.History.HasInstance(id) && s.History.HasRecordsOf(id) { // a deleted instance has none
			r.proofs.Rebuilt = s.Now
			if hasVolume {
				r.proofs.RebuiltWithVolume = s.Now
			}
		}
	}
	s.Leftovers = Leftovers{Sightings: r.sighter.track(hosts), Vetoes: vetoes, Proofs: r.proofs}
}

// observeLeftovers is addLeftovers for an observer, which asks the monitors once, and waits for them.
func (r *reader) observeLeftovers(ctx context.Context, s *Situation) {
	defer r.beginSightings(ctx, 0)()
	if r.addLeftovers(s); len(s.Leftovers.Sightings) > 0 {
		r.sighter.askOnce(ctx)
		r.addLeftovers(s)
	}
}

// heal executes a plan's removals, and has the guests sighted again. It reports whether it has shortened a backoff.
func (e *Engine) heal(plan Plan, s Situation) (isHastened bool) {
	r := e.reader
	if r.sighter == nil {
		return false
	}
	r.interrupted = map[string]bool{}
	for n, i := range plan.Instances {
		if i.IsInterrupted && !s.Leftovers.Sightings[i.ID].Interrupted.IsZero() {
			r.interrupted[i.ID] = len(s.History.Instances[n].Server.Volumes) > 0
		}
	}
	if !e.maySubmit() {
		plan.Remove = nil
	}
	r.sighter.ask(r.sighting, plan.Remove)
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
func (r *reader) sightingNews() <-chan struct{} {
	if r.sighter == nil {
		return nil
	}
	return r.sighter.news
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
	vetoes, err := e.Owner.ReadVetoes(ctx, host)
	if err != nil {
		return fmt.Errorf("read its vetoes: %w", err)
	}
	if veto := vetoes.Against(permit.RemoveGuest); veto != permit.None {
		return errors.New(veto.String())
	}
	return e.recheck(ctx)
}
