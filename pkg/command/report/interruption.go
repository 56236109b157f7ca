package report

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Interruption is the downtime of an evacuated instance as its users experienced it.
type Interruption struct {
	// The time from From to To is between Min and Max. The users' downtime is longer unless those are FromFailure and
	// ToFirstWrite.
	Min  Seconds           `json:"min_seconds"`
	Max  Seconds           `json:"max_seconds"`
	From InterruptionStart `json:"from"`
	To   InterruptionEnd   `json:"to"`

	// The parts are estimates, and add up to about the middle of Min and Max. An unknown part is nil. Detection ends when
	// Pacemaker's monitor fails, Fencing when the host is recorded, Queue when Nova accepts the request that succeeds,
	// Rebuild when the guest starts, and Boot at the guest's first write.
	Detection *Seconds `json:"detection_seconds,omitempty"`
	Fencing   *Seconds `json:"fencing_seconds,omitempty"`
	Queue     *Seconds `json:"queue_seconds,omitempty"`
	Rebuild   *Seconds `json:"rebuild_seconds,omitempty"`
	Boot      *Seconds `json:"boot_seconds,omitempty"`
}

// InterruptionStart is the earliest known moment of an interruption.
type InterruptionStart string

// The starts of an interruption.
const (
	FromFailure         InterruptionStart = "failure"
	FromFencing         InterruptionStart = "fencing"
	FromFirstEvacuation InterruptionStart = "first_evacuation"
)

// InterruptionEnd is the latest known moment of an interruption.
type InterruptionEnd string

// The ends of an interruption.
const (
	ToFirstWrite InterruptionEnd = "first_write"
	ToGuestStart InterruptionEnd = "guest_start"
)

// clockTolerance widens both limits of an interruption. Its ends are stamped by different machines, and clocks that are
// within a second count as equal; see clockOffset.
const clockTolerance = time.Second

// IsZero reports whether the interruption is unknown.
func (o Interruption) IsZero() bool { return o.From == "" }

// estimate returns the middle of the interruption's limits.
func (o Interruption) estimate() Seconds { return (o.Min + o.Max) / 2 }

// interval encloses a moment that is not known exactly.
type interval struct{ earliest, latest time.Time }

// stamped returns the interval of a whole-second timestamp to which halfSecond was added.
func stamped(t time.Time) interval { return interval{t.Add(-halfSecond), t.Add(halfSecond)} }

func (i interval) middle() time.Time { return i.earliest.Add(i.latest.Sub(i.earliest) / 2) }

// failure returns the host's failure by Nova's clock. It assumes that the controllers' clocks agree.
func (b *builder) failure() cluster.Failure {
	f := b.Fencing.Failure
	if f.IsZero() || b.Fencing.Since.IsZero() {
		return cluster.Failure{}
	}
	offset := b.fenced.Sub(b.Fencing.Since.Add(halfSecond))
	convert := func(t time.Time) time.Time { return timing.Earlier(t.Add(offset), b.fenced.Add(halfSecond)).UTC() }
	return cluster.Failure{Earliest: convert(f.Earliest), Latest: convert(f.Latest), Detected: convert(f.Detected)}
}

// start returns when the interruption began, as far as that is known.
func (r Report) start() (interval, InterruptionStart) {
	switch {
	case !r.Failure.IsZero():
		return interval{r.Failure.Earliest, r.Failure.Latest}, FromFailure
	case r.FencedUnknown:
		return stamped(r.Fenced), FromFirstEvacuation
	}
	return stamped(r.Fenced), FromFencing
}

// origin returns the moment from which the text and the chart count.
func (r Report) origin() time.Time {
	start, _ := r.start()
	return timing.Earlier(start.middle(), r.Fenced)
}

// detected returns when Pacemaker detected the failure, which must be known.
func (r Report) detected() time.Time {
	return timing.Earlier(r.Failure.Detected.Add(halfSecond), r.Fenced)
}

// interruption returns the interruption of an instance that was evacuated. It is zero if the instance was stopped
// anyway, or if Nova no longer has the time of its start.
func (b *builder) interruption(r Report, i Instance) Interruption {
	if i.Stopped || i.Since.IsZero() {
		return Interruption{}
	}
	part := func(from, to time.Time) *Seconds { return new(Seconds(max(to.Sub(from), 0))) }
	requested := timing.Later(i.Attempts[len(i.Attempts)-1].Began, r.Fenced)
	start, from := r.start()
	o := Interruption{From: from, To: ToGuestStart, Queue: part(r.Fenced, requested), Rebuild: part(requested, i.Since)}
	if from == FromFailure {
		o.Detection, o.Fencing = part(r.origin(), r.detected()), part(r.detected(), r.Fenced)
	}
	end := stamped(i.Since)
	if b.approximate[i.ID] { // Since is the end of the evacuation
		end.earliest = stamped(requested).earliest
	}
	if v := i.Verification; v.AliveAt.After(end.earliest) {
		end = interval{timing.Later(v.SilentAt, end.earliest), v.AliveAt}
		o.To, o.Boot = ToFirstWrite, part(i.Since, end.middle())
	}
	o.Min = Seconds(max(end.earliest.Sub(start.latest)-clockTolerance, 0))
	o.Max = Seconds(max(end.latest.Sub(start.earliest)+clockTolerance, 0))
	return o
}

// firstWrite returns the estimated time of the guest's first write, or of its start if that is unknown.
func (i Instance) firstWrite() time.Time {
	if i.Interruption.Boot == nil {
		return i.Since
	}
	return i.Since.Add(time.Duration(*i.Interruption.Boot))
}
