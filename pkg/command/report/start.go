package report

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file determines when an outage began: after the host's last sign of life, and before it was first missed.

// InterruptionStart is the earliest known moment of an interruption.
type InterruptionStart string

// The starts of an interruption. Only the first two are the beginning of the outage.
const (
	FromFailure         InterruptionStart = "failure"
	FromHeartbeat       InterruptionStart = "last_heartbeat"
	FromSilence         InterruptionStart = "silence"
	FromFencing         InterruptionStart = "fencing"
	FromFirstEvacuation InterruptionStart = "first_evacuation"
)

// isSignOfLife reports whether the outage cannot have begun earlier.
func (s InterruptionStart) isSignOfLife() bool { return s == FromFailure || s == FromHeartbeat }

// start encloses the moment that from names, by Nova's clock.
type start struct {
	interval
	from InterruptionStart
}

// onNovaClock converts a time that a controller has stamped. It assumes that the controllers' clocks agree.
func (b *builder) onNovaClock(t time.Time) time.Time {
	return t.Add(b.fenced.Sub(b.Fencing.Since.Add(halfSecond))).UTC()
}

// fencedOf returns the time of this or an earlier generation's fencing.
func (b *builder) fencedOf(f Fencing) time.Time { return b.onNovaClock(f.Since).Add(halfSecond) }

// generations returns the record's fencings up to the report's, oldest first. Without a journal, the record's ID still
// has the time of the first.
func (b *builder) generations() []Fencing {
	f := b.Fencing
	all := lists.Without(f.Earlier, func(earlier Fencing) bool { return earlier.Since.IsZero() })
	lacksFirst := f.Gen > 1 && (len(all) == 0 || all[0].Gen > 1)
	if lacksFirst && f.Record != nil && f.Record.FirstFenced().Before(f.Since) {
		all = slices.Insert(all, 0, Fencing{Gen: 1, Since: f.Record.FirstFenced().Truncate(time.Second)})
	}
	return append(all, f)
}

// firstFenced returns the time of the record's first fencing that is known.
func (b *builder) firstFenced() time.Time {
	if b.Fencing.Since.IsZero() {
		return b.fenced
	}
	return b.fencedOf(b.generations()[0])
}

// failure returns the host's failure by Nova's clock.
func (b *builder) failure() cluster.Failure { return b.failureOf(b.Fencing) }

func (b *builder) failureOf(f Fencing) cluster.Failure {
	if f.Failure.IsZero() || f.Since.IsZero() {
		return cluster.Failure{}
	}
	convert := func(t time.Time) time.Time { return timing.Earlier(b.onNovaClock(t), stamped(b.fencedOf(f)).latest) }
	return cluster.Failure{
		Earliest: convert(f.Failure.Earliest), Latest: convert(f.Failure.Latest), Detected: convert(f.Failure.Detected),
	}
}

// lossBeforeBoot encloses the moment at which a host went down that has booted without a fencing. Its record has minutes
// to spare, so that no guest is missed. An inherited outage also covers guests that an earlier boot has left off.
func (b *builder) lossBeforeBoot(f Fencing) interval {
	loss := interval{f.Reboot.From, f.Reboot.To}
	silent := b.onNovaClock(f.WaitBegan).Add(time.Second)
	if f.WaitBegan.IsZero() || silent.Before(loss.earliest) {
		return loss
	}
	loss.latest = timing.Earlier(loss.latest, silent)
	isInherited := record.Record{ID: f.ID, Gen: 1, Since: f.Since, Outage: f.Reboot}.FollowsEarlierOutage()
	if !isInherited {
		loss.earliest = timing.Later(loss.earliest, f.heartbeat(loss.latest))
	}
	return loss
}

// startOf returns when the host failed before one fencing.
func (b *builder) startOf(f Fencing) start {
	if !f.Reboot.IsZero() {
		return start{b.lossBeforeBoot(f), FromFailure}
	}
	fenced, failure := stamped(b.fencedOf(f)), b.failureOf(f)
	heartbeat := f.heartbeat(fenced.latest)
	var missed []time.Time
	if !failure.IsZero() {
		missed = append(missed, failure.Latest)
	}
	if !f.WaitBegan.IsZero() {
		missed = append(missed, b.onNovaClock(f.WaitBegan).Add(time.Second))
	}
	if !heartbeat.IsZero() { // only that tells this outage's from an earlier one's
		for _, at := range f.FencingFailed {
			missed = append(missed, b.toNovaClock(at))
		}
	}
	s := start{fenced, FromFencing}
	for _, at := range missed {
		if !at.Before(heartbeat) && at.Before(s.latest) {
			s = start{interval{at.Add(-time.Second), at}, FromSilence}
		}
	}
	switch {
	case !failure.IsZero() && heartbeat.After(failure.Latest):
		// Either the host had only lost the cluster, or it has rebooted, and left its guests off.
		s.earliest, s.from = failure.Earliest, FromFailure
	case !failure.IsZero() && !failure.Earliest.After(s.latest):
		s.earliest, s.from = timing.Later(failure.Earliest, heartbeat), FromFailure
	case !heartbeat.IsZero():
		s.earliest, s.from = heartbeat, FromHeartbeat
	}
	return s
}

// outageStart returns when the outage began for an instance that has not been seen to run since the record's first
// fencing.
func (b *builder) outageStart() start {
	if b.Fencing.Since.IsZero() {
		return start{stamped(b.fenced), FromFirstEvacuation}
	}
	all := b.generations()
	s := b.startOf(all[0])
	for _, f := range all[1:] {
		own := b.startOf(f)
		hasStayedDown := own.from == FromHeartbeat && own.earliest.Before(s.latest)
		if !hasStayedDown {
			s.latest = own.latest
		}
	}
	return s
}

// startFor returns when the outage began for one instance. One that ran between two fencings has two outages.
func (b *builder) startFor(r Report, id string) start {
	if b.Fencing.Gen <= 1 {
		return r.start
	}
	own, first := b.startOf(b.Fencing), b.firstFenced()
	isBetween := func(t time.Time) bool { return t.After(first) && t.Before(own.latest) }
	hasWorked := slices.ContainsFunc(b.restarted[id], func(e event.Event) bool {
		return e.Name == event.Working && isBetween(b.toNovaClock(e.Time))
	})
	wasStarted := slices.ContainsFunc(b.ActionLogs[id], func(a nova.Action) bool {
		isPlacing := a.Name != "evacuate" && slices.Contains(placingActions, a.Name)
		return (isStart(a) || isPlacing) && !a.Failed && isBetween(a.Started) && a.Started.Before(own.earliest)
	})
	if hasWorked || wasStarted && own.from.isSignOfLife() {
		return own
	}
	return r.start
}

// origin returns the moment from which the text and the chart count. Without Pacemaker's failure it is when the host
// was first missed: a supervisor sees only some of the heartbeats.
func (r Report) origin() time.Time {
	if r.Failure.IsZero() {
		return timing.Earlier(r.start.latest.Add(-halfSecond), r.Fenced)
	}
	return timing.Earlier(r.start.middle(), r.detected())
}

// detected returns when Pacemaker detected the failure, which must be known.
func (r Report) detected() time.Time {
	return timing.Earlier(r.Failure.Detected.Add(halfSecond), r.Fenced)
}
