package localdisks

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/shareddisks"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file finds the troubles that the marks and the declarations show at one moment. It does no I/O.

// Kind is what is wrong with a host's disks. A host is reported for the lowest that it has.
type Kind int

// The kinds.
const (
	// Departed: it writes its mark elsewhere than before, as after the loss of its mount.
	Departed Kind = iota + 1
	// Blinded: its monitor has written marks, and can no longer look, as when the storage hangs.
	Blinded
	// Contradicted: it is declared together with hosts that use another storage.
	Contradicted
	// Unreachable: its disks are shared or declared, and no host could be chosen for them.
	Unreachable
	// NotChosen: no other host has its disks, and nobody has chosen what happens to them.
	NotChosen
	// Blind: its monitor has never looked, so that the other hosts' evacuations have to name their destinations.
	Blind
)

// needsInstance reports whether the trouble counts only if the host has a running instance that it concerns.
func (k Kind) needsInstance() bool { return k == Unreachable || k == NotChosen }

// Trouble is a Kind with the details of its message. Hosts with equal Troubles share a message.
type Trouble struct {
	Kind Kind
	// Lack is what keeps the monitors from telling, for Unreachable and NotChosen.
	Lack Lack
	// Error is why the host's monitor cannot look, if it has said so.
	Error string
	// Storage, Peer and IsCeph are for Departed: the storage that has the host's old mark, and a host that uses it.
	Storage, Peer string
	IsCeph        bool
}

// Lack is why it is unknown who has a host's disks.
type Lack int

// The lacks.
const (
	// Nothing: the monitors of the host and of all usable hosts have looked.
	Nothing Lack = iota
	// Monitor: one of them has not.
	Monitor
	// Parameter: instance_monitor is off.
	Parameter
)

// Site is the input of a judgement.
type Site struct {
	// Services are all of Nova's compute services, also those outside the cluster.
	Services []nova.Service
	// Reports is nil if the monitors are not asked.
	Reports shareddisks.Reports
	// Known is what the marks have shown before.
	Known shareddisks.Known
}

// anyDisk stands for the ID of an instance with a disk in its host's storage.
const anyDisk = "any"

// assessment is a site at one moment.
type assessment struct {
	Site
	view     shareddisks.View
	departed map[string]shareddisks.Group
	// cloud lacks the aggregates while they are unknown.
	cloud  rules.CloudFacts
	policy settings.Policy
	usable []string
}

func assess(site Site, aggregates []nova.Aggregate, cloud rules.CloudFacts, policy settings.Policy) assessment {
	a := assessment{Site: site, view: shareddisks.NewView(site.Reports), cloud: cloud, policy: policy}
	a.departed = a.view.Departures()
	for _, s := range site.Services {
		if history.Usable(s) || s.Up && rules.InReserve(policy.Reserve, s, aggregates) {
			a.usable = append(a.usable, s.Host)
		}
	}
	return a
}

// Faults returns, by host, the most important trouble of each host that is up, among those that need no instance.
func Faults(site Site, aggregates []nova.Aggregate, policy settings.Policy) map[string]Trouble {
	a, faults := assess(site, aggregates, rules.CloudFacts{}.WithAggregates(aggregates), policy), map[string]Trouble{}
	for _, s := range site.Services {
		if !s.Up || !site.Reports[s.Host].Answers {
			continue
		}
		troubles := slices.DeleteFunc(a.troublesOf(s), func(t Trouble) bool { return t.Kind.needsInstance() })
		if len(troubles) > 0 {
			faults[s.Host] = troubles[0]
		}
	}
	return faults
}

// LackOf returns what keeps the monitors from telling who has the disks of some hosts.
func LackOf(site Site, aggregates []nova.Aggregate, policy settings.Policy, hosts []string) Lack {
	return assess(site, aggregates, rules.CloudFacts{}, policy).lackFor(hosts...)
}

