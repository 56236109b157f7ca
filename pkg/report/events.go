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

// events returns what has happened, in order.
func (b *builder) events(r Report) []Entry {
	fenced := Entry{Time: b.fenced, Name: event.Fenced, What: "fenced"}
	if r.Unknown {
		fenced.What = "the first evacuation began; the host was fenced before that"
	} else if b.Fencing.By != "" {
		fenced.What += ", recorded by " + b.Fencing.By
	}
	all := append([]Entry{fenced}, b.ofHost()...)
	all = append(all, b.troubles(r)...)
	all = append(all, ofInstances(r.Instances)...)
	for n := range all {
		// The time of the fencing is known to the second only. No event of that second may stand before it.
		if early := b.fenced.Sub(all[n].Time); early > 0 && early < time.Second {
			all[n].Time = b.fenced
		}
	}
	slices.SortStableFunc(all, func(x, y Entry) int { return x.Time.Compare(y.Time) })
	return all
}

// moment is something that happens to an instance. Instances with equal moments share one event.
type moment struct {
	at   time.Time // of whole seconds, as Nova stamps it
	kind event.Name
	// one is the verb for one instance, and many for several. rest is what follows the verb.
	one, many, rest string
}

// moments returns what has happened to an instance.
func (i Instance) moments() []moment {
	var all []moment
	for _, a := range i.Attempts {
		dest := cmp.Or(a.Dest, "no host")
		switch a.Result {
		case InVain:
			all = append(all, moment{cmp.Or(a.Ended, a.Began), event.Failed, "failed", "failed",
				fmt.Sprintf("on %s: %s", dest, cmp.Or(a.Why, "Nova does not say why"))})
		case NoEnd:
			all = append(all, moment{a.Began, event.Failed, "was", "were",
				fmt.Sprintf("sent to %s, and Nova shows no result", dest)})
		}
	}
	if i.State == Back && !i.Since.IsZero() {
		all = append(all, moment{i.Since, BackAgain, "is", "are", "back on " + cmp.Or(i.On, "another host")})
	}
	return all
}

// ofInstances returns the events of the instances, by Nova's account.
func ofInstances(instances []Instance) []Entry {
	var order []moment
	befell := map[moment][]Instance{}
	for _, i := range instances {
		for _, m := range i.moments() {
			m.at = m.at.UTC()
			if befell[m] == nil {
				order = append(order, m)
			}
			befell[m] = append(befell[m], i)
		}
	}
	var all []Entry
	for _, m := range order {
		e, verb := Entry{Time: m.at, Name: m.kind}, m.one
		var names []string
		for _, i := range befell[m] {
			e.Instances, names = append(e.Instances, i.ID), append(names, cmp.Or(i.Name, i.ID))
		}
		if len(names) > 1 {
			verb = m.many
		}
		e.What = strings.Join([]string{some(names), verb, m.rest}, " ")
		all = append(all, e)
	}
	return all
}

// some names a few of many.
func some(names []string) string { return hostname.Abridged(names, 3) }

// holders has the words for each holder of a host.
var holders = map[record.Hold]string{
	record.HeldByGuard: "held, since too many hosts were down", record.HeldByOperator: "held by an operator",
	record.HeldBySource: "held, since the host is on", record.HeldByName: "held, since it is unclear which host it is",
}

// ofHost returns what the journal tells of the host.
func (b *builder) ofHost() []Entry {
	var all []Entry
	claimed := map[string]bool{}
	owner := ""
	for _, e := range b.Fencing.Events {
		one := Entry{Time: b.nova(e.Time), Name: e.Name}
		switch e.Name {
		case event.Claimed:
			if claimed[e.Claim] {
				continue // a supervisor that was started again sees the old claim anew
			}
			claimed[e.Claim] = true
			before := cmp.Or(e.Before, owner)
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
			one.What = cmp.Or(holders[e.Hold], "held")
			if e.Why != "" {
				one.What += ": " + e.Why
			}
		case event.Resumed:
			one.What = "the evacuation continues"
		case event.Evacuated:
			owner, one.What = "", fmt.Sprintf("evacuated: %d of %d instances on other hosts", e.Done, e.Total)
		case event.Returning:
			one.What = "the host is on again"
		case event.Gone:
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

// together is the time within which events of one kind become one event.
const together = time.Second

// befalls has the words for the journal's events of instances.
var befalls = map[event.Name]string{event.Failed: "failed", event.Doubtful: "unconfirmed",
	event.Skipped: "not evacuated"}

// troubles returns what the journal tells of instances and Nova does not: requests that Nova has refused, doubts, and
// instances that stay. Many events of one kind at once become one.
func (b *builder) troubles(r Report) []Entry {
	at := map[string]int{}
	for n, i := range r.Instances {
		at[i.ID] = n
	}
	type group struct {
		Entry
		names []string
		why   string
	}
	var groups []group
	for _, e := range b.Fencing.Events {
		n, known := at[e.Instance]
		if !known || befalls[e.Name] == "" {
			continue
		}
		when := b.nova(e.Time)
		if e.Name == event.Failed && slices.ContainsFunc(r.Instances[n].Attempts,
			func(a Evacuation) bool { return a.shows(when) }) {
			continue
		}
		name := cmp.Or(e.InstanceName, e.Instance)
		if last := len(groups) - 1; last >= 0 && groups[last].Name == e.Name && groups[last].why == e.Why &&
			when.Sub(groups[last].Time) < together {
			groups[last].names, groups[last].Instances = append(groups[last].names, name),
				append(groups[last].Instances, e.Instance)
			continue
		}
		groups = append(groups, group{Entry{Time: when, Name: e.Name, Instances: []string{e.Instance}}, []string{name},
			e.Why})
	}
	var all []Entry
	for _, g := range groups {
		g.What = fmt.Sprintf("%s %s: %s", some(g.names), befalls[g.Name], g.why)
		all = append(all, g.Entry)
	}
	return all
}

// shows reports whether a failure that a supervisor saw at some time is the failure of this attempt. The
// supervisor looks every few seconds.
func (a Evacuation) shows(seen time.Time) bool {
	const late = time.Minute
	return a.Result == InVain && seen.Sub(a.Ended) > -2*time.Second && seen.Sub(a.Ended) < late
}
