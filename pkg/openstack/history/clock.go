package history

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Time is a point in time on Nova's clock, like every timestamp in Nova's API. A controller's time is converted by a
// Clock where it enters this package, so that times of different clocks are never compared. The zero Time means unset.
type Time struct{ at time.Time }

// Stamp wraps a timestamp that is already on Nova's clock.
func Stamp(t time.Time) Time { return Time{t} }

// Timestamp returns t as Nova's API has it.
func (t Time) Timestamp() time.Time { return t.at }

// IsZero reports whether t is unset.
func (t Time) IsZero() bool { return t.at.IsZero() }

// Before reports whether t is before u.
func (t Time) Before(u Time) bool { return t.at.Before(u.at) }

// After reports whether t is after u.
func (t Time) After(u Time) bool { return t.at.After(u.at) }

// Sub returns the duration t-u.
func (t Time) Sub(u Time) time.Duration { return t.at.Sub(u.at) }

// Add returns the time t+d.
func (t Time) Add(d time.Duration) Time { return Time{t.at.Add(d)} }

// String formats t as Nova does: RFC 3339 in UTC.
func (t Time) String() string { return t.at.UTC().Format(time.RFC3339) }

// Clock converts this machine's time to Nova's. It is not valid for times of other machines.
type Clock struct {
	// Ahead is the minimum offset of Nova's clock from this machine's; it is negative if Nova's is behind. The offset
	// may be larger by up to Spread, because Nova has several clocks.
	Ahead, Spread time.Duration
}

// ClockOf returns the Clock for the skew measured from Nova's responses.
func ClockOf(s nova.Skew) Clock { return Clock{Ahead: s.Min, Spread: s.Max - s.Min} }

// Time converts a local time to the earliest time that it can be on Nova's clock, so that no age is overestimated.
func (c Clock) Time(local time.Time) Time { return Time{local.Add(c.Ahead)} }

// Local converts t to the latest time that it can be on this machine's clock.
func (c Clock) Local(t Time) time.Time { return t.at.Add(-c.Ahead) }

// latest converts a local time to the latest time that it can be on Nova's clock.
func (c Clock) latest(local time.Time) Time { return Time{local.Add(c.Ahead + c.Spread)} }

// FencingTime is the time at which a host was fenced, as a closed interval on Nova's clock.
type FencingTime struct {
	from, to Time
	// proven is false if the interval assumes that the clocks of two machines agree.
	proven bool
	// repeated is true if the record also covers an earlier fencing of the host.
	repeated bool
	// first is the earliest possible time of the record's first fencing.
	first Time
	// earlier is the earliest possible time of an outage whose record this one has replaced, or zero.
	earlier Time
	// bootMargin is how long before first a boot may have left guests off without getting a record.
	bootMargin time.Duration
}

// unrecordedBootMargin is how long before a fencing Nova may have stopped guests after a boot that has no record. It does
// so within a minute of the start of nova-compute, and the host may fail before a supervisor has inspected it.
const unrecordedBootMargin = 5 * time.Minute

// FirstSeen is the interval, on a controller's own clock, in which it saw the record of a fencing appear: after After,
// and no later than Before. After is zero if the record already existed at the controller's first read.
type FirstSeen struct{ After, Before time.Time }

// Ahead returns how far the clock that produced the fencing's timestamp since is ahead of this machine's. The result is
// negative if that clock is behind, and 0 if no difference is evident.
func (a FirstSeen) Ahead(since time.Time) time.Duration {
	switch {
	case since.Sub(a.Before) > clockTolerance:
		return since.Sub(a.Before)
	case !a.After.IsZero() && a.After.Sub(since) > clockTolerance:
		return since.Sub(a.After)
	}
	return 0
}

// LocalFencing returns the FencingTime for a timestamp taken on this machine.
func (c Clock) LocalFencing(local time.Time) FencingTime {
	return FencingTime{from: c.Time(local), to: c.latest(local), first: c.Time(local), proven: true}
}

