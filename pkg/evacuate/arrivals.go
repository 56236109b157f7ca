package evacuate

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// noteArrivals finds the instances that have left the host and are to be stopped.
func (e *Engine) noteArrivals(s Situation) {
	for id, a := range s.Attempts {
		if a.Stop && !s.History.HasInstance(id) && !a.newerThan(s.History.Began) {
			e.arrived[id] = true
		}
	}
}

// queryArrivals finds the instances of other senders that are to be stopped: an owner may have
// died before it stopped them. At one look it asks about no more of them than may be under way.
func (e *Engine) queryArrivals(ctx context.Context, s Situation) {
	e.stopUnknown = 0
	var away error
	for _, id := range s.History.MovedOnRetry {
		if _, ours := s.Attempts[id]; ours || e.stopKnown[id] {
			continue
		}
		if e.stopUnknown++; e.stopUnknown > e.Policy.MaxInFlight {
			return
		}
		if power, known := e.power(ctx, id, &away); known {
			e.stopKnown[id] = true
			e.stopUnknown--
			if power.StaysStopped() {
				e.arrived[id] = true
			}
		}
	}
}

// power returns what the actions of an instance say about its guest. known is false if Nova does not answer.
func (e *Engine) power(ctx context.Context, id string, away *error) (power history.Power, known bool) {
	var actions []nova.Action
	asked := query{id, queryActions}
	e.runQuery(asked, away, func() (err error) { actions, err = e.Nova.Actions(ctx, id); return err })
	_, silent := e.queryFailures[asked]
	return history.ReadPower(actions, e.fencing), !silent
}

// noteOrphans finds the instances that their users have deleted during the rebuild. Nova has deleted their records
// too, but finishes the guest. It runs without an owner until the destination's nova-compute removes it, by default
// after half an hour (seen on Nova 26.2, case J; nova/compute/manager.py, _cleanup_running_deleted_instances).
func (e *Engine) noteOrphans(s Situation) {
	for _, i := range e.last.Instances {
		a, sent := s.Attempts[i.ID]
		accepted := sent && !a.Refused && !a.newerThan(s.History.Began)
		if i.State != Rebuilding && !accepted || s.History.HasInstance(i.ID) || s.History.HasRecordsOf(i.ID) {
			continue
		}
		says := deleted(i)
		e.orphaned = append(e.orphaned, says)
		e.Log.WithField("instance", i.ID).Warn(says)
	}
}

// stopArrivals stops the instances that noteArrivals and queryArrivals have found.
// If Nova refuses, or does not know the instance any more, nothing is left to do.
// Any other failure is tried again after the next look, and holds up nothing else.
func (e *Engine) stopArrivals(ctx context.Context) error {
	for _, id := range slices.Sorted(maps.Keys(e.arrived)) {
		if err := e.CheckQuorum(); err != nil {
			return err
		}
		log := e.Log.WithField("instance", id)
		err := e.Nova.Stop(ctx, id)
		if err != nil && !errors.Is(err, nova.ErrRefused) && !errors.Is(err, nova.ErrNotFound) {
			log.Warnf("the instance was stopped when its host died, and runs now: %v", err)
			continue
		}
		log.Info("stopped again, as it was when its host died")
		delete(e.arrived, id)
	}
	return nil
}
