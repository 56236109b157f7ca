package evacuate

import (
	"math"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
)

const (
	// tierFailureLimit is the number of failed evacuations after which an instance no longer blocks later tiers. It is
	// still retried.
	tierFailureLimit = 2
	// queryTimeout is how long later tiers wait for an instance whose queries keep failing, or that waits for a service.
	queryTimeout = 5 * time.Minute
)

// chooseTier sets the current tier: the first with an instance that blocks later tiers. A new owner can derive this
// from Nova alone; at worst it waits for tier_delay once more.
func chooseTier(plan *Plan, s Situation, p settings.Policy) {
	plan.Tier = math.MaxInt
	for n := range plan.Instances {
		i, inst := &plan.Instances[n], s.History.Instances[n]
		if i.Tier > plan.Tier {
			break
		}
		if blocksLaterTiers(*i, inst, s) {
			i.BlocksLaterTiers, plan.Tier = true, i.Tier
		}
	}
	sent := func(inst history.Instance) bool { return inst.Tier == plan.Tier && inst.Last != nil }
	// The first tier has no earlier one to wait for.
	begun := s.History.LastArrival.IsZero() || s.TiersBegun[plan.Tier] || slices.ContainsFunc(s.History.Instances, sent)
	if wait := p.TierDelay - s.History.Age(s.History.LastArrival); wait > 0 && !begun && plan.Tier != math.MaxInt {
		plan.TierBegins = s.Now.Add(wait)
	}
}

// blocksLaterTiers reports whether later tiers wait for an instance. They do not wait for one that is skipped, fails
// repeatedly, or whose rebuild has taken longer than history.MaxOverdue.
func blocksLaterTiers(i Verdict, inst history.Instance, s Situation) bool {
	began := i.Began
	if inst.Last != nil && began.IsZero() {
		began = inst.Last.Created
	}
	if began.IsZero() {
		began = s.guest(inst).RecordUpdated // an evacuation from before this fencing may have left a guest
	}
	switch {
	case !states[i.State].mustMove, max(s.Attempts[i.ID].Failures, inst.Failures()) >= tierFailureLimit:
		return false
	case i.Reason == Obstructed: // a backup may take hours, whereas a failing service would fail later tiers too
		o := s.Obstacles[i.ID]
		return o.Err != nil && s.Now.Sub(o.Since) < queryTimeout
	case i.Reason == NotListed: // its tier is not known either
		return false
	case i.Reason == QueryFailed:
		return !s.QueryTimedOut[i.ID]
	case i.Reason == RuleInputMissing:
		return !s.QueryTimedOut[ruleInputKey(i.Decision.Missing, inst.Server)]
	case i.State == record.InstanceRebuilding, i.GuestAt != "":
		return s.History.Age(began) < history.MaxOverdue
	case i.State == record.InstanceFailed: // it is retried after its backoff; without one, the time is unknown
		return s.Now.Before(s.Attempts[i.ID].NotBefore)
	}
	return true
}
