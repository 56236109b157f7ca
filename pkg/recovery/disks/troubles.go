package disks

import (
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file has the facts of troubleRules: what the marks and the declarations show at one moment.

// TroubleKind is what is wrong with a host's disks. A host is reported for the lowest that it has.
type TroubleKind int

// The kinds.
const (
	// Departed: it writes its mark elsewhere than before, as after the loss of its mount.
	Departed TroubleKind = iota + 1
	// Blinded: its storage hangs or is too slow, or its monitor has written marks and can no longer look.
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

// NeedsInstance reports whether the trouble counts only if the host has a running instance that it concerns.
func (k TroubleKind) NeedsInstance() bool { return k == Unreachable || k == NotChosen }

// Trouble is a TroubleKind with the details of its message. Hosts with equal Troubles share a message.
type Trouble struct {
	Kind TroubleKind
	// Lack is what keeps the monitors from telling, for Unreachable and NotChosen.
	Lack Lack
	// Error is why the host's monitor cannot look, if it has said so. Otherwise OtherError is why that of a usable host
	// cannot, for Unreachable and NotChosen.
	Error, OtherError string
	// Storage, Peer and IsCeph are for Departed: the storage that has the host's old mark, and a host that uses it.
	Storage, Peer string
	IsCeph        bool
}

// Lack is why it is unknown who has a host's disks.
type Lack int

// The lacks.
const (
	// LacksNothing: the monitors of the host and of all usable hosts have looked.
	LacksNothing Lack = iota
	// LacksMonitor: one of them has not.
	LacksMonitor
	// LacksParameter: instance_monitor is off.
	LacksParameter
)

// Site is the input of a judgement.
type Site struct {
	// Services are all of Nova's compute services, also those outside the cluster.
	Services []nova.Service
	// Reports is nil if the monitors are not asked.
	Reports Reports
	// Known is what the marks have shown before.
	Known Known
}

// anyDisk stands for the ID of an instance with a disk in its host's storage.
const anyDisk = "any"

// Assessment is a site at one moment.
type Assessment struct {
	Site
	view     View
	departed map[string]Group
	// cloud lacks the aggregates while they are unknown.
	cloud  rules.CloudFacts
	policy settings.Policy
	usable []string
}

// Assess returns the Assessment of a site. aggregates are those in cloud.
func Assess(site Site, aggregates []nova.Aggregate, cloud rules.CloudFacts, policy settings.Policy) Assessment {
	a := Assessment{Site: site, view: NewView(site.Reports), cloud: cloud, policy: policy}
	a.departed = a.view.Departures()
	for _, s := range site.Services {
		if history.Usable(s) || s.Up && rules.InReserve(policy.Reserve, s, aggregates) {
			a.usable = append(a.usable, s.Host)
		}
	}
	return a
}

// Groups returns the hosts that use one storage now, for each storage.
func (a Assessment) Groups() []Group { return a.view.Groups }

// Faults returns, by host, the most important trouble of each host that is up, among those that need no instance.
func Faults(site Site, aggregates []nova.Aggregate, policy settings.Policy) map[string]Trouble {
	a, faults := Assess(site, aggregates, rules.CloudFacts{}.WithAggregates(aggregates), policy), map[string]Trouble{}
	for _, s := range site.Services {
		if !s.Up || !site.Reports[s.Host].Answers {
			continue
		}
		troubles := slices.DeleteFunc(a.TroublesOf(s), func(t Trouble) bool { return t.Kind.NeedsInstance() })
		if len(troubles) > 0 {
			faults[s.Host] = troubles[0]
		}
	}
	return faults
}

// TroubleOf returns the trouble of some hosts whose instances would wait. kind is Unreachable or NotChosen.
func (a Assessment) TroubleOf(kind TroubleKind, hosts ...string) Trouble {
	t := Trouble{Kind: kind, Lack: a.lackFor(hosts...), Error: a.Reports.LookError(hosts)}
	if t.Error == "" && t.Lack == LacksMonitor {
		t.OtherError = a.Reports.LookError(a.usable)
	}
	return t
}

// HasShared reports whether a host is known to share its storage, or its last marks show that.
func (a Assessment) HasShared(host string) bool {
	return a.Known.Of(host) != nil || a.view.HasShared(host, a.Services)
}

// TroublesOf returns the troubles of a host in the order of their kinds, as if it had instances with disks.
func (a Assessment) TroublesOf(s nova.Service) (troubles []Trouble) {
	h := assessedHost{Assessment: &a, service: s, facts: a.cloud.Of(s), report: a.Reports[s.Host]}
	for _, rule := range troubleRules {
		if !rule.holds(h) {
			continue
		}
		troubles = append(troubles, h.describe(rule.outcome))
		if rule.outcome == Departed { // it explains any other trouble
			break
		}
	}
	return troubles
}

// assessedHost is one host of an Assessment.
type assessedHost struct {
	*Assessment
	service nova.Service
	facts   rules.HostFacts
	report  Report
}

func (h assessedHost) hasDeparted() bool {
	_, hasLeft := h.departed[h.service.Host]
	return hasLeft
}

func (h assessedHost) cannotLook() bool { return h.report.Answers && h.report.Err != nil }
func (h assessedHost) canNoLongerLook() bool {
	return h.cannotLook() && h.view.HasMarked(h.service.Host)
}

func (h assessedHost) hasAlwaysBeenTooSlow() bool {
	return errors.Is(h.report.Err, instancemonitor.ErrStorageHangs) && !h.view.HasMarked(h.service.Host)
}

func (h assessedHost) isContradicted() bool {
	return h.facts.HasAggregates && h.view.Contradicts(h.service.Host, h.facts.Peers(), h.departed)
}

// isShared reports whether the host's disks are declared, known or seen to be shared.
func (h assessedHost) isShared() bool {
	return h.facts.SharesDisks() || h.HasShared(h.service.Host)
}

func (h assessedHost) isSharedWithoutDestination() bool {
	if !h.facts.HasAggregates || !h.isShared() {
		return false
	}
	h.facts.Looks = h.view.Expect(h.service, anyDisk)
	others := lists.Without(h.usable, func(host string) bool { return host == h.service.Host })
	// Without any usable host the disks are not the obstacle.
	return len(others) > 0 && len(ReachOf(h.facts, anyDisk, others).Destinations()) == 0
}

func (h assessedHost) isLocalWithoutChoice() bool {
	return h.facts.HasAggregates && h.policy.Rules.LocalDisks == "" && !h.isShared()
}

// causesNaming reports whether the host cannot look, and so keeps the scheduler from choosing for some shared storage.
func (h assessedHost) causesNaming() bool {
	if !h.facts.HasAggregates || !h.cannotLook() || !slices.Contains(h.usable, h.service.Host) {
		return false
	}
	declared := h.facts.Peers()
	isUndeclared := func(other string) bool { return !declared[other] }
	isAffected := func(g Group) bool { return len(g.Hosts) > 1 && slices.ContainsFunc(g.Hosts, isUndeclared) }
	return slices.ContainsFunc(h.view.Groups, isAffected)
}

// describe returns the host's trouble of a kind, with the details of its message.
func (h assessedHost) describe(kind TroubleKind) Trouble {
	t := Trouble{Kind: kind}
	if kind.NeedsInstance() {
		t = h.TroubleOf(kind, h.service.Host)
	}
	if h.cannotLook() {
		t.Error = h.report.Err.Error()
	}
	if kind == Departed {
		old := h.departed[h.service.Host]
		t.Storage, t.Peer, t.IsCeph = old.Name, old.Hosts[0], old.Kind == instancemonitor.Ceph
	}
	return t
}

func (a Assessment) lackFor(hosts ...string) Lack {
	isSilent := func(host string) bool { return !a.view.IsCurrent(host) }
	switch {
	case a.Reports == nil:
		return LacksParameter
	case slices.ContainsFunc(hosts, isSilent), slices.ContainsFunc(a.usable, isSilent):
		return LacksMonitor
	}
	return LacksNothing
}

const (
	// settleTime lets each monitor look once more, with what NFS has cached.
	settleTime = instancemonitor.MarkInterval
	// restartTime outlasts the two looks that can fail before Nova shows a restarting nova-compute as down.
	restartTime = instancemonitor.MarkInterval * 5 / 2
)

// PatienceFor returns how long a trouble of a host lasts before it is reported.
func (a Assessment) PatienceFor(host string, t Trouble) time.Duration {
	isDownPeer := func(s nova.Service) bool { return !s.Up && !a.Reports[host].Marks.Seen[s.Host].IsZero() }
	_, wasAsked := a.Reports[host]
	switch {
	case a.Reports == nil, wasAsked && !a.Reports.ShowMonitors():
		return 0
	case t.Kind == Departed, t.Kind == Contradicted, t.Kind == NotChosen && t.Lack == LacksNothing:
		return settleTime
	case t.Kind == Unreachable && slices.ContainsFunc(a.Services, isDownPeer):
		return timing.NormalBoot + restartTime
	}
	return restartTime
}
