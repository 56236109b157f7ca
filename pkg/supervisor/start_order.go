package supervisor

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/remaining"
)

// This file paces the start of the guests of a host that has kept all its instances. After a blackout every host starts
// its guests at once, and databases have to come before their clients.

// startOrder selects the guests that a return to service starts next.
type startOrder struct {
	s *Supervisor
	// paced is false after an evacuation, when few instances remain.
	paced bool
	// tier is the tier that is being started, and busyAt is when one of its guests was last seen starting.
	tier   int
	busyAt time.Time
}

func (s *Supervisor) newStartOrder(r record.Record) *startOrder {
	return &startOrder{s: s, paced: r.StartsAllGuests()}
}

// next returns the IDs of the instances whose remedy may be applied now. requested has those that had a request.
// delayed is true if others wait for tier_delay.
func (o *startOrder) next(down []remaining.Instance, requested map[string]error) (ids []string, delayed bool) {
	var waiting []remaining.Instance
	starting := 0
	for _, i := range down {
		switch err, tried := requested[i.ID]; {
		case !tried && i.Remedy.Automatic():
			waiting = append(waiting, i)
		case tried && err == nil && i.Remedy == remaining.ByWaiting:
			starting++
		}
	}
	if o.paced && len(waiting) > 0 {
		waiting, delayed = o.pace(waiting, starting)
	}
	for _, i := range waiting {
		ids = append(ids, i.ID)
	}
	return ids, delayed
}

// pace returns the instances of the lowest tier for which there are slots, once the previous tier runs.
func (o *startOrder) pace(waiting []remaining.Instance, starting int) (next []remaining.Instance, delayed bool) {
	policy, now := o.s.Policy, o.s.Now()
	tierOf := func(i remaining.Instance) int { return policy.Rules.Tiers.Of(i.Server) }
	lowest := tierOf(slices.MinFunc(waiting, func(a, b remaining.Instance) int {
		return cmp.Compare(tierOf(a), tierOf(b))
	}))
	if starting > 0 {
		o.busyAt = now
	}
	if lowest > o.tier && !o.busyAt.IsZero() && (starting > 0 || now.Sub(o.busyAt) < policy.TierDelay) {
		return nil, starting == 0
	}
	o.tier, o.busyAt = lowest, now
	next = slices.DeleteFunc(waiting, func(i remaining.Instance) bool { return tierOf(i) != lowest })
	return next[:min(len(next), max(o.slots()-starting, 0))], false
}

// slots returns how many guests of one host may be starting. The hosts share the limits, each as its own destination.
func (o *startOrder) slots() int {
	hosts := 0
	for _, r := range o.s.cache.all() {
		if r.Err == nil && r.StartsAllGuests() && r.Failed == 0 {
			hosts++
		}
	}
	hosts = max(hosts, 1)
	return max(1, min(o.s.Policy.MaxInFlight, o.s.Policy.Limit(hosts)/hosts))
}
