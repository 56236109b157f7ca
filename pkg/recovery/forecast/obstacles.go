package forecast

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Outcome is the expected result of an evacuation for one instance.
type Outcome string

// The outcomes.
const (
	// Recovered: the instance is rebuilt on another host.
	Recovered Outcome = "recovered"
	// Skipped: nova-evac does not request its evacuation.
	Skipped Outcome = "skipped"
	// Refused: Nova rejects the request, and the instance keeps its state.
	Refused Outcome = "refused"
	// Fails: Nova accepts the request, but the rebuild fails on every host.
	Fails Outcome = "fails"
	// NoHost: the scheduler finds no host.
	NoHost Outcome = "no_host"
	// Delayed: the instance is rebuilt only after a condition of one of its volumes has ended.
	Delayed Outcome = "delayed"
	// Unknown: the result depends on something that no API shows.
	Unknown Outcome = "unknown"
)

// Obstacle is a property of an instance that prevents or delays its evacuation, or makes the result unknown.
type Obstacle struct {
	// ID is stable. It is the subject of the finding.
	ID string `json:"id"`
	// Outcome is neither Recovered nor Skipped.
	Outcome Outcome `json:"outcome"`
	// Cause is a clause without a full stop, and Remedy is what an operator can do.
	Cause  string `json:"cause"`
	Remedy string `json:"remedy"`
	// Evidence names the volumes, services or resource providers concerned.
	Evidence []string `json:"evidence,omitempty"`
}

// obstacleKind is a row of the table of obstacles. If applies is nil, the obstacle applies to the instances that have
// evidence for its ID.
type obstacleKind struct {
	id            string
	outcome       Outcome
	cause, remedy string
	applies       func(Demand) bool
}

// The IDs of the obstacles that rest on evidence.
const (
	overCapacity        = "over-capacity"
	allocationSize      = "allocation-size"
	volumeError         = "volume-error"
	volumeHalfAttached  = "volume-half-attached"
	volumeAttachedTwice = "volume-attached-twice"
	volumeOnHost        = "volume-on-host"
	volumeBusy          = "volume-busy"
	volumeServiceDown   = "volume-service-down"
	volumeMigrating     = "volume-migrating"
	volumeMissing       = "volume-missing"
	volumeEncrypted     = "volume-encrypted"
)

// evidence holds the facts that show an instance's obstacles, by the obstacle's ID.
type evidence map[string][]string

func (e evidence) add(obstacle, fact string) { e[obstacle] = append(e[obstacle], fact) }

// testByMigrating is the only way to learn what the NUMA and PCI filters decide, short of a failure.
const testByMigrating = "keep spare capacity on a host with the same hardware; to verify it, " +
	"cold-migrate a test instance of the same flavor"

