package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Interruption is the downtime of an instance as its users experienced it.
type Interruption struct {
	// The time from From to To is between Min and Max. Min lacks the time in which a leftover guest may have worked.
	Min  Seconds           `json:"min_seconds"`
	Max  Seconds           `json:"max_seconds"`
	From InterruptionStart `json:"from"`
	To   InterruptionEnd   `json:"to"`
	// Complete is true if that is the whole time from the host's last sign of life until the guest worked. Otherwise
	// the downtime is at least Min, and may exceed Max.
	Complete bool `json:"complete"`
	// Began is the host's last sign of life, and Ended when the guest was seen to work. Each is zero if it is unknown.
	Began time.Time `json:"began,omitzero"`
	Ended time.Time `json:"ended,omitzero"`
	// The instance was certainly down from DownFrom to DownUntil, unless a leftover guest has worked meanwhile.
	DownFrom  time.Time `json:"down_from,omitzero"`
	DownUntil time.Time `json:"down_until,omitzero"`
	// NeverWorked is true if the started guest has had a finding that does not prove it down, and was never seen to
	// work. It may have been down for much longer than Min.
	NeverWorked bool `json:"never_worked,omitempty"`

	// The parts are estimates. An unknown part is nil. Detection ends when Pacemaker's monitor fails, Fencing when the
	// host is recorded, Queue when Nova accepts the request that succeeds, Rebuild when the guest starts, Boot at the
	// guest's first write, and Repair when a fault of the started guest is gone.
	Detection *Seconds `json:"detection_seconds,omitempty"`
	Fencing   *Seconds `json:"fencing_seconds,omitempty"`
	Queue     *Seconds `json:"queue_seconds,omitempty"`
	Rebuild   *Seconds `json:"rebuild_seconds,omitempty"`
	Boot      *Seconds `json:"boot_seconds,omitempty"`
	Repair    *Seconds `json:"repair_seconds,omitempty"`
}

// InterruptionEnd is the latest known moment of an interruption.
type InterruptionEnd string

// The ends of an interruption.
const (
	// ToWorking: the guest works, and did not at its first write, or the time of that is unknown.
	ToWorking    InterruptionEnd = "working"
	ToFirstWrite InterruptionEnd = "first_write"
	// ToFault: a probe has found the started guest to be down.
	ToFault      InterruptionEnd = "fault"
	ToGuestStart InterruptionEnd = "guest_start"
	// ToRestart: Nova has accepted the start of an instance that waited for its host.
	ToRestart InterruptionEnd = "restart"
	// ToHostReturn: the host was not back before, and the time of the guest's start is unknown.
	ToHostReturn InterruptionEnd = "host_return"
	// ToReportEnd: the instance is down when the report ends.
	ToReportEnd InterruptionEnd = "report_end"
)

// clockTolerance widens both limits of an interruption. Its ends are stamped by different machines, and clocks that are
// within a second count as equal; see clockOffset.
const clockTolerance = time.Second

// IsZero reports whether there is no interruption.
func (o Interruption) IsZero() bool { return o.From == "" }

// compare orders interruptions by how bad they may be: none, those that are complete, the others, and those of guests
// that never worked, each by length.
func (o Interruption) compare(other Interruption) int {
	rank := func(o Interruption) int {
		switch {
		case o.IsZero():
			return 0
		case o.Complete:
			return 1
		case o.NeverWorked:
			return 3
		}
		return 2
	}
	return cmp.Or(cmp.Compare(rank(o), rank(other)), cmp.Compare(o.Min, other.Min), cmp.Compare(o.Max, other.Max))
}

// interval encloses a moment that is not known exactly.
type interval struct{ earliest, latest time.Time }

// stamped returns the interval of a whole-second timestamp to which halfSecond was added.
func stamped(t time.Time) interval { return interval{t.Add(-halfSecond), t.Add(halfSecond)} }

func (i interval) middle() time.Time { return i.earliest.Add(i.latest.Sub(i.earliest) / 2) }

// partBetween returns a part of an interruption.
func partBetween(from, to time.Time) *Seconds { return new(Seconds(max(to.Sub(from), 0))) }

// interruption returns an instance's interruption. It is zero if the instance was stopped anyway, or was deleted
// without a sign that it was meant to run.
func (b *builder) interruption(r Report, i Instance) Interruption {
	if i.Stopped {
		return Interruption{}
	}
	start := b.startFor(r, i.ID)
	o := Interruption{From: start.from, To: ToReportEnd}
	end := interval{b.end, b.end}
	switch i.State {
	case Back:
		end = o.noteProbes(b.noteArrival(&o, i), i, b.probesOfArrival(i))
	case Returned:
		end = o.noteProbes(b.noteRestart(&o, i, start), i, b.probesOfRestart(i))
	case Deleted:
		p := b.probesOfDeleted(i)
		if p == (probes{}) {
			return Interruption{}
		}
		o.To = ToGuestStart
		end = o.noteProbes(stamped(timing.Later(p.silent, b.fenced)), i, p)
	}
	switch {
	case !r.Failure.IsZero():
		o.Detection, o.Fencing = partBetween(r.origin(), r.detected()), partBetween(r.detected(), r.Fenced)
	case start.latest.Before(r.Fenced):
		o.Fencing = partBetween(start.latest, r.Fenced)
	}
	if start.from.isSignOfLife() {
		o.Began, o.Complete = start.earliest, !o.Ended.IsZero()
	}
	o.DownFrom, o.DownUntil = start.latest, end.earliest
	o.Min = o.least(i)
	o.Max = Seconds(max(end.latest.Sub(start.earliest)+clockTolerance, 0))
	return o
}

