package check

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// cloudOf is a cloud of hosts of 8 CPUs and 4096 MB in one zone.
func cloudOf(hosts ...string) *Facts {
	c := &Cloud{Accounts: []Credentials{{Roles: []string{"admin"}}}, Reached: true,
		Instances: map[string]forecast.Result[[]nova.Server]{},
		Placement: forecast.Result[forecast.Placement]{Value: forecast.Placement{Usage: map[string]nova.ProviderUsage{}}}}
	for _, host := range hosts {
		c.Services.Value = append(c.Services.Value,
			nova.Service{Host: host, Zone: "nova", Up: true, Enabled: true, Updated: noon})
		c.addHost(host, map[string]int64{"VCPU": 8, "MEMORY_MB": 4096})
	}
	f := &Facts{Now: noon, Cloud: c}
	f.Supervisor.Policy.Rules.LocalDisks = rules.Evacuate
	return f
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
