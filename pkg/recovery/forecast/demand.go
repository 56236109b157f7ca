package forecast

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Demand is an instance with all that Nova considers when it evacuates it: flavor, image, ports, volumes and shares.
type Demand struct {
	nova.Server
	// image has the properties of its image, or the image metadata of its boot volume. Nova uses the copy that it made
	// when it created the instance (nova/compute/manager.py, rebuild_instance), so a later change misleads us.
	image map[string]string
	// imageUnknown is true if these properties are not available.
	imageUnknown bool
	// imageMissing is true if its root disk was created from an image that is now deleted, and is not known to be on
	// shared storage.
	imageMissing bool
	vnics        []string // the vNIC types of its ports, except "normal"
	hasShares    bool
	hypervisor   nova.Hypervisor
	unallocated  bool     // placement has answered, and has no allocation for it on any hypervisor
	unmapped     bool     // it is unallocated, and Nova lists no hypervisor of its host
	evidence     evidence // from Cinder and placement
}

// Demands returns a lookup of the Demand of an instance on a host.
func (c *Cloud) Demands() func(host string, i nova.Server) Demand {
	factsOf, pooled := c.HostFacts(), c.Placement.Value.pooledDisks()
	unclaimable, allocations := c.unclaimable(), c.Placement.Value.allocations()
	hasPlacement := !c.NoPlacement && c.Placement.Err == nil
	hypervisors := map[string]nova.Hypervisor{}
	for _, h := range c.Placement.Value.Hypervisors {
		hypervisors[h.Host] = h
	}
	return func(host string, i nova.Server) Demand {
		d := Demand{Server: i, vnics: c.VNICs.Value[i.ID], hasShares: c.Shares.Value[i.ID],
			hypervisor: hypervisors[host]}
		d.unallocated = hasPlacement && allocations[i.ID] == nil
		d.unmapped = d.unallocated && d.hypervisor.Host == ""
		d.evidence = evidence{}
		maps.Copy(d.evidence, unclaimable[i.ID])
		c.examineVolumes(d.evidence, host, i)
		d.imageUnknown = len(i.Volumes) > 0 // until its boot volume is found
		for _, id := range i.Volumes {
			if v := c.Volumes.Value[id]; v.IsRootOf(i) {
				d.image, d.imageUnknown = v.ImageProperties, false
			}
		}
		// If an instance has both, the image counts, not the boot volume (nova/compute/api.py, _create_instance).
		if i.Image != "" {
			image, fetched := c.Images.Value[i.Image]
			d.image, d.imageUnknown = image.Properties, image.Deleted || !fetched && c.Images.Err != nil
			if image.Deleted {
				isShared, _ := factsOf(host).SharesDiskOf(i)
				d.imageMissing = !isShared && !c.RootOnVolume.Value[i.ID] && !pooled[i.ID]
			}
		}
		return d
	}
}

// name is the instance's name, or its ID if it has none.
func (d Demand) name() string { return cmp.Or(d.Name, d.ID) }

// hardware returns a setting that the flavor can make as hw:KEY, or the image as hw_KEY (nova/virt/hardware.py).
func (d Demand) hardware(key string) string {
	return cmp.Or(d.ExtraSpecs["hw:"+key], d.image["hw_"+key])
}

func (d Demand) hasVNIC(types ...string) bool {
	return slices.ContainsFunc(d.vnics, func(t string) bool { return slices.Contains(types, t) })
}

// traits returns the sorted traits that the instance's host must have, and those that it must not have. The flavor
// names them as trait:NAME=required or forbidden; a suffix of "trait" means a child provider. An image can only require
// traits (nova/objects/image_meta.py). Some settings imply a trait (nova/scheduler/utils.py, ResourceRequest, and
// nova/scheduler/request_filter.py).
func (d Demand) traits() (required, forbidden []string) {
	requirements := map[string]string{}
	for spec, value := range d.ExtraSpecs {
		if group, trait, _ := strings.Cut(spec, ":"); strings.HasPrefix(group, "trait") {
			requirements[trait] = value
		}
	}
	for property, value := range d.image {
		if trait, ok := strings.CutPrefix(property, "trait:"); ok && value == "required" {
			requirements[trait] = value
		}
	}
	imply := func(applies bool, trait, value string) {
		if applies {
			requirements[trait] = value
		}
	}
	secureBoot := cmp.Or(d.ExtraSpecs["os:secure_boot"], d.image["os_secure_boot"])
	imply(secureBoot == "required", "COMPUTE_SECURITY_UEFI_SECURE_BOOT", "required")
	imply(d.ExtraSpecs["accel:device_profile"] != "", "COMPUTE_ACCELERATORS", "required")
	imply(strings.EqualFold(d.hardware("ephemeral_encryption"), "true"), "COMPUTE_EPHEMERAL_ENCRYPTION", "required")
	imply(d.hardware("pci_numa_affinity_policy") == "socket", "COMPUTE_SOCKET_PCI_NUMA_AFFINITY", "required")
	imply(d.hardware("cpu_thread_policy") == "require", "HW_CPU_HYPERTHREADING", "required")
	imply(d.hardware("cpu_thread_policy") == "isolate", "HW_CPU_HYPERTHREADING", "forbidden")
	for _, trait := range slices.Sorted(maps.Keys(requirements)) {
		switch requirements[trait] {
		case "required":
			required = append(required, trait)
		case "forbidden":
			forbidden = append(forbidden, trait)
		}
	}
	return required, forbidden
}
