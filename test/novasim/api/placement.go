package api

import (
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func (s *Server) placementVersion(*request) (any, error) {
	version := object{"id": "v1.0", "max_version": "1.39", "min_version": "1.0", "status": "CURRENT"}
	return object{"versions": []any{version}}, nil
}

// flavorNeeds is what an instance of the flavor m1.tiny takes of its host.
func flavorNeeds() map[string]int { return map[string]int{"VCPU": 1, "MEMORY_MB": 512, "DISK_GB": 1} }

// allocation is what a consumer takes of a host. Its size multiplies its memory.
func (s *Server) allocation(consumer string) object {
	needs := flavorNeeds()
	needs["MEMORY_MB"] *= s.cloud.Size(consumer)
	return object{"resources": needs}
}

func (s *Server) showAllocations(r *request) (any, error) {
	allocations := object{}
	for _, service := range s.cloud.Allocations(r.PathValue("id")) {
		allocations[service.Hypervisor] = s.allocation(r.PathValue("id"))
	}
	return object{"allocations": allocations}, nil
}

// listCandidates finds none: only the status of this response is read.
func (s *Server) listCandidates(*request) (any, error) {
	return object{"allocation_requests": []any{}, "provider_summaries": object{}}, nil
}

func (s *Server) listProviders(r *request) (any, error) {
	list := []any{}
	for _, service := range s.cloud.Services() {
		body, _ := s.showProvider(r, service)
		list = append(list, body)
	}
	return object{"resource_providers": list}, nil
}

// provider answers a question about a resource provider, each of which is a host.
func (s *Server) provider(handle func(*request, novasim.Service) (any, error)) handler {
	return s.dependency(nova.Placement, func(r *request) (any, error) {
		id := r.PathValue("id")
		service, found := s.find(func(s novasim.Service) bool { return s.Hypervisor == id })
		if !found {
			why := "No resource provider with uuid " + id + " found"
			return reply{code: 404, body: object{"errors": []any{
				object{"status": 404, "title": "Not Found", "detail": why},
			}}}, nil
		}
		return handle(r, service)
	})
}

func (s *Server) showProvider(_ *request, service novasim.Service) (any, error) {
	return object{"uuid": service.Hypervisor, "name": service.Host, "root_provider_uuid": service.Hypervisor}, nil
}

// The resources of a host whose capacity is not bounded, and what nova-compute reserves.
const (
	hostCPUs, cpuRatio = 32, 16.0
	hostMemory         = 256 << 10 // MB
	reservedMemory     = 512
	hostDisk           = 1000 // GB
)

// showInventories gives a host the memory for as many instances as the scheduler finds room
// for there. A host without a limit is as many times as large as its instances need, so that it is never overcommitted.
func (s *Server) showInventories(_ *request, service novasim.Service) (any, error) {
	perHost := (hostMemory - reservedMemory) / flavorNeeds()["MEMORY_MB"] // memory is the scarcest resource
	size := int64(1 + max(len(s.cloud.AllocatedOn(service.Host))-1, 0)/perHost)
	memory := size * hostMemory
	if service.Capacity > 0 {
		memory = int64(reservedMemory + service.Capacity*flavorNeeds()["MEMORY_MB"])
	}
	inventory := func(total, reserved int64, ratio float64) nova.Inventory {
		return nova.Inventory{Total: total, Reserved: reserved, Ratio: ratio, MinUnit: 1, MaxUnit: total, Step: 1}
	}
	return object{"inventories": map[string]nova.Inventory{
		"VCPU":      inventory(size*hostCPUs, 0, cpuRatio),
		"MEMORY_MB": inventory(memory, reservedMemory, 1),
		"DISK_GB":   inventory(size*hostDisk, 0, 1),
	}}, nil
}

func (s *Server) showTraits(_ *request, service novasim.Service) (any, error) {
	traits := []string{"COMPUTE_NODE", "HW_CPU_X86_VMX"}
	if !service.Enabled || service.ForcedDown {
		traits = append(traits, "COMPUTE_STATUS_DISABLED")
	}
	return object{"traits": traits}, nil
}

func (s *Server) showProviderAllocations(_ *request, service novasim.Service) (any, error) {
	allocations := object{}
	for _, id := range s.cloud.AllocatedOn(service.Host) {
		allocations[id] = s.allocation(id)
	}
	return object{"allocations": allocations}, nil
}
