package evacuate

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file tells, among the instances that wait for their local disks, those whose guests were off before their host
// failed. No user misses them, so they do not count as down.

// isIdle reports whether Nova has no guest of an instance, and nobody has asked to start it.
func isIdle(s nova.Server) bool { return s.VMState != "active" && !s.HasGuest() && !s.Starting() }

// mayHaveBeenOff reports whether nothing but its actions could show that an instance is off because of the failure. After
// an evacuation has begun, its power state is that of the destination, and a live migration may have left its guest there.
func mayHaveBeenOff(inst history.Instance) bool {
	isUntouched := inst.Last == nil && !inst.FailedBefore && inst.MigratedTo == ""
	return isIdle(inst.Server) && isUntouched && !inst.MayBeInErrorByCrash()
}

// judgeKeptDisk returns the reason of an instance that waits for its local disk: OffWithDisk if it was off, QueryFailed
// until its actions are known, and otherwise LocalDisk.
func judgeKeptDisk(inst history.Instance, s Situation) Reason {
	if !mayHaveBeenOff(inst) {
		return LocalDisk
	}
	power, isKnown := s.Powers[inst.Server.ID]
	switch {
	case !inst.MayBeStoppedByCrash():
	case !isKnown:
		return QueryFailed
	case power.StoppedByCrash && power.Wanted != history.Paused: // see Send.withPower
		return LocalDisk
	}
	return OffWithDisk
}

// fetchedPower is the power state by an instance's actions, as it was at the instance's updated_at.
type fetchedPower struct {
	power   history.Power
	updated time.Time
}

// addPowers sets Situation.Powers. It fetches an instance's actions again only after the instance has changed.
func (r *reader) addPowers(ctx context.Context, s *Situation) {
	previous := r.powers
	r.powers, s.Powers = map[string]fetchedPower{}, map[string]history.Power{}
	var unreachable error
	for _, inst := range s.History.Instances {
		keeps := r.policy.Rules.Of(inst.Server, s.Facts).Skip == rules.LocalDisk
		if !keeps || !mayHaveBeenOff(inst) || !inst.MayBeStoppedByCrash() {
			continue
		}
		id := inst.Server.ID
		fetched, isKnown := previous[id]
		if !isKnown || !fetched.updated.Equal(inst.Server.Updated) {
			fetched.power, isKnown = r.power(ctx, id, true, &unreachable)
			fetched.updated = inst.Server.Updated
		}
		if isKnown {
			r.powers[id], s.Powers[id] = fetched, fetched.power
		}
	}
}
