package evacuate

import (
	"math"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
)

const (
	// tierFailureLimit is how many failed evacuations of an instance
	// end the wait of later tiers for it. It is still tried again.
	tierFailureLimit = 2
	// queryTimeout is how long later tiers wait for an instance about which Nova does not answer a question.
	queryTimeout = 5 * time.Minute
)

// chooseTier decides which tier's turn it is: the first one with an instance that is still awaited.
// A new owner sees all the facts for this in Nova; at worst it waits for tier_delay once more.
func chooseTier(plan *Plan, s Situation, p Policy) {
	plan.Tier = math.MaxInt
	for n := range plan.Instances {
		i, of := &plan.Instances[n], s.History.Instances[n]
		if i.Tier > plan.Tier {
			break
		}
		if blocksLaterTiers(*i, of, s) {
			i.BlocksLaterTiers, plan.Tier = true, i.Tier
		}
	}
	sent := func(of history.Instance) bool { return of.Tier == plan.Tier && of.Last != nil }
	// The first tier has no earlier one to wait for.
	begun := s.History.LastArrival.IsZero() || s.TiersBegun[plan.Tier] || slices.ContainsFunc(s.History.Instances, sent)
	if wait := p.TierDelay - s.History.Age(s.History.LastArrival); wait > 0 && !begun && plan.Tier != math.MaxInt {
		plan.TierBegins = s.Now.Add(wait)
	}
}

// blocksLaterTiers reports whether later tiers wait for an instance. They wait for none that stays
// on the host, and give up on one that fails again and again or whose rebuild does not end.
func blocksLaterTiers(i Verdict, of history.Instance, s Situation) bool {
	began := i.Began
	if of.Last != nil && began.IsZero() {
		began = of.Last.Created
	}
	if began.IsZero() {
		began = s.guest(of).RecordUpdated // an evacuation from before this fencing may have left a guest
	}
	switch {
	case !states[i.State].mustMove, max(s.Attempts[i.ID].Failures, of.Failures()) >= tierFailureLimit:
		return false
	case i.Reason == NotListed: // its tier is not known either
		return false
	case i.Reason == QueryFailed:
		return !s.QueryTimedOut[i.ID]
	case i.Reason == RuleInputMissing:
		return !s.QueryTimedOut[""]
	case i.State == Rebuilding, i.GuestAt != "":
		return s.History.Age(began) < history.RebuildOverdue
	case i.State == Failed: // it is sent after its pause; without a pause, nobody knows when
		return s.Now.Before(s.Attempts[i.ID].NotBefore)
	}
	return true
}