// troublesOf returns the troubles of a host in the order of their kinds, as if it had instances with disks.
func (a assessment) troublesOf(s nova.Service) (troubles []Trouble) {
	facts, report := a.cloud.Of(s), a.Reports[s.Host]
	cannotLook, why := report.Answers && report.Err != nil, ""
	if cannotLook {
		why = report.Err.Error()
	}
	if old, hasLeft := a.departed[s.Host]; hasLeft {
		isCeph := old.Kind == instancemonitor.Ceph
		return []Trouble{{Kind: Departed, Storage: old.Name, Peer: old.Hosts[0], IsCeph: isCeph}}
	}
	if cannotLook && a.view.HasMarked(s.Host) {
		troubles = append(troubles, Trouble{Kind: Blinded, Error: why})
	}
	if !facts.HasAggregates {
		return troubles
	}
	if a.view.IsCurrent(s.Host) && a.view.Contradicts(s.Host, facts.Peers(), a.departed) {
		troubles = append(troubles, Trouble{Kind: Contradicted})
	}
	if kind := a.whyNoDestination(s, facts); kind != 0 {
		troubles = append(troubles, Trouble{Kind: kind, Lack: a.lackFor(s.Host), Error: why})
	}
	if cannotLook && a.causesNaming(s.Host, facts) {
		troubles = append(troubles, Trouble{Kind: Blind, Error: why})
	}
	return troubles
}

// whyNoDestination returns Unreachable, NotChosen, or zero if a disk of the host would move, or wait by choice.
func (a assessment) whyNoDestination(s nova.Service, facts rules.HostFacts) Kind {
	isShared := facts.SharesDisks() || a.Known.Of(s.Host) != nil || a.view.HasShared(s.Host, a.Services)
	switch {
	case !isShared && a.policy.Rules.LocalDisks == "":
		return NotChosen
	case !isShared:
		return 0
	}
	facts.Looks = a.view.Expect(s, anyDisk)
	others := slices.DeleteFunc(slices.Clone(a.usable), func(host string) bool { return host == s.Host })
	// Without any usable host the disks are not the obstacle.
	if len(others) > 0 && len(facts.ReachOf(anyDisk, others).Destinations()) == 0 {
		return Unreachable
	}
	return 0
}

func (a assessment) lackFor(hosts ...string) Lack {
	isSilent := func(host string) bool { return !a.view.IsCurrent(host) }
	switch {
	case a.Reports == nil:
		return Parameter
	case slices.ContainsFunc(hosts, isSilent), slices.ContainsFunc(a.usable, isSilent):
		return Monitor
	}
	return Nothing
}

// causesNaming reports whether a host that gives no answer keeps the scheduler from choosing for some shared storage.
func (a assessment) causesNaming(host string, facts rules.HostFacts) bool {
	declared := facts.Peers()
	isUndeclared := func(other string) bool { return !declared[other] }
	isAffected := func(g shareddisks.Group) bool {
		return len(g.Hosts) > 1 && slices.ContainsFunc(g.Hosts, isUndeclared)
	}
	return slices.Contains(a.usable, host) && slices.ContainsFunc(a.view.Groups, isAffected)
}

const (
	// settleTime lets each monitor look once more, with what NFS has cached.
	settleTime = instancemonitor.MarkInterval
	// restartTime outlasts the two looks that can fail before Nova shows a restarting nova-compute as down.
	restartTime = instancemonitor.MarkInterval * 5 / 2
)

// patienceFor returns how long a trouble of a host lasts before it is reported.
func (a assessment) patienceFor(host string, t Trouble) time.Duration {
	isDownPeer := func(s nova.Service) bool { return !s.Up && !a.Reports[host].Marks.Seen[s.Host].IsZero() }
	_, wasAsked := a.Reports[host]
	switch {
	case a.Reports == nil, wasAsked && !a.Reports.ShowMonitors():
		return 0
	case t.Kind == Departed, t.Kind == Contradicted, t.Kind == NotChosen && t.Lack == Nothing:
		return settleTime
	case t.Kind == Unreachable && slices.ContainsFunc(a.Services, isDownPeer):
		return timing.NormalBoot + restartTime
	}
	return restartTime
}
