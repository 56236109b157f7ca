package plan

import (
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// cloud changes the cloud of a test.
type cloud struct{ *forecast.Cloud }

// cloudOf is a cloud of hosts of 8 CPUs and 4096 MB in one zone.
func cloudOf(hosts ...string) (forecast.Facts, cloud) {
	c := &forecast.Cloud{Instances: map[string]forecast.Result[[]nova.Server]{}}
	p := &c.Placement.Value
	p.Usage = map[string]nova.ProviderUsage{}
	whole := func(total int64) nova.Inventory {
		return nova.Inventory{Total: total, Ratio: 1, MinUnit: 1, MaxUnit: total, Step: 1}
	}
	for _, host := range hosts {
		c.Services.Value = append(c.Services.Value, nova.Service{Host: host, Zone: "nova", Up: true, Enabled: true})
		p.Providers = append(p.Providers, nova.Provider{ID: host, Name: host, Root: host})
		p.Hypervisors = append(p.Hypervisors, nova.Hypervisor{ID: host, Host: host, Type: "QEMU"})
		p.Usage[host] = nova.ProviderUsage{Allocations: map[string]map[string]int64{},
			Inventories: map[string]nova.Inventory{"VCPU": whole(8), "MEMORY_MB": whole(4096)}}
	}
	f := forecast.Facts{Cloud: c}
	f.Supervisor.Policy.Rules.LocalDisks = rules.Evacuate
	return f, cloud{c}
}

// inventory changes the inventory of a host in placement.
func (c cloud) inventory(host, class string, change func(i *nova.Inventory)) {
	i := c.Placement.Value.Usage[host].Inventories[class]
	change(&i)
	c.Placement.Value.Usage[host].Inventories[class] = i
}

// boot adds an instance to a host.
func (c cloud) boot(host, name string, cpus, memory int64) *nova.Server {
	c.Placement.Value.Usage[host].Allocations[name] = map[string]int64{"VCPU": cpus, "MEMORY_MB": memory}
	servers := append(c.Instances[host].Value, nova.Server{ID: name, Name: name, Host: host, VMState: "active"})
	c.Instances[host] = forecast.ResultOf(servers, nil)
	return &servers[len(servers)-1]
}
