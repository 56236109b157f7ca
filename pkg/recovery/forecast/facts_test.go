package forecast

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

type specs = map[string]string
type specs64 = map[string]int64

// cloudOf is a cloud of hosts of 8 CPUs and 4096 MB in one zone.
func cloudOf(hosts ...string) *Facts {
	c := &Cloud{Instances: map[string]Result[[]nova.Server]{},
		Placement: Result[Placement]{Value: Placement{Usage: map[string]nova.ProviderUsage{}}}}
	for _, host := range hosts {
		c.Services.Value = append(c.Services.Value,
			nova.Service{Host: host, Zone: "nova", Up: true, Enabled: true})
		c.addHost(host, map[string]int64{"VCPU": 8, "MEMORY_MB": 4096})
	}
	return &Facts{Cloud: c}
}

// inventory changes the inventory of a host in placement.
func (c *Cloud) inventory(host, class string, change func(i *nova.Inventory)) {
	i := c.Placement.Value.Usage["p"+host].Inventories[class]
	change(&i)
	c.Placement.Value.Usage["p"+host].Inventories[class] = i
}

func (c *Cloud) traits(host string, traits ...string) {
	room := c.Placement.Value.Usage["p"+host]
	room.Traits = traits
	c.Placement.Value.Usage["p"+host] = room
}

// part is a provider below the one of a host.
func (c *Cloud) part(host, name string, total map[string]int64, allocations map[string]map[string]int64) {
	c.addHost(name, total)
	p := &c.Placement.Value
	p.Hypervisors = slices.DeleteFunc(p.Hypervisors, func(h nova.Hypervisor) bool { return h.Host == name })
	p.Providers[len(p.Providers)-1].Root = "p" + host
	room := p.Usage["p"+name]
	room.Allocations = allocations
	p.Usage["p"+name] = room
}

// addHost adds a host to placement.
func (c *Cloud) addHost(host string, total map[string]int64) {
	p := &c.Placement.Value
	room := nova.ProviderUsage{Inventories: map[string]nova.Inventory{}, Allocations: map[string]map[string]int64{}}
	for class, amount := range total {
		room.Inventories[class] = nova.Inventory{Total: amount, Ratio: 1, MinUnit: 1, MaxUnit: amount, Step: 1}
	}
	p.Providers = append(p.Providers, nova.Provider{ID: "p" + host, Name: host, Root: "p" + host})
	p.Hypervisors = append(p.Hypervisors, nova.Hypervisor{ID: "p" + host, Host: host, Type: "QEMU"})
	p.Usage["p"+host] = room
}

// boot adds an instance to a host.
func (c *Cloud) boot(host, name string, cpus, memory int64) *nova.Server {
	c.Placement.Value.Usage["p"+host].Allocations[name] = map[string]int64{"VCPU": cpus, "MEMORY_MB": memory}
	asked := c.Instances[host]
	asked.Value = append(asked.Value, nova.Server{ID: name, Name: name, Host: host, VMState: "active"})
	c.Instances[host] = asked
	return &asked.Value[len(asked.Value)-1]
}

func (c *Cloud) service(host string) *nova.Service {
	at := slices.IndexFunc(c.Services.Value, func(s nova.Service) bool { return s.Host == host })
	return &c.Services.Value[at]
}
