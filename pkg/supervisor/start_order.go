package supervisor

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/remedy"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// This file paces the start of the guests of a host that has kept all its instances. After a blackout every host starts
// its guests at once, and databases have to come before their clients. The storage may not be there yet, and each start
// would then put an instance in error. So guests are started one at a time until one runs.

// maxFailedTrials is how many guests are tried in a row while none runs. The watch then continues after a pause.
const maxFailedTrials = 3

// startOrder selects the guests that a return to service starts next.
type startOrder struct {
	facts  *facts.Facts
	policy settings.Policy
	// paced is false after an evacuation, when few instances remain.
	paced bool
	// tier is the tier that is being started, and busyAt is when one of its guests was last seen starting.
	tier   int
	busyAt time.Time
	// oneRuns is true once a guest runs that this return to service has started.
	oneRuns bool
	// trials counts, by instance, how often it was selected until then.
	trials map[string]int
}

func newStartOrder(f *facts.Facts, policy settings.Policy, r record.Record) *startOrder {
	return &startOrder{facts: f, policy: policy, paced: r.StartsAllGuests(), trials: map[string]int{}}
}

// noteFirstGuest reports whether the first guest has started since the last call. requested is as in next.
func (o *startOrder) noteFirstGuest(down []remedy.Instance, requested map[string]error) bool {
	if o.oneRuns {
		return false
	}
	for id := range o.trials {
		err, tried := requested[id]
		isDown := slices.ContainsFunc(down, func(i remedy.Instance) bool { return i.ID == id })
		o.oneRuns = o.oneRuns || tried && err == nil && !isDown
	}
	return o.oneRuns
}

// givesUp reports whether so many guests have failed to start that the others are left for later.
func (o *startOrder) givesUp(down []remedy.Instance, requested map[string]error) bool {
	failed := 0
	for _, i := range down {
		if err, tried := requested[i.ID]; tried && err == nil && hasFailed(i) {
			failed++
		}
	}
	return !o.oneRuns && failed >= maxFailedTrials
}

// next returns the IDs of the instances whose remedy may be applied now. requested has those that had a request.
// delayed is true if others wait for tier_delay.
func (o *startOrder) next(down []remedy.Instance, requested map[string]error) (ids []string, delayed bool) {
	var waiting []remedy.Instance
	starting := 0
	for _, i := range down {
		switch err, tried := requested[i.ID]; {
		case !tried && i.Remedy.Automatic():
			waiting = append(waiting, i)
		case tried && err == nil && i.Remedy == remedy.ByWaiting:
			starting++
		}
	}
	switch {
	case !o.paced, len(waiting) == 0:
	case o.oneRuns:
		waiting, delayed = o.pace(waiting, starting)
	default:
		waiting = o.trial(waiting, starting > 0 || o.givesUp(down, requested))
	}
	for _, i := range waiting {
		ids = append(ids, i.ID)
	}
	return ids, delayed
}

// trial returns the instances that need no start and, unless wait is true, the one guest to try next. That is the one
// that has failed least often, so that guests with a fault of their own hold up no others.
func (o *startOrder) trial(waiting []remedy.Instance, wait bool) (next []remedy.Instance) {
	var guests []remedy.Instance
	for _, i := range waiting {
		if i.Remedy == remedy.ByReboot {
			guests = append(guests, i)
		} else {
			next = append(next, i)
		}
	}
	o.busyAt = o.facts.Now()
	if wait || len(guests) == 0 {
		return next
	}
	first := slices.MinFunc(guests, func(a, b remedy.Instance) int {
		return cmp.Or(cmp.Compare(o.trials[a.ID], o.trials[b.ID]), cmp.Compare(a.FailedStarts, b.FailedStarts),
			cmp.Compare(o.tierOf(a), o.tierOf(b)))
	})
	o.trials[first.ID]++
	o.tier = o.tierOf(first)
	return append(next, first)
}

func (o *startOrder) tierOf(i remedy.Instance) int { return o.policy.Rules.Tiers.Of(i.Server) }

// pace returns the instances of the lowest tier for which there are slots, once the previous tier runs.
func (o *startOrder) pace(waiting []remedy.Instance, starting int) (next []remedy.Instance, delayed bool) {
	now := o.facts.Now()
	lowest := o.tierOf(slices.MinFunc(waiting, func(a, b remedy.Instance) int {
		return cmp.Compare(o.tierOf(a), o.tierOf(b))
	}))
	if starting > 0 {
		o.busyAt = now
	}
	if lowest > o.tier && !o.busyAt.IsZero() && (starting > 0 || now.Sub(o.busyAt) < o.policy.TierDelay) {
		return nil, starting == 0
	}
	o.tier, o.busyAt = lowest, now
	next = slices.DeleteFunc(waiting, func(i remedy.Instance) bool { return o.tierOf(i) != lowest })
	return next[:min(len(next), max(o.slots()-starting, 0))], false
}

// slots returns how many guests of one host may be starting. The hosts share the limits, each as its own destination.
func (o *startOrder) slots() int {
	hosts := 0
	for _, r := range o.facts.CachedRecords() {
		if r.Err == nil && r.StartsAllGuests() && r.Failed == 0 {
			hosts++
		}
	}
	hosts = max(hosts, 1)
	return max(1, min(o.policy.MaxInFlight, o.policy.Limit(hosts)/hosts))
}
