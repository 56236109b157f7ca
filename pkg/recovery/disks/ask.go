package disks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// This file asks the monitors, for whoever is not evacuating. An evacuation asks each destination itself.

const (
	// concurrency is how many monitors are asked at once.
	concurrency = 64
	// maxAsked is how many hosts of a group are asked about one source, if they fail to answer for the group.
	maxAsked = 2
)

// Witnesses are the hosts that a command asks about disks. With the zero value nobody is asked.
type Witnesses struct {
	// Monitors is nil if they are not asked.
	Monitors instancemonitor.Monitors
	// Hosts are Nova's names of those to ask.
	Hosts []string
	// Known is what the monitors have shown before. It counts also if nobody is asked.
	Known Known
}

// Reports asks each host for its marks. It returns nil if the monitors are not asked.
func (w Witnesses) Reports(ctx context.Context) Reports {
	if w.Monitors == nil {
		return nil
	}
	reports := Reports{}
	var mu sync.Mutex
	parallel.Each(w.Hosts, concurrency, func(_ int, host string) {
		report, err := w.Monitors.Report(ctx, host)
		mu.Lock()
		defer mu.Unlock()
		reports[host] = ReportOf(report, err)
	})
	return reports
}

// Source is a host about whose disks the others are asked.
type Source struct {
	Service nova.Service
	// Instances are the IDs of those that may have a disk in its storage.
	Instances []string
	facts     rules.HostFacts
}

// SourceOf returns the Source of a host with these instances.
func SourceOf(s nova.Service, facts rules.HostFacts, servers []nova.Server) Source {
	source := Source{Service: s, facts: facts}
	for _, server := range servers {
		if mayHaveDisk, _ := facts.HasDiskOf(server); mayHaveDisk {
			source.Instances = append(source.Instances, server.ID)
		}
	}
	return source
}

// Answers is what the monitors have said about some sources. In the zero value none has said anything.
type Answers struct {
	// Looks is the value of rules.CloudFacts.Looks.
	Looks map[string]rules.Looks
	// finders has, by instance, what the hosts that were asked for its disk have said.
	finders map[string]string
}

// PlaceOf returns a key that is equal for the instances of one source whose disks the same hosts have.
func (a Answers) PlaceOf(id string) string { return a.finders[id] }

// Covers reports whether the monitors were asked about an instance.
func (a Answers) Covers(id string) bool {
	_, wasAsked := a.finders[id]
	return wasAsked
}

// With returns the answers with newer ones in the place of those about the same sources.
func (a Answers) With(newer Answers) Answers {
	all := Answers{Looks: map[string]rules.Looks{}, finders: map[string]string{}}
	for _, some := range []Answers{a, newer} {
		maps.Copy(all.Looks, some.Looks)
		maps.Copy(all.finders, some.finders)
	}
	return all
}

// Knowing returns the answers with the known groups of the sources.
func (a Answers) Knowing(known Known, sources []Source) Answers {
	all := a.With(Answers{})
	for _, source := range sources {
		host := source.Service.Host
		if group := known.Of(host); group != nil {
			looks := all.Looks[host]
			looks.KnownGroup = group
			all.Looks[host] = looks
		}
	}
	return all
}

// Ask asks about the disks of the sources. One host answers for its group, and only the groups that may have a source's
// disks are asked. So a source usually costs one question, and each host gets one.
func (v View) Ask(ctx context.Context, monitors instancemonitor.Monitors, sources []Source) Answers {
	if len(v.reports) == 0 {
		return Answers{}
	}
	answers := Answers{Looks: map[string]rules.Looks{}, finders: map[string]string{}}
	var mu sync.Mutex
	parallel.Each(sources, concurrency, func(n int, source Source) {
		in := inquiry{View: v, monitors: monitors, turn: n, looks: v.unanswered(source.Service),
			question: instancemonitor.DiskQuestion{Source: source.Service.Host, Instances: source.Instances},
			declared: source.facts.Peers(), finders: map[string]string{}}
		for _, id := range source.Instances {
			in.finders[id] = ""
		}
		in.none = rules.LookOf(in.question, instancemonitor.DiskAnswer{}, nil).Found
		for _, group := range v.Groups {
			in.askGroup(ctx, group)
		}
		mu.Lock()
		defer mu.Unlock()
		answers.Looks[source.Service.Host] = in.looks
		maps.Copy(answers.finders, in.finders)
	})
	return answers
}

// inquiry gathers the looks at one source.
type inquiry struct {
	View
	declared map[string]bool
	monitors instancemonitor.Monitors
	question instancemonitor.DiskQuestion
	// turn spreads the sources over the hosts of a group.
	turn int
	// none is the value of rules.Look.Found for a host that has none of the disks.
	none    map[string]bool
	looks   rules.Looks
	finders map[string]string
}

var (
	errNotAsked = errors.New("it was not asked, since no mark or declaration connects the two hosts")
	errNoMark   = errors.New("the hosts that were asked for its storage no longer find the mark")
)

// askGroup adds the looks of a group's hosts.
func (in *inquiry) askGroup(ctx context.Context, group Group) {
	source := in.question.Source
	hasNoMarks := !in.looks.HasMarked && !in.IsCurrent(source)
	var candidates []string
	for _, host := range group.Hosts {
		switch {
		case host == source:
		case hasNoMarks && len(group.Hosts) == 1 && !in.declared[host]:
			in.looks.By[host] = rules.Look{Err: errNotAsked}
		case hasNoMarks, !in.markFor(host, source).IsZero():
			candidates = append(candidates, host)
		default:
			in.looks.By[host] = in.lookBy(host, source, in.none)
		}
	}
	if len(candidates) == 0 {
		return
	}
	first := in.turn % len(candidates)
	candidates = slices.Concat(candidates[first:], candidates[:first])
	forGroup := rules.Look{Err: errNoMark}
	for n, host := range candidates {
		switch {
		case forGroup.Err == nil:
			in.looks.By[host] = in.lookBy(host, source, forGroup.Found)
		case n >= maxAsked:
			in.looks.By[host] = forGroup
		default:
			look := in.askHost(ctx, host)
			in.looks.By[host] = look
			if hasLostMark := look.Err == nil && look.Mark.IsZero() && !hasNoMarks; !hasLostMark {
				forGroup = look
			}
		}
	}
}

func (in *inquiry) askHost(ctx context.Context, host string) rules.Look {
	answer, err := in.monitors.Disks(ctx, host, in.question)
	look := rules.LookOf(in.question, answer, err)
	for id, isFound := range look.Found {
		in.finders[id] += fmt.Sprintln(host, isFound)
	}
	return look
}
