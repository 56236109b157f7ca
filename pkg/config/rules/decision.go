// Package rules decides which instances of a failed host are evacuated and in which order, from the operator's
// parameters and from metadata in Nova. It also selects reserved hosts. It does no I/O. What Nova itself refuses,
// and the outcome of an evacuation, are handled by package evacuate.
package rules

import (
	"cmp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Metadata keys that operators set in Nova.
const (
	// LocalDisks is the flavor extra spec that overrides the parameter local_disks for the flavor's instances. Its
	// value is Evacuate or Leave. The prefix stops Nova's ComputeCapabilitiesFilter from treating it as a required
	// host capability.
	LocalDisks = "nova-evac:local_disks"
	// SharedDisks is the aggregate metadata key that, set to "true", declares that the aggregate's hosts share
	// instance storage, as with Ceph or NFS. Nova itself does not know whether they do.
	SharedDisks = "nova-evac:shared_disks"
	// DeclareShared is the command that sets SharedDisks.
	DeclareShared = "openstack aggregate set --property " + SharedDisks + "=true AGGREGATE"
)

// Actions for an instance: the values of local_disks, and the first word of a rule.
const (
	// Evacuate rebuilds the instance on another host. Nova recreates a local disk from its image, so the data on the
	// old disk is lost.
	Evacuate = "evacuate"
	// Leave skips the instance. It restarts with its disk when its host returns.
	Leave = "leave"
	// Stopped evacuates the instance, which remains stopped on its new host until someone starts it. It is valid
	// only in rules, not for local_disks.
	Stopped = "stopped"
)

// Set is the operator's configuration of which instances are recovered, and in which order.
type Set struct {
	// Instances selects the instances to evacuate. LocalDisks applies only to the selected ones.
	Instances List
	// LocalDisks is the action for instances with a local disk. Any value but Evacuate means Leave. It is empty if the
	// operator has not chosen, which changes no action: see Decision.NotChosen.
	LocalDisks string
	// GivesUpDisks is true if an operator has given up the disks on one failed host. No instance then waits for its disk.
	GivesUpDisks bool
	// Tiers define the evacuation order.
	Tiers Tiers
	// Restarts selects the instances that are started again if their guests crash.
	Restarts Restarts
	// Hangs selects the instances that are reported if their guests hang.
	Hangs Hangs
}

// HostFacts is what is known about a host and its instances' images and disks, as input to the rules.
type HostFacts struct {
	// HasAggregates is true once the aggregates have been fetched. Aggregates are those that contain the host.
	HasAggregates bool
	Aggregates    []nova.Aggregate
	// Zone is the host's availability zone.
	Zone string
	// ForcedDown is as in nova.Service.
	ForcedDown bool
	// Images are the images fetched so far, by ID.
	Images map[string]nova.Image
	// RootOnVolume records, by instance ID, whether the root disk is a volume. It has no entry for an instance that
	// has not been queried.
	RootOnVolume map[string]bool
	// CanEvacuateStopped is true if Nova can evacuate an instance without starting it; see
	// nova.Client.CanEvacuateStopped.
	CanEvacuateStopped bool
	// Looks is what the other hosts' monitors have said about the host's disks.
	Looks Looks
}

// CloudFacts holds what Nova and Glance have answered so far. It is the only source of HostFacts, so that a fact that
// is unknown to its holder is unknown to the rules, too. In the zero value nothing is known.
type CloudFacts struct {
	// Images, RootOnVolume and CanEvacuateStopped are as in HostFacts.
	Images             map[string]nova.Image
	RootOnVolume       map[string]bool
	CanEvacuateStopped bool
	// Looks has HostFacts.Looks by host.
	Looks map[string]Looks

	aggregates map[string][]nova.Aggregate // by host; nil if unknown
}

// WithAggregates returns c with all aggregates of the cloud.
func (c CloudFacts) WithAggregates(all []nova.Aggregate) CloudFacts {
	c.aggregates = map[string][]nova.Aggregate{}
	for _, a := range all {
		for _, host := range a.Hosts {
			c.aggregates[host] = append(c.aggregates[host], a)
		}
	}
	return c
}

// WithoutAggregates returns c with the aggregates unknown.
func (c CloudFacts) WithoutAggregates() CloudFacts {
	c.aggregates = nil
	return c
}

// Of returns the facts of one host. They share their maps with c.
func (c CloudFacts) Of(host nova.Service) HostFacts {
	return HostFacts{
		HasAggregates: c.aggregates != nil, Aggregates: c.aggregates[host.Host], Zone: host.Zone, ForcedDown: host.ForcedDown,
		Images: c.Images, RootOnVolume: c.RootOnVolume, CanEvacuateStopped: c.CanEvacuateStopped,
		Looks: c.Looks[host.Host],
	}
}

// SkipReason is why an instance is not evacuated.
type SkipReason int

const (
	// NoSkip: the instance is not skipped.
	NoSkip SkipReason = iota
	// ByRule: a "leave" rule matches the instance.
	ByRule
	// LocalDisk: evacuation would lose a disk that no other host finds.
	LocalDisk
	// CannotStop: a "stopped" rule matches the instance, but this version of Nova would start it.
	CannotStop
	// Amphora: the instance is Octavia's, and no rule matches it.
	Amphora
)

// Decision is the result of applying the rules to one instance.
type Decision struct {
	// Skip is why the instance is not evacuated, or NoSkip.
	Skip SkipReason
	// Missing is a fact that must be fetched before a decision is possible. Unless it is Nothing, the other fields
	// are zero.
	Missing Fact
	// Rule is the first matching rule, or zero if none matches.
	Rule Rule
	// Stopped is true if a rule requires the instance to be stopped after evacuation, and it is not already stopped.
	Stopped bool
	// NotChosen is true if the instance is skipped for its disk although nobody has chosen that, by the parameter or by
	// its flavor. The operator may not know that it is unprotected.
	NotChosen bool
}

// Of decides whether to evacuate an instance of the given host.
func (r Set) Of(server nova.Server, hostFacts HostFacts) Decision {
	known := facts{host: hostFacts}
	d := Decision{Rule: r.Instances.first(server, &known)}
	if known.missing != Nothing {
		return Decision{Missing: known.missing}
	}
	d.Stopped = d.Rule.Action == Stopped && server.VMState != "stopped" // Nova does not start a stopped instance
	switch {
	case d.Rule.Action == Leave:
		d.Skip = ByRule
	case d.Rule == Rule{} && IsAmphora(server):
		d.Skip = Amphora
	case d.Stopped && !hostFacts.CanEvacuateStopped:
		d.Skip = CannotStop
	case r.MayReplaceDiskOf(server, hostFacts), !mayUseHostDisk(server):
	case !hostFacts.HasAggregates:
		return Decision{Missing: Aggregates}
	case !hostFacts.mayShare(server.ID):
		local, missing := hostFacts.HasDiskOf(server)
		if missing != Nothing {
			return Decision{Missing: missing}
		}
		if local {
			d.Skip, d.NotChosen = LocalDisk, !r.leavesDiskOf(server)
		}
	}
	return d
}

// Missing returns the next fact that Of or HostFacts.SharesDiskOf needs for an instance, or Nothing.
func (r Set) Missing(server nova.Server, hostFacts HostFacts) Fact {
	_, missing := hostFacts.SharesDiskOf(server)
	return cmp.Or(r.Of(server, hostFacts).Missing, missing)
}
