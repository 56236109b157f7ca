package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file combines two reports of one outage: a stored one and a new one, or those of two controllers. Each is true
// within its limits, so the result has the narrowest limits, and loses nothing that one of them knows.

// mergeReports returns what two reports of one outage know together.
func mergeReports(older, newer Report) Report {
	r := newer
	if older.ID != "" || newer.ID == "" && !older.FencedUnknown {
		r.Gen, r.ID, r.Node, r.Rebooted = older.Gen, older.ID, older.Node, older.Rebooted
		r.Fenced, r.FencedUnknown = older.Fenced, older.FencedUnknown
	}
	r.BootCause = cmp.Or(older.BootCause, newer.BootCause) // a journal of 0.9.0 lacks it
	if older.start.isBetterThan(newer.start) {
		r.start = older.start
	}
	if older.BMCLog != nil && (r.BMCLog == nil || older.BMCLog.ReadAt.After(r.BMCLog.ReadAt)) {
		r.BMCLog = older.BMCLog
	}
	if newer.ID == "" && older.ID != "" { // the journal has lost the fencing since
		r.Gaps = older.Gaps
	}
	r.Failure, r.wasSilent = cmp.Or(older.Failure, newer.Failure), older.wasSilent || newer.wasSilent
	r.Instances = slices.Clone(older.Instances)
	for _, i := range newer.Instances {
		if n := slices.IndexFunc(older.Instances, func(known Instance) bool { return known.ID == i.ID }); n >= 0 {
			r.Instances[n] = mergeInstances(older.Instances[n], i)
		} else {
			r.Instances = append(r.Instances, i)
		}
	}
	slices.SortStableFunc(r.Instances, worstFirst)
	r.Events = mergeTimelines(older, newer)
	r.summarize()
	return r
}

// isBetterThan reports whether a start encloses the host's failure, and more closely than another one.
func (s start) isBetterThan(other start) bool {
	isNarrower := s.latest.Sub(s.earliest) < other.latest.Sub(other.earliest)
	return s.from.isSignOfLife() && (isNarrower || !other.from.isSignOfLife())
}

// knowledge ranks what a report knows of an instance.
type knowledge int

const (
	knowsNothing knowledge = iota
	knowsItIsDown
	knowsItIsBack
	knowsBothEnds
)

func (i Instance) knowledge() knowledge {
	switch {
	case i.State == Deleted:
		return knowsNothing
	case i.State.down():
		return knowsItIsDown
	case i.Interruption.Complete:
		return knowsBothEnds
	}
	return knowsItIsBack
}

// outranks reports whether an older report's instance says more than a newer one's.
func (i Instance) outranks(newer Instance) bool {
	width := func(o Interruption) Seconds { return o.Max - o.Min }
	switch {
	case i.knowledge() >= knowsItIsBack && i.Stopped != newer.Stopped: // its user has stopped or started it since
		return true
	case i.knowledge() == knowsBothEnds && newer.knowledge() == knowsBothEnds:
		return width(i.Interruption) <= width(newer.Interruption)
	case newer.State == Deleted:
		return true
	}
	return i.knowledge() > newer.knowledge()
}

func mergeInstances(older, newer Instance) Instance {
	i, other := newer, older
	if older.outranks(newer) {
		i, other = older, newer
	}
	i.Name, i.GuestRemovedOn = cmp.Or(i.Name, other.Name), cmp.Or(i.GuestRemovedOn, other.GuestRemovedOn)
	i.Project, i.ProjectName = cmp.Or(i.Project, other.Project), cmp.Or(i.ProjectName, other.ProjectName)
	if newer.knowledge() >= older.knowledge() { // a disk may be proven, or doubted, after the guest works
		i.DiskMayBeReplaced = newer.DiskMayBeReplaced
	}
	isBack := i.State == Back
	if isBack && other.NewHostFailed {
		i.NewHostFailed, i.Verification.Certain, i.Verification.Explanation = true, false, nil
	}
	switch {
	case newer.State == Deleted && i.State.down():
		i.State = Deleted
	case newer.State == Deleted && i.Verification.State.Open():
		i.Verification = Verification{State: verify.Exempt, Cause: verify.Gone}
	case i.State.down() || i.State == Returned:
		i.Why, i.cause = cmp.Or(i.Why, other.Why), cmp.Or(i.cause, other.cause)
	}
	if !i.Stopped {
		i.Interruption = i.narrowedBy(other.Interruption)
	}
	return i
}

// narrowedBy returns an instance's interruption within the limits of another report of it. If the two contradict each
// other, it is unchanged.
func (i Instance) narrowedBy(other Interruption) Interruption {
	o := i.Interruption
	if o.IsZero() || other.IsZero() {
		return cmp.Or(o, other)
	}
	if other.Began.After(o.Began) {
		o.Began, o.From = other.Began, other.From
	}
	if !other.Ended.IsZero() && (o.Ended.IsZero() || other.Ended.Before(o.Ended)) {
		o.Ended, o.To = other.Ended, other.To
	}
	o.DownFrom, o.DownUntil = timing.Earlier(o.DownFrom, other.DownFrom), timing.Later(o.DownUntil, other.DownUntil)
	beginsTooLate := o.Began.Sub(o.DownFrom) > clockTolerance
	endsTooSoon := !o.Ended.IsZero() && o.DownUntil.Sub(o.Ended) > clockTolerance
	if beginsTooLate || endsTooSoon {
		return i.Interruption
	}
	o.Complete = !o.Began.IsZero() && !o.Ended.IsZero()
	o.Min, o.Max = o.least(i), max(o.Max, other.Max)
	if o.Complete {
		o.Max = max(Seconds(o.Ended.Sub(o.Began)+clockTolerance), o.Min)
	}
	isProvenDown := o.To == ToFault || other.To == ToFault
	o.NeverWorked = (o.NeverWorked || other.NeverWorked) && o.Ended.IsZero() && !isProvenDown
	return o
}

// repeatable are the entries of which a timeline may have several for one subject.
var repeatable = []event.Name{event.Claimed, Takeover, event.Released, event.Held, event.Resumed, event.Failed,
	event.Unconfirmed, EarlierFencing}

// mergeTimelines returns the entries of the older report, and those of the newer one that tell something else. A report
// without a journal only guesses at the fencing, so it comes second.
func mergeTimelines(older, newer Report) []TimelineEntry {
	if older.ID == "" && newer.ID != "" {
		older, newer = newer, older
	}
	all := slices.Clone(older.Events)
	for _, e := range newer.Events {
		isKnown := func(instance string) bool {
			return slices.ContainsFunc(older.Events, func(known TimelineEntry) bool { return known.tells(e, instance) })
		}
		subjects := e.Instances
		if len(subjects) == 0 {
			subjects = []string{""}
		}
		if count(subjects, isKnown) < len(subjects) {
			all = append(all, e)
		}
	}
	slices.SortStableFunc(all, earliestFirst)
	return all
}

// tells reports whether an entry says the same as another one, of an instance, or of the host if that is "".
func (e TimelineEntry) tells(other TimelineEntry, instance string) bool {
	if e.Name != other.Name || instance != "" && !slices.Contains(e.Instances, instance) {
		return false
	}
	isSimultaneous := e.Time.Sub(other.Time).Abs() <= maxSeenDelay+time.Second
	return isSimultaneous || !slices.Contains(repeatable, e.Name)
}
