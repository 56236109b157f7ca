package evacuate

import (
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file tells the Throttle what has become of a host's rebuilds.

// tally remembers which results of a host's rebuilds the Throttle has had. Its zero value is that of a new evacuation.
type tally struct {
	moved  int                     // History.MovedCount at the last poll
	began  map[string]history.Time // when the rebuilds of the last poll were requested, by instance
	failed map[string]int          // the record of each instance's last failed rebuild; nil before the first poll
}

// take returns the outcomes that are new in a situation. At the first poll those are the recent failures, so that a new
// owner does not repeat the wave that has failed.
func (t *tally) take(s Situation) (o outcomes) {
	if t.failed == nil {
		t.failed, t.moved = map[string]int{}, s.History.MovedCount
	}
	o.successes = max(s.History.MovedCount-t.moved, 0)
	t.moved += o.successes
	for id, began := range t.began {
		if !s.History.HasInstance(id) && s.History.Age(began) >= slowSuccess {
			o.slowSuccesses = min(o.slowSuccesses+1, o.successes) // it may have been deleted instead
		}
	}
	t.began = map[string]history.Time{}
	for _, inst := range s.History.Instances {
		id, last := inst.Server.ID, inst.Last
		if inst.InProgress {
			t.began[id] = inst.Began
		}
		isCauseKnown := inst.RebuildFailed() && !inst.InProgress && last.Events.Fetched
		if !isCauseKnown || t.failed[id] == last.ID {
			continue
		}
		t.failed[id] = last.ID
		f := failure{dest: last.Dest, took: last.Updated.Sub(last.Created)}
		if s.History.Age(last.Updated) < throttleMemory && mayBeOverload(inst, s) && !f.isOfBrokenHost(s.History) {
			o.failures = append(o.failures, f)
		}
	}
	return o
}

// mayBeOverload reports whether fewer rebuilds might have kept an instance's last one from failing. Faults rarely show
// an overload, so that holds unless another cause is known.
func mayBeOverload(inst history.Instance, s Situation) bool {
	hasOwnCause := func(e nova.Exception) bool {
		return e.Kind == nova.DiskMissing || e.Kind == nova.DiskLocked || e.Kind == nova.Permanent ||
			e.Guest == nova.FoundGuest
	}
	isBackendDown := s.Obstacles[inst.Server.ID].DownBackend != ""
	isExplained := hasOwnCause(inst.Server.Exception) || hasOwnCause(inst.Last.Events.Exception)
	return !isExplained && !isBackendDown && !inst.HasOldDomainOn(inst.Last.Dest)
}

// isOfBrokenHost reports whether a rebuild has failed quickly, on a host where none has succeeded. Broken hosts are
// empty, so the scheduler prefers them, and their failures alternate like those of a shared service. But a service
// that is overloaded fails a rebuild only after a wait.
func (f failure) isOfBrokenHost(h history.History) bool {
	return !f.isTimeout() && !h.HasMovedTo(f.dest)
}

// countRebuilds counts the rebuilds that load the cloud's services: they have begun, and are not overdue.
func countRebuilds(h history.History) (n int) {
	overdueAfter := h.OverdueAfter()
	for _, inst := range h.Instances {
		if inst.InProgress && !inst.AwaitsDestination() && h.Age(inst.Began) <= overdueAfter {
			n++
		}
	}
	return n
}

// addWidth reports a poll to the Throttle, and sets s.Width.
func (e *Engine) addWidth(s *Situation) {
	d := demand{
		inFlight: countRebuilds(s.History),
		wanted: Plan{Instances: e.last.Instances}.Count(record.InstanceWaiting, record.InstanceSent,
			record.InstanceRebuilding),
		limit: e.Policy.MaxInFlight,
	}
	limit := e.Policy.Limit(len(s.History.Destinations()))
	s.Width = e.Throttle.observe(e.Host, d, e.tally.take(*s), limit, s.Now)
	isNarrowed := s.Width > 0
	switch {
	case isNarrowed && !e.logged.isNarrowed:
		e.Log.Warnf("rebuilds have failed, so a service may be overloaded: evacuating %d at a time", s.Width)
	case !isNarrowed && e.logged.isNarrowed:
		e.Log.Info("failed rebuilds no longer limit the evacuation")
	}
	e.logged.isNarrowed = isNarrowed
}
