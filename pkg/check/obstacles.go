package check

import "slices"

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
	// Unknown: the result depends on something that no API shows.
	Unknown Outcome = "unknown"
)

// Obstacle is a property of an instance that prevents its evacuation, or that makes the result unknown.
type Obstacle struct {
	// ID is stable. It is the subject of the finding.
	ID string `json:"id"`
	// Outcome is Refused, Fails or Unknown.
	Outcome Outcome `json:"outcome"`
	// Cause is a clause without a full stop, and Remedy says what an operator can do.
	Cause  string `json:"cause"`
	Remedy string `json:"remedy"`

	applies func(demand) bool
}

// testByMigrating is the only way to learn what the NUMA and PCI filters decide, short of a failure.
const testByMigrating = "keep spare capacity on a host with the same hardware; to verify it, cold-migrate a test instance of the same flavor"

// obstacles are in the order in which an evacuation meets them. The refusals are the decorators of evacuate in
// nova/compute/api.py, from Nova 26.2 to its master of August 2026. Instances with SEV, vGPUs, vDPA ports or a Cyborg
// device profile are evacuated.
var obstacles = []Obstacle{
	{"share", Refused, "Nova does not evacuate instances with an attached Manila share",
		"mount the share from inside the guest instead",
		func(d demand) bool { return d.hasShares }},
	{"accelerator-port", Refused, "Nova does not evacuate instances with an accelerator port",
		"make the service redundant across hosts, or use an SR-IOV port instead",
		func(d demand) bool { return d.hasVNIC("accelerator-direct", "accelerator-direct-physical") }},
	{"vtpm", Refused, "Nova does not evacuate instances with a vTPM (hw:tpm_version of the flavor, or hw_tpm_version of the image)",
		"make the service redundant across hosts, or recreate the instance without a vTPM",
		func(d demand) bool { return d.hardware("tpm_version") != "" }},
	{"hypervisor", Fails, "the hypervisor's driver does not support evacuation",
		"use the hypervisor's own high availability",
		func(d demand) bool { return !d.hypervisor.SupportsEvacuation() }},
	{"volume-error", Fails, "a volume is in an error state, so Cinder refuses to attach it on another host",
		"repair the volume, then: openstack volume set --state in-use VOLUME",
		func(d demand) bool { return d.volumeFailed }},
	// A destination needs the image to create a disk that it does not find (nova/virt/libvirt/imagebackend.py, cache).
	{"image-deleted", Fails, "the image was deleted from Glance. The rebuild fails unless the disk is on shared storage (Ceph, " +
		"NFS) or the destination has cached the image",
		"if the hosts share their disks: " + declareShared + ". Otherwise stop the instance, snapshot it, and rebuild it " +
			"from the snapshot, which erases its ephemeral disks",
		func(d demand) bool { return d.imageMissing }},
	// Placement does not track NUMA cells, huge pages or, by default, PCI devices. The scheduler's filters read them
	// from Nova's database (nova/scheduler/filters/numa_topology_filter.py, pci_passthrough_filter.py).
	{"huge-pages", Unknown, "no API shows the free huge pages of a host (hw:mem_page_size)", testByMigrating,
		func(d demand) bool {
			return !slices.Contains([]string{"", "small", "any"}, d.hardware("mem_page_size"))
		}},
	{"numa", Unknown, "no API shows the free CPUs and memory of each NUMA cell (CPU pinning, or a NUMA topology)",
		testByMigrating, demand.hasNUMATopology},
	{"pci", Unknown, "Nova's API does not show the free PCI devices of a host (PCI passthrough, or an SR-IOV or vDPA port)",
		testByMigrating, demand.needsPCI},
	{"capabilities", Unknown, "the flavor has capabilities: extra specs, which only the scheduler can match against a host",
		testByMigrating, func(d demand) bool { return hasKeyWithPrefix(d.ExtraSpecs, "capabilities:") }},
	{"image-unknown", Unknown, "the properties of the image or boot volume are unavailable, and may ask for a vTPM or special hosts",
		"", func(d demand) bool { return d.imageUnknown }},
}

// hasNUMATopology reports whether Nova fits the instance into NUMA cells (nova/virt/hardware.py, numa_get_constraints).
func (d demand) hasNUMATopology() bool {
	policy := d.hardware("cpu_policy")
	return policy == "dedicated" || policy == "mixed" || d.ExtraSpecs["resources:PCPU"] != "" ||
		d.hardware("numa_nodes") != "" || d.hardware("mem_page_size") != "" || d.ExtraSpecs["hw:pmem"] != ""
}

// needsPCI reports whether the instance needs a PCI device (nova/network/model.py, VNIC_TYPES_SRIOV).
func (d demand) needsPCI() bool {
	return d.ExtraSpecs["pci_passthrough:alias"] != "" ||
		d.hasVNIC("direct", "direct-physical", "macvtap", "virtio-forwarder", "vdpa", "remote-managed")
}

// obstacle returns the first obstacle that applies to the instance, or nil.
func (d demand) obstacle() *Obstacle {
	for n := range obstacles {
		if obstacles[n].applies(d) {
			return &obstacles[n]
		}
	}
	return nil
}

// prevents reports whether the instance cannot be evacuated, however much capacity there is. o may be nil.
func (o *Obstacle) prevents() bool { return o != nil && o.Outcome != Unknown }

// Obstacles returns the obstacle of each instance on the hosts that has one, by the instance's ID.
func Obstacles(c *Cloud, hosts ...string) map[string]*Obstacle {
	found, demandOf := map[string]*Obstacle{}, c.demands()
	for _, host := range hosts {
		for _, i := range c.Instances[host].Answer {
			if o := demandOf(host, i).obstacle(); o != nil {
				found[i.ID] = o
			}
		}
	}
	return found
}

// byObstacle collects the names of instances for each obstacle.
type byObstacle map[*Obstacle][]string

// each calls report for each obstacle that has instances, in the order of obstacles, with a sentence about them.
func (b byObstacle) each(report func(o *Obstacle, sentence string)) {
	for n := range obstacles {
		o := &obstacles[n]
		if names := b[o]; len(names) > 0 {
			verdict := "would not be recovered"
			if !o.prevents() {
				verdict = "may not be recovered"
			}
			report(o, instancesNamed(names)+" "+verdict+": "+o.Cause)
		}
	}
}