// least returns the lower limit that follows from DownFrom and DownUntil.
func (o Interruption) least(i Instance) Seconds {
	return Seconds(max(o.DownUntil.Sub(o.DownFrom)-i.leftoverTime(o.DownUntil)-clockTolerance, 0))
}

// noteArrival sets what an evacuation tells of an interruption, and returns the end so far.
func (b *builder) noteArrival(o *Interruption, i Instance) interval {
	requested := timing.Later(i.Attempts[len(i.Attempts)-1].Began, b.fenced)
	o.To, o.Queue = ToGuestStart, partBetween(b.fenced, requested)
	end := stamped(requested)
	switch {
	case i.Since.IsZero():
	case b.approximate[i.ID]: // Since is the end of the evacuation
		o.Rebuild, end.latest = partBetween(requested, i.Since), stamped(i.Since).latest
	default:
		o.Rebuild, end = partBetween(requested, i.Since), stamped(i.Since)
	}
	if v := i.Verification; v.AliveAt.After(end.earliest) {
		end = interval{timing.Later(v.SilentAt, end.earliest), v.AliveAt}
		o.To = ToFirstWrite
		if !i.Since.IsZero() {
			o.Boot = partBetween(i.Since, end.middle())
		}
	}
	return end
}

// noteRestart is noteArrival for an instance that has waited for its host.
func (b *builder) noteRestart(o *Interruption, i Instance, outage start) interval {
	if !i.Since.IsZero() {
		o.To, o.Queue = ToRestart, partBetween(b.fenced, i.Since)
		return stamped(i.Since)
	}
	o.To = ToHostReturn
	returned := timing.Later(b.computeStarted(), b.fenced)
	if !b.Fencing.Reboot.IsZero() { // the host was back before it was recorded
		returned = outage.earliest
	}
	return interval{returned, returned}
}

// probes is what the verification has shown of a started guest, by Nova's clock.
type probes struct {
	// down is when it was last found to be down, and working when it was first seen to work. Each may be zero.
	down, working time.Time
	// silent is when it had last not written yet, or zero.
	silent time.Time
	// hadFinding is true if it needed a look before it worked, and couldNotWrite if that was before its first write.
	hadFinding, couldNotWrite bool
}

// noteProbes extends an interruption that ends with the guest's start or first write, and returns the new end.
func (o *Interruption) noteProbes(end interval, i Instance, p probes) interval {
	isLater := p.down.After(end.earliest)
	if isLater {
		o.To, end = ToFault, interval{p.down, timing.Later(p.down, end.latest)}
	}
	if p.working.IsZero() {
		o.NeverWorked = p.hadFinding && !isLater
		return end
	}
	end.latest = timing.Later(end.latest, p.working)
	o.Ended = end.latest
	if o.To != ToFirstWrite || p.hadFinding {
		o.To = ToWorking
	}
	switch {
	case i.Since.IsZero():
	case isLater && p.hadFinding:
		o.Repair = partBetween(plus(i.Since, o.Boot), end.middle())
	case p.couldNotWrite: // nothing tells its boot from the wait for the repair
		o.Boot, o.Repair = nil, partBetween(i.Since, end.middle())
	case o.Boot == nil:
		o.Boot = partBetween(i.Since, end.middle())
	}
	return end
}

// probesIn reads the events of one verification.
func (b *builder) probesIn(events []event.Event) (p probes) {
	for _, e := range events {
		p.down, p.silent = timing.Later(p.down, e.DownAt), timing.Later(p.silent, e.SilentAt)
		switch e.Name {
		case event.Working:
			p.working = b.toNovaClock(e.Time)
			return p
		case event.NeedsLook:
			p.hadFinding = true
			p.couldNotWrite = p.couldNotWrite || e.Finding == verify.NoWrites
		}
	}
	return p
}

// probesOfArrival returns the probes of an evacuated instance.
func (b *builder) probesOfArrival(i Instance) probes {
	p := b.probesIn(b.verified[arrivals(b.records[i.ID])[i.ID]])
	if result := b.Verifications[i.ID]; p.working.IsZero() && result.State == verify.NeedsLook {
		p.down, p.hadFinding = timing.Later(p.down, result.DownAt), true
	}
	return p
}

// probesOfDeleted returns the probes of an instance whose evacuation records Nova has deleted with it.
func (b *builder) probesOfDeleted(i Instance) probes {
	for _, e := range b.Fencing.Verifications {
		at := b.toNovaClock(e.Time)
		if e.Instance == i.ID && e.Evacuation != 0 && at.After(b.fenced) && at.Before(b.end) {
			return b.probesIn(b.verified[e.Evacuation])
		}
	}
	return probes{}
}

// probesOfRestart returns the probes of an instance that was restarted on its host. Only the journal of the supervisor
// that has started it has them.
func (b *builder) probesOfRestart(i Instance) probes {
	events := b.restarted[i.ID]
	first := slices.IndexFunc(events, func(e event.Event) bool { return b.toNovaClock(e.Time).After(i.Since) })
	if i.Since.IsZero() || first < 0 || b.toNovaClock(events[first].Time).Sub(i.Since) > restartWindow {
		return probes{} // any event is of another restart
	}
	return b.probesIn(events[first:])
}

// plus returns the end of a part that begins at t. An unknown part takes no time.
func plus(t time.Time, part *Seconds) time.Time {
	if part == nil {
		return t
	}
	return t.Add(time.Duration(*part))
}

// firstWrite returns the estimated time of the guest's first write, or of its start if that is unknown.
func (i Instance) firstWrite() time.Time { return plus(i.Since, i.Interruption.Boot) }

// repaired returns the estimated end of the started guest's fault, or firstWrite if it had none.
func (i Instance) repaired() time.Time { return plus(i.firstWrite(), i.Interruption.Repair) }