// obstacles begin with those that prevent an evacuation, in the order in which it meets them. The delays and the
// unknowns follow. The refusals are the decorators of evacuate in nova/compute/api.py, from Nova 26.2 to its master of
// August 2026. Instances with SEV, vGPUs, vDPA ports or a Cyborg device profile are evacuated.
var obstacles = []obstacleKind{
	{"share", Refused, "Nova does not evacuate instances with an attached Manila share",
		"mount the share from inside the guest instead",
		func(d Demand) bool { return d.hasShares }},
	{"accelerator-port", Refused, "Nova does not evacuate instances with an accelerator port",
		"make the service redundant across hosts, or use an SR-IOV port instead",
		Demand.hasAcceleratorPort},
	{"vtpm", Refused, "Nova does not evacuate instances with a vTPM (hw:tpm_version of the flavor, " +
		"or hw_tpm_version of the image)",
		"make the service redundant across hosts, or recreate the instance without a vTPM",
		Demand.hasVTPM},
	{"hypervisor", Fails, "the hypervisor's driver does not support evacuation",
		"use the hypervisor's own high availability",
		func(d Demand) bool { return !d.hypervisor.SupportsEvacuation() }},
	{overCapacity, NoHost, "the source is over its capacity. Before 2025.2, placement then rejects every claim of an " +
		"evacuation, however much capacity other hosts have",
		"move instances away, or raise the provider's allocation ratio: in nova.conf while the host runs, else with " +
			"openstack resource provider inventory set PROVIDER --amend --resource CLASS:allocation_ratio=RATIO", nil},
	{allocationSize, NoHost, "the source's inventory no longer allows an allocation of this size. " +
		"Placement then rejects every claim of an evacuation",
		"migrate the instance, or correct max_unit, min_unit or step_size: " +
			"openstack resource provider inventory list PROVIDER", nil},
	{volumeError, Fails, "a volume is in an error state, so Cinder refuses to attach it on another host",
		"repair the volume, then: " + nova.ResetVolumeCommand("VOLUME"), nil},
	{volumeHalfAttached, Fails, "the attachment of a volume was begun and never completed, as by a failed rebuild. " +
		"Cinder refuses any other until the volume is reset",
		nova.ResetVolumeCommand("VOLUME"), nil},
	{volumeOnHost, Fails, "the only cinder-volume that can attach a volume runs on the instance's own host, " +
		"and fails with it",
		"migrate the volume to a backend on other machines; if the storage is shared, run cinder-volume in a cluster",
		nil},
	{volumeAttachedTwice, Fails,
		"a volume without multiattach has a second attachment, so Cinder refuses to attach it on another host",
		"find the attachment that Nova uses: openstack --os-compute-api-version 2.89 server volume list ID. " +
			"Make sure that no guest uses the other one, and delete it: " +
			nova.DeleteAttachmentCommand("ATTACHMENT"), nil},
	// A destination needs the image to create a disk that it does not find (nova/virt/libvirt/imagebackend.py, cache).
	{"image-deleted", Fails, "the image was deleted from Glance. " +
		"The rebuild fails unless the disk is on shared storage (Ceph, NFS) or the destination has cached the image",
		"if the hosts share their disks, " + disks.InstallMonitors +
			". Otherwise stop the instance, snapshot it, and rebuild it from the snapshot, " +
			"which erases its ephemeral disks",
		func(d Demand) bool { return d.imageMissing }},
	{volumeBusy, Delayed, "Cinder does not attach a volume on another host until it is in-use again",
		"wait for the operation to end; a backup of a snapshot avoids this state. If no operation is in progress: " +
			nova.ResetVolumeCommand("VOLUME"), nil},
	{volumeServiceDown, Delayed, "the cinder-volume service of a volume is down, and no other one can attach it",
		"start the service; 'openstack volume service list' shows its state", nil},
	{"no-hypervisor", Unknown, "Nova lists no hypervisor of its host, so the capacity check ignores the instance",
		DiscoverHosts, func(d Demand) bool { return d.unmapped }},
	{"no-allocation", Unknown, "placement has no allocation for the instance, so the capacity check ignores its size",
		"nova-manage placement heal_allocations --instance ID", func(d Demand) bool { return d.unallocated }},
	{volumeMigrating, Unknown, "a volume has two attachments during a migration. If the host fails now, " +
		"the surplus one must be deleted first", "", nil},
	{volumeMissing, Unknown, "Cinder does not list a volume that Nova has attached. If it is deleted, " +
		"the rebuild fails",
		"check it: openstack volume show VOLUME. If it is deleted: openstack server remove volume ID VOLUME", nil},
	// The destination uses the token of the evacuation's request (nova/virt/libvirt/driver.py, _attach_encryptor).
	{volumeEncrypted, Unknown, "a volume is encrypted. " +
		"The rebuild fails unless nova-evac's user may read its key, which Barbican's default policy forbids",
		"grant that access as the manual describes under 'Encrypted volumes', and verify it with a test instance", nil},
	// Placement does not track NUMA cells, huge pages or, by default, PCI devices. The scheduler's filters read them
	// from Nova's database (nova/scheduler/filters/numa_topology_filter.py, pci_passthrough_filter.py).
	{"huge-pages", Unknown, "no API shows the free huge pages of a host (hw:mem_page_size)", testByMigrating,
		func(d Demand) bool {
			return !slices.Contains([]string{"", "small", "any"}, d.hardware("mem_page_size"))
		}},
	{"numa", Unknown, "no API shows the free CPUs and memory of each NUMA cell (CPU pinning, or a NUMA topology)",
		testByMigrating, Demand.hasNUMATopology},
	{"pci", Unknown, "Nova's API does not show the free PCI devices of a host (PCI passthrough, " +
		"or an SR-IOV or vDPA port)",
		testByMigrating, Demand.needsPCI},
	{"capabilities", Unknown, "the flavor has capabilities: extra specs, " +
		"which only the scheduler can match against a host",
		testByMigrating, func(d Demand) bool { return hasKeyWithPrefix(d.ExtraSpecs, "capabilities:") }},
	{"image-unknown", Unknown, "the properties of the image or boot volume are unavailable, " +
		"and may ask for a vTPM or special hosts",
		"", func(d Demand) bool { return d.imageUnknown }},
}

