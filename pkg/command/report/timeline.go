package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// timeline returns the events of the host and of its instances, oldest first.
func (b *builder) timeline(r Report) []TimelineEntry {
	fenced := TimelineEntry{Time: b.fenced, Name: event.Fenced, What: "fenced"}
	switch {
	case r.FencedUnknown:
		fenced.What = "the first evacuation began; the host was fenced before that"
	case r.Rebooted:
		fenced.Name, fenced.What = event.Returning, "the host has "+r.describeBoot()
	case b.Fencing.By != "":
		fenced.What += ", recorded by " + b.Fencing.By
	}
	ofHost := b.hostEntries(r)
	all := append([]TimelineEntry{fenced}, ofHost...)
	all = append(all, b.journalEntries(r)...)
	all = append(all, inCausalOrder(attemptEntries(r.Instances), ofHost)...)
	for n := range all {
		// The fencing's time is exact only to the second. No event of that second may sort before it.
		if early := b.fenced.Sub(all[n].Time); early > 0 && early < time.Second {
			all[n].Time = b.fenced
		}
	}
	all = slices.Concat(r.failureEntries(), b.waitEntries(), b.earlierEntries(), all)
	slices.SortStableFunc(all, earliestFirst)
	return all
}

func earliestFirst(x, y TimelineEntry) int { return x.Time.Compare(y.Time) }

// inCausalOrder moves Nova's events within their second, so that they follow the claim and precede the end of the
// evacuation. Nova's timestamps are whole seconds, and the journal's are exact.
func inCausalOrder(ofNova, ofHost []TimelineEntry) []TimelineEntry {
	for n, e := range ofNova {
		for _, h := range ofHost {
			switch {
			case e.Time.Sub(h.Time).Abs() > halfSecond:
			case h.Name == event.Claimed:
				ofNova[n].Time = timing.Later(ofNova[n].Time, h.Time)
			case h.Name == event.Evacuated:
				ofNova[n].Time = timing.Earlier(ofNova[n].Time, h.Time.Add(-time.Millisecond))
			}
		}
	}
	return ofNova
}

// failureEntries returns the host's failure and its detection, as far as they are known.
func (r Report) failureEntries() []TimelineEntry {
	switch {
	case !r.hasVerification && r.Failure.IsZero(), !r.start.from.isSignOfLife():
		return nil
	case r.start.from == FromHeartbeat:
		return []TimelineEntry{{Time: r.start.earliest, Name: LastHeartbeat,
			What: "the host's last heartbeat that this machine has seen"}}
	}
	all := []TimelineEntry{{Time: r.origin(), Name: HostFailed, What: fmt.Sprintf("the host failed between %s and %s",
		clockTime(r.start.earliest), clockTime(r.start.latest.Add(time.Second-1)))}}
	if !r.Failure.IsZero() {
		all = append(all, TimelineEntry{Time: r.detected(), Name: event.Detected,
			What: "Pacemaker detected the failure"})
	}
	return all
}

// earlierEntries returns the fencings of the record's earlier generations.
func (b *builder) earlierEntries() (all []TimelineEntry) {
	generations := b.generations()
	for _, f := range generations[:len(generations)-1] {
		if f.Reboot.IsZero() {
			all = append(all, TimelineEntry{Time: b.fencedOf(f), Name: EarlierFencing,
				What: fmt.Sprintf("fenced in generation %d", f.Gen)})
		}
	}
	return all
}

// waitEntries returns the beginning of the wait for the silent host, if there was one.
func (b *builder) waitEntries() []TimelineEntry {
	if b.Fencing.WaitBegan.IsZero() || b.Fencing.Since.IsZero() {
		return nil
	}
	wait := b.Fencing.Since.Sub(b.Fencing.WaitBegan)
	return []TimelineEntry{{Time: b.fenced.Add(-wait), Name: event.Waited,
		What: "the host fell silent, and its fencing waited in case only the network had failed"}}
}

// occurrence is an event of one instance. Instances with equal occurrences share one TimelineEntry.
type occurrence struct {
	at   time.Time // of whole seconds, as Nova stamps it
	kind event.Name
	// one and many are the verb in the singular and the plural, and rest follows the verb.
	one, many, rest string
}

