package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file lists a host's outages. The record and the journal know the recent ones, and Nova those with an evacuation.

// pastOutage is a fencing with its place in time, by this machine's clock.
type pastOutage struct {
	Fencing
	// began is the earliest time that belongs to it. ended is zero while it lasts.
	began, ended time.Time
}

// outagesOf returns all known outages of a host, oldest first. r, events and here are as for SelectFencing. evacuations
// are all that Nova has from the host, newest first, and skew is that of its clock.
func outagesOf(
	r *record.Record, events []event.Event, here string, evacuations []nova.Migration, skew nova.Skew,
) (all []pastOutage) {
	known, unknown := fencingsOf(r, events, here)
	known = slices.DeleteFunc(known, func(f Fencing) bool { return f.Since.IsZero() }) // the journal has lost its head
	for _, f := range known {
		all = append(all, pastOutage{f, f.began(), f.ended()})
	}
	local := func(t time.Time) time.Time { return t.Add(-clockOffset(skew)) }
	for older := evacuations; len(older) > 0; {
		records, _ := lastOutage(older)
		first, ended := records[len(records)-1], records[0].Created
		older = older[len(records):]
		for _, m := range records {
			ended = timing.Later(ended, m.Updated)
		}
		restarted := local(lastRestart(append([]nova.Migration{first}, older...)))
		if !slices.ContainsFunc(known, func(f Fencing) bool { return f.covers(local(first.Created), restarted) }) {
			all = append(all, pastOutage{unknown, local(first.Created), local(ended)})
		}
	}
	slices.SortStableFunc(all, func(a, b pastOutage) int { return a.began.Compare(b.began) })
	for n := range all {
		o := &all[n]
		if o.Superseded = n < len(all)-1; o.Superseded && !o.wasDeleted() && !o.isContinued {
			next := all[n+1]
			o.Until = cmp.Or(next.Since, next.began).Add(-timing.ClockMargin)
		}
	}
	return all
}

// began returns the earliest time that is known to belong to a fencing.
func (f Fencing) began() time.Time {
	at := f.Since
	for _, t := range []time.Time{f.Failure.Earliest, f.WaitBegan, f.Reboot.From} {
		if !t.IsZero() {
			at = timing.Earlier(at, t)
		}
	}
	if n := len(f.Earlier); n > 0 && !at.After(f.Earlier[n-1].Since) {
		return f.Since // the same silence has led to both
	}
	return at
}

// ended returns when a fencing was last known to last, or zero if it still has its record.
func (f Fencing) ended() time.Time {
	switch {
	case f.Record != nil:
		return time.Time{}
	case f.wasDeleted(), f.isContinued:
		return f.Until
	}
	return f.Events[len(f.Events)-1].Time
}

// covers reports whether an evacuation that began at a time belongs to the fencing. restarted is the last start of the
// host's nova-compute before that.
func (f Fencing) covers(evacuated, restarted time.Time) bool {
	switch {
	case evacuated.Before(f.Since.Add(-timing.ClockMargin)):
		return false
	case f.Record != nil:
		return true
	case !f.Until.IsZero() && evacuated.After(f.Until):
		return false
	}
	return f.wasDeleted() || f.isContinued || !restarted.After(f.Since)
}

// lastsUntil reports whether the outage had not ended before a time.
func (o pastOutage) lastsUntil(t time.Time) bool { return o.ended.IsZero() || !o.ended.Before(t) }

// outageAt returns the index of the last outage that was in progress at a time, or else of the one nearest to it. There
// must be one.
func outageAt(all []pastOutage, at time.Time) (nearest int) {
	distance := func(o pastOutage) time.Duration {
		if o.lastsUntil(at) {
			return max(o.began.Sub(at), 0)
		}
		return at.Sub(o.ended)
	}
	for n, o := range all {
		// A time of whole seconds may lie just before the fencing that it names.
		if distance(o) < max(distance(all[nearest]), time.Second) {
			nearest = n
		}
	}
	return nearest
}