// hasNUMATopology reports whether Nova fits the instance into NUMA cells (nova/virt/hardware.py, numa_get_constraints).
func (d Demand) hasNUMATopology() bool {
	policy := d.hardware("cpu_policy")
	return policy == "dedicated" || policy == "mixed" || d.ExtraSpecs["resources:PCPU"] != "" ||
		d.hardware("numa_nodes") != "" || d.hardware("mem_page_size") != "" || d.ExtraSpecs["hw:pmem"] != ""
}

func (d Demand) hasAcceleratorPort() bool {
	return d.hasVNIC("accelerator-direct", "accelerator-direct-physical")
}

func (d Demand) hasVTPM() bool { return d.hardware("tpm_version") != "" }

// needsPCI reports whether the instance needs a PCI device.
func (d Demand) needsPCI() bool {
	return d.ExtraSpecs["pci_passthrough:alias"] != "" || slices.ContainsFunc(d.vnics, nova.IsSRIOV)
}

func (k obstacleKind) appliesTo(d Demand) bool {
	if k.applies == nil {
		return len(d.evidence[k.id]) > 0
	}
	return k.applies(d)
}

// Obstacle returns the first obstacle that applies to the instance, or nil.
func (d Demand) Obstacle() *Obstacle { return d.firstOf(obstacles) }

func (d Demand) firstOf(kinds []obstacleKind) *Obstacle {
	for _, k := range kinds {
		if k.appliesTo(d) {
			return &Obstacle{k.id, k.outcome, k.cause, k.remedy, d.evidence[k.id]}
		}
	}
	return nil
}

// isUncertain reports whether any obstacle makes the instance's result unknown, even if a delay comes first.
func (d Demand) isUncertain() bool {
	return slices.ContainsFunc(obstacles, func(k obstacleKind) bool { return k.outcome == Unknown && k.appliesTo(d) })
}

// Prevents reports whether the instance cannot be evacuated, however much capacity there is. o may be nil.
func (o *Obstacle) Prevents() bool { return o != nil && o.Outcome != Unknown && o.Outcome != Delayed }

// Explanation returns the cause, followed by some of the evidence.
func (o *Obstacle) Explanation() string {
	if len(o.Evidence) == 0 {
		return o.Cause
	}
	return o.Cause + ". Found: " + hostname.Abridged(o.Evidence, hostname.MaxNamed)
}

// Obstacles returns the obstacle of each instance on the hosts that has one, by the instance's ID.
func Obstacles(c *Cloud, hosts ...string) map[string]*Obstacle {
	found, demandOf := map[string]*Obstacle{}, c.Demands()
	for _, host := range hosts {
		for _, i := range c.Instances[host].Value {
			if o := demandOf(host, i).Obstacle(); o != nil {
				found[i.ID] = o
			}
		}
	}
	return found
}

// ObstacleIDs returns the IDs of all obstacles, beginning with those that prevent an evacuation.
func ObstacleIDs() (ids []string) {
	for _, k := range obstacles {
		ids = append(ids, k.id)
	}
	return ids
}

// FailedToEvacuate reports whether an instance is in error, with a fault, on a host that is being evacuated.
func FailedToEvacuate(i nova.Server, host nova.Service) bool {
	return host.ForcedDown && i.VMState == "error" && i.Fault != "" && !i.NeverRan
}

// FoundNoHost reports whether the instance's last fault is the scheduler's NoValidHost.
func FoundNoHost(i nova.Server) bool { return i.Exception.Kind == nova.NoValidHost }
