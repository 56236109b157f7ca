package history

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Time is a moment by Nova's clock, as all stamps are that Nova shows. Only a Clock makes a Time of a controller's
// time, where it enters this package. So no two clocks are ever compared. The zero Time is no moment.
type Time struct{ at time.Time }

// Stamp returns a moment that Nova itself has stamped.
func Stamp(t time.Time) Time { return Time{t} }

// IsZero reports whether t is no moment.
func (t Time) IsZero() bool { return t.at.IsZero() }

// Before reports whether t is before u.
func (t Time) Before(u Time) bool { return t.at.Before(u.at) }

// After reports whether t is after u.
func (t Time) After(u Time) bool { return t.at.After(u.at) }

// Sub is how long u was before t.
func (t Time) Sub(u Time) time.Duration { return t.at.Sub(u.at) }

// Add is the moment d after t.
func (t Time) Add(d time.Duration) Time { return Time{t.at.Add(d)} }

// String is the moment as Nova shows it.
func (t Time) String() string { return t.at.UTC().Format(time.RFC3339) }

// Clock converts this machine's time to Nova's. It says nothing of another machine's clock.
type Clock struct {
	// Ahead is how far Nova's clock is ahead of this machine's at least; negative: it
	// is behind. Spread is how much more that may be, because Nova has several clocks.
	Ahead, Spread time.Duration
}

// ClockOf returns the clock that Nova's answers have shown.
func ClockOf(s nova.Skew) Clock { return Clock{Ahead: s.Min, Spread: s.Max - s.Min} }

// Time returns the earliest time that a moment of this machine's clock can be by Nova's. So no age is overrated.
func (c Clock) Time(ours time.Time) Time { return Time{ours.Add(c.Ahead)} }

// latest returns the latest time that a moment of this machine's clock can be by Nova's.
func (c Clock) latest(ours time.Time) Time { return Time{ours.Add(c.Ahead + c.Spread)} }

// FencingTime is when a host was fenced, by Nova's clock: not before from, and not after to.
type FencingTime struct {
	from, to Time
	// proven is false if the moment rests only on the clocks of two machines.
	proven bool
	// repeated is true if the record has told of an earlier fencing of the host, too.
	repeated bool
	// first is the earliest moment at which the record's first fencing can have been.
	first Time
}

// FirstSeen is when a controller saw the record of a fencing appear, by its own clock: after After,
// and no later than Before. After is zero if the record was there when the controller looked first.
type FirstSeen struct{ After, Before time.Time }

// Ahead returns how far the clock that has stamped the fencing as since is ahead
// of this machine's; negative: it is behind; 0: nothing shows a difference.
func (a FirstSeen) Ahead(since time.Time) time.Duration {
	switch {
	case since.Sub(a.Before) > clockTolerance:
		return since.Sub(a.Before)
	case !a.After.IsZero() && a.After.Sub(since) > clockTolerance:
		return since.Sub(a.After)
	}
	return 0
}

// LocalFencing returns a fencing that this very machine has stamped.
func (c Clock) LocalFencing(ours time.Time) FencingTime {
	return FencingTime{from: c.Time(ours), to: c.latest(ours), first: c.Time(ours), proven: true}
}

// RecordedFencing returns the fencing that is on record. told is what Nova's service of the
// host says, here names this machine, and appeared is when this process saw the record.
//
// The first process that told Nova of the fencing knew the moment by Nova's clock.
// If none has told Nova, and this process has not seen the record appear, only the
// record's stamp is left. That is as good as the clock of the machine that made it.
func (c Clock) RecordedFencing(r record.Record, told record.NovaMarker, here string, appeared FirstSeen) FencingTime {
	f := c.lastFencing(r, told, here, appeared)
	if f.first = f.from; f.repeated || !f.proven { // only the clock of some controller tells
		f.first = Stamp(earlier(f.from.at, c.Time(r.FirstFenced()).at)).Add(-record.MaxClockSkew)
	}
	return f
}