// Outage returns the FencingTime of a host that was not fenced, and whose guests went off between from and to.
func Outage(from, to Time) FencingTime {
	return FencingTime{from: from, to: to, first: from, proven: true}
}

// FencedAt returns the FencingTime of a host that was fenced once, at a known time.
func FencedAt(t Time) FencingTime {
	return FencingTime{from: t, to: t, first: t, proven: true, bootMargin: unrecordedBootMargin}
}

// RecordedFencing returns the time of the fencing that r describes. marker is the Nova marker on the host's service,
// localNode is the name of this machine, and appeared is when this process first saw the record.
//
// The first process that wrote the marker knew the time on Nova's clock. If none has written it, and this process did
// not see the record appear, only the record's timestamp remains, which is as accurate as the clock that produced it.
func (c Clock) RecordedFencing(
	r record.Record, marker record.NovaMarker, localNode string, appeared FirstSeen,
) FencingTime {
	if r.IsReboot() {
		f := Outage(Stamp(r.Outage.From), Stamp(r.Outage.To))
		if r.FollowsEarlierOutage() {
			f.earlier = c.Time(r.FirstFenced()).Add(-record.MaxClockSkew)
		}
		return f
	}
	f := c.lastFencing(r, marker, localNode, appeared)
	if f.repeated || !f.proven { // only some controller's clock gives the time
		f.first = Stamp(timing.Earlier(f.from.at, c.Time(r.FirstFenced()).at)).Add(-record.MaxClockSkew)
	} else {
		f.first, f.bootMargin = f.from, unrecordedBootMargin
	}
	return f
}

func (c Clock) lastFencing(r record.Record, marker record.NovaMarker, localNode string, appeared FirstSeen) FencingTime {
	first, last, proven := appeared.After, appeared.Before, true
	switch {
	case !marker.FencedAt.IsZero() && marker.SameFencing(r.NovaMarker()):
		return FencingTime{
			from:     Stamp(marker.FencedAt),
			to:       Stamp(marker.FencedAt.Add(marker.Uncertainty)),
			proven:   true,
			repeated: r.Gen > 1,
		}
	case r.StampedBy != "" && r.StampedBy == localNode:
		first, last = r.Since, r.Since
	case appeared.After.IsZero():
		first = timing.Earlier(r.Since, appeared.Before)
		last, proven = first, false
	case r.StampedBy == "": // the record was lost and restored, perhaps long after the fencing
		first, proven = timing.Earlier(r.Since, appeared.After), false
	}
	return FencingTime{from: c.Time(first), to: c.latest(last), proven: proven, repeated: r.Gen > 1}
}

// AddTo returns the marker with the fencing time filled in, or unchanged if that time is not proven.
func (f FencingTime) AddTo(marker record.NovaMarker) record.NovaMarker {
	if f.proven {
		marker.FencedAt, marker.Uncertainty = f.from.at.Truncate(time.Second), f.to.Sub(f.from).Truncate(time.Second)
	}
	return marker
}

// Proven reports whether the time is known without assuming that the clocks of two machines agree.
func (f FencingTime) Proven() bool { return f.proven }

// Assumed returns f marked as proven, on the assumption that the controllers' clocks agree.
func (f FencingTime) Assumed() FencingTime {
	f.proven = true
	return f
}

// WithEarlierOutages returns f extended to the outages whose records its own has replaced. The damage that they have
// done remains, but a guest that was stopped between them and f was stopped by its user.
func (f FencingTime) WithEarlierOutages() FencingTime {
	if !f.earlier.IsZero() && f.earlier.Before(f.first) {
		f.first = f.earlier
	}
	return f
}

// fencedBy returns the fencing time in a service's disabled_reason. It returns false if nova-evac did not write that
// reason.
func (c Clock) fencedBy(disabledReason string) (FencingTime, bool) {
	marker, ours := record.ParseMarker(disabledReason)
	if !marker.FencedAt.IsZero() {
		return FencingTime{from: Stamp(marker.FencedAt), to: Stamp(marker.FencedAt.Add(marker.Uncertainty)), proven: true}, ours
	}
	fenced := c.LocalFencing(marker.Since)
	fenced.proven = false // another machine may have stamped it
	return fenced, ours && !marker.Since.IsZero()
}

