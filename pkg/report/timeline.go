package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/event"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// timeline returns the events of the host and of its instances, oldest first.
func (b *builder) timeline(r Report) []TimelineEntry {
	fenced := TimelineEntry{Time: b.fenced, Name: event.Fenced, What: "fenced"}
	if r.FencedUnknown {
		fenced.What = "the first evacuation began; the host was fenced before that"
	} else if b.Fencing.By != "" {
		fenced.What += ", recorded by " + b.Fencing.By
	}
	all := append([]TimelineEntry{fenced}, b.hostEntries()...)
	all = append(all, b.journalEntries(r)...)
	all = append(all, attemptEntries(r.Instances)...)
	for n := range all {
		// The fencing's time is exact only to the second. No event of that second may sort before it.
		if early := b.fenced.Sub(all[n].Time); early > 0 && early < time.Second {
			all[n].Time = b.fenced
		}
	}
	slices.SortStableFunc(all, func(x, y TimelineEntry) int { return x.Time.Compare(y.Time) })
	return all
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
				fmt.Sprintf("on %s: %s", dest, cmp.Or(a.Why, "Nova does not say why"))})
		case AttemptNoResult:
			all = append(all, occurrence{a.Began, event.Failed, "was", "were",
				fmt.Sprintf("sent to %s, and Nova shows no result", dest)})
		}
	}
	if i.State == Back && !i.Since.IsZero() {
		all = append(all, occurrence{i.Since, InstanceBack, "is", "are", "back on " + cmp.Or(i.On, "another host")})
	}
	if i.State == Returned && !i.Since.IsZero() {
		all = append(all, occurrence{i.Since, InstanceBack, "is", "are", "started again on " + i.On})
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
			e.Instances, names = append(e.Instances, i.ID), append(names, cmp.Or(i.Name, i.ID))
		}
		if len(names) > 1 {
			verb = m.many
		}
		e.What = strings.Join([]string{abridged(names), verb, m.rest}, " ")
		all = append(all, e)
	}
	return all
}

// abridged lists the first three names, and counts the rest.
func abridged(names []string) string { return hostname.Abridged(names, 3) }

// holdLabels describes each kind of hold.
var holdLabels = map[record.Hold]string{
	record.HeldByGuard: "held, since too many hosts were down", record.HeldByOperator: "held by an operator",
	record.HeldBySource: "held, since the host is on", record.HeldByName: "held, since it is unclear which host it is",
}

// hostEntries returns the journal's events of the host.
func (b *builder) hostEntries() []TimelineEntry {
	var all []TimelineEntry
	claimed := map[string]bool{}
	owner := ""
	for _, e := range b.Fencing.Events {
		one := TimelineEntry{Time: b.toNovaClock(e.Time), Name: e.Name}
		switch e.Name {
		case event.Claimed:
			if claimed[e.Claim] {
				continue // a supervisor that was started again sees the old claim anew
			}
			claimed[e.Claim] = true
			before := cmp.Or(e.PreviousOwner, owner)
			owner = e.Owner
			switch {
			case before == "":
				one.What = e.Owner + " evacuates it"
			case before == e.Owner:
				one.What = e.Owner + " continues"
			default:
				one.Name, one.What = Takeover, fmt.Sprintf("%s continues for %s", e.Owner, before)
			}
		case event.Released:
			owner, one.What = "", e.Owner+" stops, and leaves it to another controller"
		case event.Held:
			one.What = cmp.Or(holdLabels[e.Hold], "held")
			if e.Why != "" {
				one.What += ": " + e.Why
			}
		case event.Resumed:
			one.What = "the evacuation continues"
		case event.Evacuated:
			owner, one.What = "", fmt.Sprintf("evacuated: %d of %d instances on other hosts", e.Done, e.Total)
		case event.Returning:
			one.What = "the host is on again"
		case event.RecordDeleted:
			if !e.Time.Equal(b.Fencing.Until) {
				continue
			}
			one.What = "done: the host is back in service, or its record was dropped"
		default:
			continue
		}
		all = append(all, one)
	}
	return all
}

// groupWindow is the time within which equal events of instances share one entry.
const groupWindow = time.Second

// journalLabels describes the journal's events of instances that the timeline shows.
var journalLabels = map[event.Name]string{event.Failed: "failed", event.Unconfirmed: "unconfirmed",
	event.Skipped: "not evacuated"}

// journalEntries returns the events of instances that only the journal has: refused requests, unconfirmed requests, and
// skipped instances.
func (b *builder) journalEntries(r Report) []TimelineEntry {
	attempts := map[string][]Attempt{}
	for _, i := range r.Instances {
		attempts[i.ID] = i.Attempts
	}
	type group struct {
		TimelineEntry
		names []string
		why   string
	}
	var groups []group
	for _, e := range b.Fencing.Events {
		if journalLabels[e.Name] == "" {
			continue
		}
		when := b.toNovaClock(e.Time)
		if e.Name == event.Failed && slices.ContainsFunc(attempts[e.Instance],
			func(a Attempt) bool { return a.matchesFailure(when) }) {
			continue
		}
		name := cmp.Or(e.InstanceName, e.Instance)
		if last := len(groups) - 1; last >= 0 && groups[last].Name == e.Name && groups[last].why == e.Why &&
			when.Sub(groups[last].Time) < groupWindow {
			groups[last].names, groups[last].Instances = append(groups[last].names, name),
				append(groups[last].Instances, e.Instance)
			continue
		}
		groups = append(groups, group{TimelineEntry{Time: when, Name: e.Name, Instances: []string{e.Instance}}, []string{name},
			e.Why})
	}
	var all []TimelineEntry
	for _, g := range groups {
		g.What = fmt.Sprintf("%s %s: %s", abridged(g.names), journalLabels[g.Name], g.why)
		all = append(all, g.TimelineEntry)
	}
	return all
}

// matchesFailure reports whether a failure that a supervisor observed at the time seen is this attempt's. A supervisor
// polls every few seconds.
func (a Attempt) matchesFailure(seen time.Time) bool {
	const maxDelay = time.Minute
	return a.Result == AttemptFailed && seen.Sub(a.Ended) > -2*time.Second && seen.Sub(a.Ended) < maxDelay
}
