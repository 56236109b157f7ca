// Package rules says which instances of a dead host are evacuated, as an operator has chosen by
// parameters and by marks in Nova. It is pure. Package evacuate knows what Nova itself refuses,
// and what has become of an evacuation. Package rules also says which hosts stand by in reserve.
package rules

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Marks in Nova.
const (
	// LocalDisks is the extra spec of a flavor that overrules the parameter local_disks for its instances: Evacuate
	// or Leave. The prefix keeps Nova's ComputeCapabilitiesFilter from looking for a host with this capability.
	LocalDisks = "nova-evac:local_disks"
	// SharedDisks is the metadata of an aggregate whose hosts share their disks,
	// as with Ceph or NFS: true. Nova itself does not know whether they do.
	SharedDisks = "nova-evac:shared_disks"
)

// What becomes of an instance: the values of local_disks, and the first words of rules.
const (
	// Evacuate: Nova makes a disk that was on the dead host anew,
	// from its image. What was written to the old disk is lost.
	Evacuate = "evacuate"
	// Leave: the instance waits for its host, and runs there again with its disk.
	Leave = "leave"
	// Stopped: the instance is evacuated, and stays off on its new
	// host until somebody starts it. Only rules have this word.
	Stopped = "stopped"
)

// Set are what an operator has chosen.
type Set struct {
	// Instances says which instances are evacuated. LocalDisks counts only for those.
	Instances List
	// LocalDisks is Leave, or anything else for Evacuate.
	LocalDisks string
	// Tiers say in which order they are evacuated.
	Tiers Tiers
}

// Selective reports whether the parameters leave instances on their host, or stop them.
func (r Set) Selective() bool {
	return r.LocalDisks == Leave || slices.ContainsFunc(r.Instances, func(r Rule) bool { return r.Action != Evacuate })
}

// HostFacts has the facts about a host by which instances are chosen.
type HostFacts struct {
	// HasAggregates is true if Nova has told the aggregates. Aggregates are those with the host.
	HasAggregates bool
	Aggregates    []nova.Aggregate
	// Zone is the host's availability zone.
	Zone string
	// Images are the images that were asked for, by id.
	Images map[string]nova.Image
	// RootOnVolume says for the instances that were asked about whether their root disk is a volume, by id.
	RootOnVolume map[string]bool
	// CanEvacuateStopped is true if Nova can stop what it evacuates (nova.Client.StopsEvacuated).
	CanEvacuateStopped bool
}

// FactsOf returns a host with its aggregates, out of all aggregates of the cloud.
func FactsOf(host nova.Service, aggregates []nova.Aggregate) HostFacts {
	h := HostFacts{HasAggregates: true, Zone: host.Zone}
	for _, a := range aggregates {
		if slices.Contains(a.Hosts, host.Host) {
			h.Aggregates = append(h.Aggregates, a)
		}
	}
	return h
}

// SkipReason is why an instance stays on its host.
type SkipReason int

const (
	// NoSkip: it does not stay.
	NoSkip SkipReason = iota
	// ByRule: a rule says that it stays.
	ByRule
	// LocalDisk: its disk is on its host.
	LocalDisk
	// CannotStop: a rule wants it evacuated and stopped, and this version of Nova would start it.
	CannotStop
)

// Decision is what was chosen for one instance.
type Decision struct {
	// Skip is why the instance stays on its host.
	Skip SkipReason
	// Missing is the fact that decides and is not known yet: nothing is chosen before.
	Missing Fact
	// Rule is the rule that counts, if any does.
	Rule Rule
	// Stopped is true if a rule wants the instance stopped after its evacuation, and it is not stopped now.
	Stopped bool
}

// Of returns the choice for an instance of a host.
func (r Set) Of(server nova.Server, on HostFacts) Decision {
	known := facts{host: on}
	c := Decision{Rule: r.Instances.first(server, &known)}
	if known.missing != Nothing {
		return Decision{Missing: known.missing}
	}
	c.Stopped = c.Rule.Action == Stopped && server.VMState != "stopped" // Nova does not start a stopped instance
	keepsDisk := r.LocalDisks == Leave
	if own, marked := server.ExtraSpecs[LocalDisks]; marked {
		keepsDisk = !strings.EqualFold(own, Evacuate) // an unknown word must not destroy a disk
	}
	switch {
	case c.Rule.Action == Leave:
		c.Skip = ByRule
	case c.Stopped && !on.CanEvacuateStopped:
		c.Skip = CannotStop
	case !keepsDisk || !mayUseHostDisk(server):
	case !on.HasAggregates:
		return Decision{Missing: Aggregates}
	case !on.SharesDisks():
		local, missing := on.HasDiskOf(server)
		if missing != Nothing {
			return Decision{Missing: missing}
		}
		if local {
			c.Skip = LocalDisk
		}
	}
	return c
}

// Missing returns the next fact that has to be asked for an instance, for Of or for Host.SharesDiskOf.
func (r Set) Missing(server nova.Server, on HostFacts) Fact {
	_, missing := on.SharesDiskOf(server)
	return cmp.Or(r.Of(server, on).Missing, missing)
}