// UntouchedSinceFencing reports whether Nova proves that a host has not run since the fencing in its marker: the
// service has not changed since a moment at which the host cannot have been back yet. False does not prove that it has
// run, because API requests advance updated_at too.
func (c Clock) UntouchedSinceFencing(service nova.Service) bool {
	fenced, known := c.fencedBy(service.DisabledReason)
	return known && fenced.proven && !fenced.CertainlyBeforeBy(record.RepeatedFencingWindow, Stamp(service.Updated))
}

// recent reports whether an evacuation began after the fencing, or not long before.
func (f FencingTime) recent(e Evacuation) bool { return e.Created.After(f.from.Add(-refencingWindow)) }

// Earliest returns the earliest timestamp that a Nova record created after the fencing can have.
func (f FencingTime) Earliest() Time { return f.from.Add(-timing.ClockMargin) }

// FirstPossiblyBefore reports whether the record's first fencing may precede t. The host may have booted between its
// first and its last fencing. It is false for the zero FencingTime.
func (f FencingTime) FirstPossiblyBefore(t Time) bool {
	return !f.first.IsZero() && !t.Before(f.first.Add(-timing.ClockMargin))
}

// MayExplainStop reports whether a guest that Nova stopped at t may have been left off by the host's failure, or by a
// boot shortly before it. Nova's records cannot tell that from a guest that has shut itself down.
func (f FencingTime) MayExplainStop(t Time) bool { return f.FirstPossiblyBefore(t.Add(f.bootMargin)) }

// CertainlyBefore reports whether the fencing certainly precedes t.
func (f FencingTime) CertainlyBefore(t Time) bool { return f.CertainlyBeforeBy(0, t) }

// PossiblyBefore reports whether the fencing may precede t.
func (f FencingTime) PossiblyBefore(t Time) bool { return t.After(f.from.Add(timing.ClockMargin)) }

// CertainlyBeforeBy reports whether the fencing certainly precedes t by more than d.
func (f FencingTime) CertainlyBeforeBy(d time.Duration, t Time) bool {
	return t.After(f.to.Add(d + timing.ClockMargin))
}

// PrecedesByAnyClock is CertainlyBefore, also if the clock that has dated an unproven fencing was behind.
func (f FencingTime) PrecedesByAnyClock(t Time) bool {
	return f.proven && f.CertainlyBefore(t) || f.CertainlyBeforeBy(record.MaxClockSkew, t)
}

// RecordsSince returns the time, on Nova's clock, from which the host's evacuation records must be listed. It precedes
// the fencing, because earlier evacuations may still be in progress.
func (f FencingTime) RecordsSince() time.Time { return f.from.Add(-longestRebuild).at }

// MigrationsSince returns the earliest timestamp of a migration that the record's first fencing may have affected.
func (f FencingTime) MigrationsSince() time.Time { return f.first.Add(-longestRebuild).at }

// ArrivalsSince returns the earliest timestamp of an evacuation that the record's first fencing has caused.
func (f FencingTime) ArrivalsSince() time.Time { return f.first.Add(-arrivalsMargin).at }

// earlierFencingWindow is how long an earlier failure may still matter for a host that is fenced again: its record is
// kept until every instance runs.
const earlierFencingWindow = 24 * time.Hour

// LiveMigrationsSince returns the earliest timestamp of a live migration that the host's failure may have interrupted.
// After an earlier failure, nova-compute has set such a migration to error at startup, but the guest may still run on
// the destination. If the fencing time is not proven, the clock that produced it may be minutes ahead.
func (f FencingTime) LiveMigrationsSince() time.Time {
	switch {
	case f.repeated || !f.proven:
		return f.Earliest().at.Add(-earlierFencingWindow)
	case !f.earlier.IsZero():
		return timing.Earlier(f.Earliest().at, f.earlier.at)
	}
	return f.Earliest().at
}
