package check

import "github.com/nova-evac/nova-evac/pkg/openstack/nova"

// lacksNetwork reports whether a host that runs is in use without its network agent.
func (f Facts) lacksNetwork(s nova.Service) bool {
	return s.Up && s.InUse() && (s.AwaitsNetwork() || f.Cloud.NetworkAgents.Value.LacksNetwork(s.Host))
}

// hostsWithoutNetwork returns the hosts for which lacksNetwork is true, except one.
func (f Facts) hostsWithoutNetwork(except string) (hosts []string) {
	for _, s := range f.Cloud.Services.Value {
		if s.Host != except && f.lacksNetwork(s) {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}
