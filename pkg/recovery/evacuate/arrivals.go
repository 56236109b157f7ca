package evacuate

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// arrivals are the moved instances that still need something of the engine.
type arrivals struct {
	toStop      map[string]bool  // must be stopped
	stopKnown   map[string]bool  // moved by other processes, and their wanted power state is known
	stopUnknown int              // number of those whose wanted power state is not known yet
	orphaned    []record.Message // about deleted instances whose guest may still run on the destination
}

func newArrivals() arrivals { return arrivals{toStop: map[string]bool{}, stopKnown: map[string]bool{}} }

// noteArrivals notes the instances that this process has moved and that must be stopped.
func (e *Engine) noteArrivals(s Situation) {
	for id, a := range s.Attempts {
		if a.Stop && !s.History.HasInstance(id) && !a.newerThan(s.History.Began) {
			e.arrivals.toStop[id] = true
		}
	}
}

// queryArrivals notes the instances that other processes have moved and that must be stopped: an owner may
// have died before stopping them. It gives up for this poll once MaxInFlight of them remain unknown.
func (e *Engine) queryArrivals(ctx context.Context, s Situation) {
	e.arrivals.stopUnknown = 0
	var unreachable error
	for _, id := range s.History.MovedOnRetry {
		if _, ours := s.Attempts[id]; ours || e.arrivals.stopKnown[id] {
			continue
		}
		e.arrivals.stopUnknown++
		if e.arrivals.stopUnknown > e.Policy.MaxInFlight {
			return
		}
		if power, known := e.reader.power(ctx, id, false, &unreachable); known {
			e.arrivals.stopKnown[id] = true
			e.arrivals.stopUnknown--
			if power.StaysStopped() {
				e.arrivals.toStop[id] = true
			}
		}
	}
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
		e.arrivals.orphaned = append(e.arrivals.orphaned, message)
		e.log.about(i.ID).Warn(message)
	}
}

// stopArrivals stops the instances that noteArrivals and queryArrivals have found. If Nova refuses or no longer knows
// the instance, it is dropped. Any other failure is retried after the next poll, and blocks nothing else.
func (e *Engine) stopArrivals(ctx context.Context) error {
	for _, id := range slices.Sorted(maps.Keys(e.arrivals.toStop)) {
		if err := e.Owner.CheckQuorum(); err != nil {
			return err
		}
		log := e.log.about(id)
		err := e.Nova.Stop(ctx, id)
		if err != nil && !errors.Is(err, nova.ErrRefused) && !errors.Is(err, nova.ErrNotFound) {
			log.Warnf("the instance was stopped when its host failed, and is running now: %v", err)
			continue
		}
		log.Info("stopped again, as it was when its host failed")
		delete(e.arrivals.toStop, id)
	}
	return nil
}