// occurrences returns an instance's failed attempts, and its return.
func (i Instance) occurrences() []occurrence {
	var all []occurrence
	for _, a := range i.Attempts {
		dest := cmp.Or(a.Dest, "no host")
		switch a.Result {
		case AttemptFailed:
			all = append(all, occurrence{cmp.Or(a.Ended, a.Began), event.Failed, "failed", "failed",
				fmt.Sprintf("on %s: %s", dest, cmp.Or(record.Foreign(a.Why), "Nova reports no cause"))})
		case AttemptNoResult:
			all = append(all, occurrence{a.Began, event.Failed, "was", "were",
				fmt.Sprintf("scheduled to %s, but Nova shows no result", dest)})
		}
	}
	if i.State == Back && !i.Since.IsZero() {
		all = append(all, occurrence{i.Since, InstanceBack, "was", "were", "evacuated to " + cmp.Or(i.On, "another host")})
	}
	if i.State == Returned && !i.Since.IsZero() {
		all = append(all, occurrence{i.Since, InstanceBack, "was", "were", "restarted on " + i.On})
	}
	if i.Interruption.Repair != nil {
		all = append(all, occurrence{i.Interruption.Ended, Repaired, "was", "were", "found to work after a repair"})
	}
	return all
}

// attemptEntries returns the events of instances that Nova has recorded.
func attemptEntries(instances []Instance) []TimelineEntry {
	var order []occurrence
	affected := map[occurrence][]Instance{}
	for _, i := range instances {
		for _, m := range i.occurrences() {
			m.at = m.at.UTC()
			if affected[m] == nil {
				order = append(order, m)
			}
			affected[m] = append(affected[m], i)
		}
	}
	var all []TimelineEntry
	for _, m := range order {
		e, verb := TimelineEntry{Time: m.at, Name: m.kind}, m.one
		var names []string
		for _, i := range affected[m] {
			e.Instances, names = append(e.Instances, i.ID), append(names, i.displayName())
		}
		if len(names) > 1 {
			verb = m.many
		}
		e.What = strings.Join([]string{hostname.Few(names), verb, m.rest}, " ")
		all = append(all, e)
	}
	return all
}

// holdLabels describes the reasons of holds.
var holdLabels = map[record.Reason]string{
	record.ReasonStorm:           "held because too many hosts were down",
	record.ReasonMaintenance:     "held for maintenance",
	record.ReasonOperatorHold:    "held by an operator",
	record.ReasonHostPoweredOn:   "held because the host is powered on",
	record.ReasonHostUnknown:     "held because the host's name in Nova is unclear",
	record.ReasonDuplicateRecord: "held because the host has another record",
}

// impliedReasons has the kinds of holds that have only one reason. For the others, a journal of an earlier version does
// not say which reason applied.
var impliedReasons = map[record.Hold]record.Reason{
	record.HeldByOperator: record.ReasonOperatorHold, record.HeldBySource: record.ReasonHostPoweredOn,
}

// describeHold returns the timeline's text for the event Held.
func describeHold(e event.Event) string {
	label := cmp.Or(holdLabels[cmp.Or(impliedReasons[e.Hold], e.Reason)], "held")
	if e.Why == "" {
		return label
	}
	return label + ": " + e.Why
}

// hostEntries returns the journal's events of the host, and the record's hold if the journal lacks it.
func (b *builder) hostEntries(r Report) []TimelineEntry {
	var all []TimelineEntry
	claimed := map[string]bool{}
	owner, held := "", false
	for _, e := range b.Fencing.Events {
		one := TimelineEntry{Time: b.toNovaClock(e.Time), Name: e.Name}
		isPhase := e.Name == event.Evacuated || e.Name == event.Returning
		isKnown := slices.ContainsFunc(all, func(earlier TimelineEntry) bool { return earlier.Name == e.Name })
		isRepeated := e.Preexisting && isPhase && isKnown
		if isRepeated || !e.Reboot.IsZero() {
			continue
		}
		switch e.Name {
		case event.Claimed:
			if claimed[e.Claim] {
				continue // a supervisor that was started again sees the old claim anew
			}
			claimed[e.Claim] = true
			before := cmp.Or(e.PreviousOwner, owner)
			owner = e.Owner
			switch {
			case before == "" && r.Rebooted:
				one.What = e.Owner + " began to start its guests"
			case before == "":
				one.What = e.Owner + " started the evacuation"
			case before == e.Owner:
				one.What = e.Owner + " continued the evacuation"
			default:
				one.Name, one.What = Takeover, fmt.Sprintf("%s took over from %s", e.Owner, before)
			}
		case event.Released:
			owner, one.What = "", e.Owner+" released the host to another controller"
		case event.Held:
			one.What, held = describeHold(e), true
		case event.Resumed:
			one.What, held = "the evacuation was resumed", false
		case event.Evacuated:
			owner, one.What = "", fmt.Sprintf("evacuated: %d of %d instances on other hosts", e.Done, e.Total)
		case event.Returning:
			one.What = "the host is powered on again"
		case event.RecordDeleted:
			if !e.Time.Equal(b.Fencing.Until) {
				continue
			}
			one.What = "done: the host returned to service, or its record was deleted"
		default:
			continue
		}
		if e.Preexisting && e.Name != event.Held {
			one = r.backdated(one)
		}
		all = append(all, one)
	}
	if stored := b.Fencing.Record; stored != nil && !held {
		if e, ok := event.HoldOf(*stored); ok {
			all = append(all, TimelineEntry{Time: b.toNovaClock(stored.Updated), Name: e.Name, What: describeHold(e)})
		}
	}
	return all
}