func (c Clock) lastFencing(r record.Record, told record.NovaMarker, here string, appeared FirstSeen) FencingTime {
	first, last, proven := appeared.After, appeared.Before, true
	switch {
	case !told.FencedAt.IsZero() && told.SameFencing(r.NovaMarker()):
		return FencingTime{from: Stamp(told.FencedAt), to: Stamp(told.FencedAt.Add(told.Uncertainty)), proven: true, repeated: r.Gen > 1}
	case r.StampedBy != "" && r.StampedBy == here:
		first, last = r.Since, r.Since
	case appeared.After.IsZero():
		first = earlier(r.Since, appeared.Before)
		last, proven = first, false
	case r.StampedBy == "": // the record was lost, and written again, perhaps long after the fencing
		first, proven = earlier(r.Since, appeared.After), false
	}
	return FencingTime{from: c.Time(first), to: c.latest(last), proven: proven, repeated: r.Gen > 1}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// AddTo adds the moment to the witness that Nova gets, if it is proven.
func (f FencingTime) AddTo(w record.NovaMarker) record.NovaMarker {
	if f.proven {
		w.FencedAt, w.Uncertainty = f.from.at.Truncate(time.Second), f.to.Sub(f.from).Truncate(time.Second)
	}
	return w
}

// Proven reports whether the moment rests on more than the clocks of two machines.
func (f FencingTime) Proven() bool { return f.proven }

// Assumed returns the moment as if it were proven: the controllers' clocks are taken to agree.
func (f FencingTime) Assumed() FencingTime {
	f.proven = true
	return f
}

// fencedBy returns the fencing that a service's disabled_reason
// names. It returns false if nova-evac has not written the reason.
func (c Clock) fencedBy(disabledReason string) (FencingTime, bool) {
	told, ours := record.ParseMarker(disabledReason)
	if !told.FencedAt.IsZero() {
		return FencingTime{from: Stamp(told.FencedAt), to: Stamp(told.FencedAt.Add(told.Uncertainty)), proven: true}, ours
	}
	fenced := c.LocalFencing(told.Since)
	fenced.proven = false // another machine may have stamped it
	return fenced, ours && !told.Since.IsZero()
}

// recent reports whether an evacuation began after the fencing, or not long before.
func (f FencingTime) recent(e Evacuation) bool { return e.Created.After(f.from.Add(-refencingWindow)) }

// Earliest is the earliest stamp that a record made after the fencing can bear.
func (f FencingTime) Earliest() Time { return f.from.Add(-clockMargin) }

// FirstPossiblyBefore reports whether a moment may be later than the record's first fencing. The host may have booted between
// that and the last one. It is false for the zero FencingTime.
func (f FencingTime) FirstPossiblyBefore(t Time) bool {
	return !f.first.IsZero() && !t.Before(f.first.Add(-clockMargin))
}

// CertainlyBefore reports whether a moment is certainly later than the fencing.
func (f FencingTime) CertainlyBefore(t Time) bool { return f.CertainlyBeforeBy(0, t) }

// PossiblyBefore reports whether a moment may be later than the fencing.
func (f FencingTime) PossiblyBefore(t Time) bool { return t.After(f.from.Add(clockMargin)) }

// CertainlyBeforeBy reports whether a moment is certainly later than the fencing by more than d.
func (f FencingTime) CertainlyBeforeBy(d time.Duration, t Time) bool {
	return t.After(f.to.Add(d + clockMargin))
}

// RecordsSince returns from when on the evacuation records of a host are needed,
// by Nova's clock. Those from before the fencing may still be under way.
func (f FencingTime) RecordsSince() time.Time { return f.from.Add(-longestRebuild).at }

// earlierFencingWindow is how long an earlier death of a host that is fenced
// again may still matter: its record stays until every instance runs.
const earlierFencingWindow = 24 * time.Hour

// LiveMigrationsSince returns the earliest stamp of a live migration that the death of the host
// may have cut off. After an earlier death, the start of nova-compute has set such
// a migration to error, but its guest may run at the destination all the same. If the
// moment of the fencing is not proven, the clock that stamped it may be minutes ahead.
func (f FencingTime) LiveMigrationsSince() time.Time {
	if f.repeated || !f.proven {
		return f.Earliest().at.Add(-earlierFencingWindow)
	}
	return f.Earliest().at
}
