package evacuate

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
)

// This file finds the instances whose guests were off before their host failed. Their evacuation would restore no
// service, so it must not cost a disk: see rules.Set.KeepsIdleDisk.

// mayHaveBeenOff reports whether nothing but its actions could show that an instance is off because of the failure. After
// an evacuation has begun, its power state is that of the destination, and a live migration may have left its guest there.
func mayHaveBeenOff(inst history.Instance) bool {
	return inst.Last == nil && !inst.FailedBefore && inst.MigratedTo == "" && !inst.MayBeInErrorByCrash()
}

// judgeIdleDisk returns OffWithDisk for an instance that waits for its host because it was off, QueryFailed until its
// actions are known, and otherwise NoReason. keepsIdleDisk is the result of rules.Set.KeepsIdleDisk.
func judgeIdleDisk(inst history.Instance, keepsIdleDisk bool, s Situation) Reason {
	if !keepsIdleDisk || !mayHaveBeenOff(inst) {
		return NoReason
	}
	power, isKnown := s.Powers[inst.Server.ID]
	switch {
	case !inst.MayBeStoppedByCrash():
	case !isKnown:
		return QueryFailed
	case power.StoppedByCrash && power.Wanted != history.Paused: // see Send.withPower
		return NoReason
	}
	return OffWithDisk
}

// fetchedPower is the power state by an instance's actions, as it was at the instance's updated_at.
type fetchedPower struct {
	power   history.Power
	updated time.Time
}

// addPowers sets Situation.Powers. It fetches an instance's actions again only after the instance has changed.
func (e *Engine) addPowers(ctx context.Context, s *Situation) {
	previous := e.powers
	e.powers, s.Powers = map[string]fetchedPower{}, map[string]history.Power{}
	var unreachable error
	for _, inst := range s.History.Instances {
		keeps, _ := e.Policy.Rules.KeepsIdleDisk(inst.Server, s.Facts)
		if !keeps || !mayHaveBeenOff(inst) || !inst.MayBeStoppedByCrash() {
			continue
		}
		id := inst.Server.ID
		fetched, isKnown := previous[id]
		if !isKnown || !fetched.updated.Equal(inst.Server.Updated) {
			fetched.power, isKnown = e.power(ctx, id, true, &unreachable)
			fetched.updated = inst.Server.Updated
		}
		if isKnown {
			e.powers[id], s.Powers[id] = fetched, fetched.power
		}
	}
}
