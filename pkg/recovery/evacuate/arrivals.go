package evacuate

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// noteArrivals adds to e.arrived the instances that this process has moved and that must be stopped.
func (e *Engine) noteArrivals(s Situation) {
	for id, a := range s.Attempts {
		if a.Stop && !s.History.HasInstance(id) && !a.newerThan(s.History.Began) {
			e.arrived[id] = true
		}
	}
}

// queryArrivals adds to e.arrived the instances that other processes have moved and that must be stopped: an owner may
// have died before stopping them. It gives up for this poll once MaxInFlight of them remain unknown.
func (e *Engine) queryArrivals(ctx context.Context, s Situation) {
	e.stopUnknown = 0
	var unreachable error
	for _, id := range s.History.MovedOnRetry {
		if _, ours := s.Attempts[id]; ours || e.stopKnown[id] {
			continue
		}
		e.stopUnknown++
		if e.stopUnknown > e.Policy.MaxInFlight {
			return
		}
		if power, known := e.power(ctx, id, false, &unreachable); known {
			e.stopKnown[id] = true
			e.stopUnknown--
			if power.StaysStopped() {
				e.arrived[id] = true
			}
		}
	}
}

// power derives the power state of an instance from its actions. onHost is false if it has moved. known is
// false if the query failed.
func (e *Engine) power(ctx context.Context, id string, onHost bool, unreachable *error) (_ history.Power, known bool) {
	var actions []nova.Action
	q := query{id, queryActions}
	e.runQuery(q, unreachable, func() (err error) { actions, err = e.Nova.Actions(ctx, id); return err })
	_, failed := e.queryFailures[q]
	return history.ReadPower(history.WithoutLostRebuilds(actions, e.fencing, onHost), e.fencing), !failed
}

// noteOrphans records the instances that their users deleted during the rebuild. Nova deletes their evacuation records
// too, but still finishes the guest. The orphaned guest runs until the destination's nova-compute removes it, by
// default after half an hour (seen on Nova 26.2, case J; nova/compute/manager.py, _cleanup_running_deleted_instances).
func (e *Engine) noteOrphans(s Situation) {
	for _, i := range e.last.Instances {
		a, sent := s.Attempts[i.ID]
		accepted := sent && !a.Refused && !a.newerThan(s.History.Began)
		if i.State != record.InstanceRebuilding && !accepted || s.History.HasInstance(i.ID) ||
			s.History.HasRecordsOf(i.ID) {
			continue
		}
		message := deleted(i)
		e.orphaned = append(e.orphaned, message)
		e.logAbout(i.ID).Warn(message)
	}
}

// stopArrivals stops the instances that noteArrivals and queryArrivals have found. If Nova refuses or no longer knows
// the instance, it is dropped. Any other failure is retried after the next poll, and blocks nothing else.
func (e *Engine) stopArrivals(ctx context.Context) error {
	for _, id := range slices.Sorted(maps.Keys(e.arrived)) {
		if err := e.CheckQuorum(); err != nil {
			return err
		}
		log := e.logAbout(id)
		err := e.Nova.Stop(ctx, id)
		if err != nil && !errors.Is(err, nova.ErrRefused) && !errors.Is(err, nova.ErrNotFound) {
			log.Warnf("the instance was stopped when its host failed, and is running now: %v", err)
			continue
		}
		log.Info("stopped again, as it was when its host failed")
		delete(e.arrived, id)
	}
	return nil
}