// backdated corrects an entry for a change that the supervisor has only found at its start.
func (r Report) backdated(e TimelineEntry) TimelineEntry {
	var lastArrival time.Time
	for _, i := range r.Instances {
		if i.State == Back {
			lastArrival = timing.Later(lastArrival, i.Since)
		}
	}
	if e.Name == event.Evacuated && !lastArrival.IsZero() && lastArrival.Before(e.Time) {
		e.Time, e.What = lastArrival.Add(halfSecond), e.What+" (dated by the last arrival)"
		return e
	}
	e.What += " (at an unknown time before this)"
	return e
}

// groupWindow is the time within which events of instances with the same cause share one entry. An owner works through
// a host's instances over several polls.
const groupWindow = time.Minute

// causeOf returns a key that is equal for events of instances with the same cause. Why names the instance, so it serves
// only for the journals of earlier versions.
func causeOf(e event.Event) string { return string(e.Name) + " " + cmp.Or(string(e.Cause), e.Why) }

// journalLabels describes the journal's events of instances that the timeline shows.
var journalLabels = map[event.Name]string{event.Failed: "failed", event.Unconfirmed: "unconfirmed",
	event.Skipped: "not evacuated", event.GuestRemoved: "had a leftover guest, which was shut down"}

// journalEntries returns the events of instances that only the journal has: refused and unconfirmed requests, skipped
// instances, removed guests, and failures whose cause Nova no longer shows.
func (b *builder) journalEntries(r Report) []TimelineEntry {
	attempts := map[string][]Attempt{}
	for _, i := range r.Instances {
		attempts[i.ID] = i.Attempts
	}
	type group struct {
		TimelineEntry
		names []string
		why   string // of the first instance
		mixed bool   // another instance has another text
	}
	var groups []*group
	latest := map[string]*group{} // by cause
	for _, e := range b.Fencing.Events {
		if journalLabels[e.Name] == "" {
			continue
		}
		when := b.toNovaClock(e.Time)
		if e.Name == event.Failed && slices.ContainsFunc(attempts[e.Instance],
			func(a Attempt) bool { return a.matchesFailure(when) && a.hasCause() }) {
			continue
		}
		g := latest[causeOf(e)]
		if g == nil || when.Sub(g.Time) >= groupWindow {
			g = &group{Time: when, Name: e.Name, why: e.Why}
			groups, latest[causeOf(e)] = append(groups, g), g
		}
		if !slices.Contains(g.Instances, e.Instance) {
			g.Instances = append(g.Instances, e.Instance)
			g.names = append(g.names, record.QuoteName(cmp.Or(e.InstanceName, e.Instance)))
			g.mixed = g.mixed || e.Why != g.why
		}
	}
	var all []TimelineEntry
	for _, g := range groups {
		label := journalLabels[g.Name]
		if g.mixed {
			label += ", for example"
		}
		g.What = fmt.Sprintf("%s %s: %s", hostname.Few(g.names), label, g.why)
		all = append(all, g.TimelineEntry)
	}
	return all
}

// hasCause reports whether Why says more than the class of an exception, such as libvirtError.
func (a Attempt) hasCause() bool { return strings.Contains(a.Why, " ") }

// matchesFailure reports whether a failure that a supervisor observed at the time seen is this attempt's. A supervisor
// polls every few seconds.
func (a Attempt) matchesFailure(seen time.Time) bool {
	const maxDelay = time.Minute
	return a.Result == AttemptFailed && seen.Sub(a.Ended) > -2*time.Second && seen.Sub(a.Ended) < maxDelay
}
