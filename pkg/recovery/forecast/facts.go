// Package forecast predicts what Nova's scheduler would do with the instances of a failed host: on which hosts they fit,
// and which obstacles keep them from being evacuated at all. Drain predicts the same for live migrations.
// Forecaster.WhyNotMovable decides from that whether a running host may be fenced for its health.
//
// Cloud.QueryInventory and the Forecaster query the cloud. Everything that is derived from the Facts is pure.
package forecast

import (
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Facts are the input of a forecast.
type Facts struct {
	// Cloud is nil if it was not queried.
	Cloud      *Cloud
	Supervisor settings.Settings
	// Unhealthy are the hosts with a bad health attribute.
	Unhealthy []string
	// Disarmed are the operators' maintenance windows.
	Disarmed []record.Disarmed
	// IgnoresDisks is for an evacuation, which asks the destinations itself. No instance is then left out or kept off a
	// host because of its disk.
	IgnoresDisks bool
}

// Cloud holds the hosts, their instances, and all that restricts where those can go.
type Cloud struct {
	Services Result[[]nova.Service]
	// StopsEvacuated is true if Nova can leave an instance stopped after its evacuation.
	StopsEvacuated bool
	// NewerThanFlamingo is true if Nova's microversion shows a release after 2025.2.
	NewerThanFlamingo bool
	// Instances are keyed by the name of their host in Nova.
	Instances   map[string]Result[[]nova.Server]
	NoPlacement bool
	Placement   Result[Placement]
	// Images are the images of the instances, by ID.
	Images Result[map[string]nova.Image]
	// RootOnVolume is as in rules.HostFacts. An instance whose query failed counts as having a local disk.
	RootOnVolume Result[map[string]bool]
	// Volumes are keyed by their ID. VNICs holds the special vNIC types of each instance's ports, and Shares the
	// instances with a Manila share, both by instance ID.
	Volumes Result[map[string]nova.VolumeSummary]
	VNICs   Result[map[string][]string]
	Shares  Result[map[string]bool]
	// Backends are Cinder's services. They are queried only if a volume names its own.
	Backends Result[[]nova.VolumeBackend]
	// Attachments are those of all volumes, in any state. Only check queries them.
	Attachments Result[[]nova.Attachment]
	// Migrated holds the live migrations that may have left a guest on another host, by source and instance ID. Only
	// check queries them.
	Migrated Result[map[string]map[string]nova.Migration]
	// NetworkAgents show the hosts that have no network, and so no capacity.
	NetworkAgents Result[nova.NetworkAgents]
	// Aggregates and server Groups further restrict where instances fit.
	Aggregates Result[[]nova.Aggregate]
	Groups     Result[[]nova.Group]
	// Marks show which hosts share their storage, and Disks which of them have each disk. QueryDisks fills in both.
	Marks disks.View
	Disks disks.Answers
	// KnownSharing is what the marks have shown before. QueryDisks adds it to Disks.
	KnownSharing disks.Known
}

// DiscoverHosts is the remedy for a host whose hypervisor Nova does not list. Nova omits those that are mapped to no cell
// (nova/api/openstack/compute/hypervisors.py).
const DiscoverHosts = "if the host is new, map it to its cell: nova-manage cell_v2 discover_hosts"

// Result is the value or the error of a query.
type Result[T any] struct {
	Value T
	Err   error
}

// ResultOf returns the Result of a call.
func ResultOf[T any](value T, err error) Result[T] {
	return Result[T]{Value: value, Err: err}
}

// Gap is a failed query, without which some obstacles cannot be found.
type Gap struct {
	// Subject is stable. Missed names what was not checked, and can begin a sentence.
	Subject, Missed string
	Err             error
}

// Gaps returns the failed queries that may hide an obstacle.
func (c *Cloud) Gaps() []Gap {
	return slices.DeleteFunc([]Gap{
		{"images", "Deleted images and image properties", c.Images.Err},
		{"volumes", "Volumes and the image metadata of boot volumes", c.Volumes.Err},
		{"volume-services", "The states and clusters of Cinder's services", c.Backends.Err},
		{"attachments", "Incomplete attachments of volumes", c.Attachments.Err},
		{"ports", "SR-IOV and accelerator ports", c.VNICs.Err},
		{"migrations", "Live migrations", c.Migrated.Err},
		{"shares", "Manila shares", c.Shares.Err},
	}, func(g Gap) bool { return g.Err == nil })
}

// NetworkAgentsErr returns why it is unknown which hosts lack their network. It is nil if Neutron denies the list: the
// supervisors then do without it, too.
func (c *Cloud) NetworkAgentsErr() error {
	if nova.IsDenied(c.NetworkAgents.Err) {
		return nil
	}
	return c.NetworkAgents.Err
}

// ListedInstances returns the instances of all hosts, in the order of the hosts' names.
func (c *Cloud) ListedInstances() []nova.Server {
	var all []nova.Server
	for _, host := range slices.Sorted(maps.Keys(c.Instances)) {
		all = append(all, c.Instances[host].Value...)
	}
	return all
}

// HostFacts returns a lookup of the facts about a host that decide, with its instances, which of them are evacuated.
func (c *Cloud) HostFacts() func(host string) rules.HostFacts {
	services := map[string]nova.Service{}
	for _, s := range slices.Backward(c.Services.Value) { // the first service of a host wins
		services[s.Host] = s
	}
	cloud := rules.CloudFacts{Images: c.Images.Value, RootOnVolume: c.RootOnVolume.Value,
		CanEvacuateStopped: c.StopsEvacuated, Looks: c.Disks.Looks}
	if c.Aggregates.Err == nil {
		cloud = cloud.WithAggregates(c.Aggregates.Value)
	}
	return func(host string) rules.HostFacts {
		service := services[host]
		service.Host = host // even if Nova does not list its service
		return cloud.Of(service)
	}
}

// RunsWithoutNetwork reports whether a host that runs is in use without its network agent.
func (c *Cloud) RunsWithoutNetwork(s nova.Service) bool {
	return s.Up && s.InUse() && (s.MayEnable(nova.NetworkIsBack) || c.NetworkAgents.Value.LacksNetwork(s.Host))
}

// isInMaintenance reports whether a host, by its name in Nova, is in 'nova-evac maintenance'.
func (f Facts) isInMaintenance(host string) bool {
	return slices.ContainsFunc(f.Disarmed, func(d record.Disarmed) bool {
		return d.Parks && hostname.Matches(d.Host, host)
	})
}

// HasHealthyDestination reports whether a host other than failed is usable and healthy.
func (f Facts) HasHealthyDestination(failed string) bool {
	isHealthy := func(host string) bool { return !slices.Contains(f.Unhealthy, host) }
	return slices.ContainsFunc(history.Destinations(f.Cloud.Services.Value, failed), isHealthy)
}

// AvoidedHosts returns the hosts whose capacity does not count if a host fails, which may be "": the unhealthy ones,
// unless there is no other.
func (f Facts) AvoidedHosts(failed string) []string {
	if len(f.Unhealthy) == 0 || !f.HasHealthyDestination(failed) {
		return nil
	}
	return lists.Without(f.Unhealthy, func(host string) bool { return host == failed })
}
