package chaos

import (
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- a host that stands by

// standbyAggregate is the aggregate of the hosts that stand by.
const standbyAggregate = "standby"

// reserveLastHost has, in some worlds, the last host stand by until the other hosts are full. These have little
// capacity.
func (w *world) reserveLastHost() {
	if w.chance("reserve") >= 0.15 {
		return
	}
	w.count("a host stands by")
	w.reserve = standbyAggregate
	last := len(w.hosts) - 1
	w.cloud.SetAggregate(nova.Aggregate{Name: standbyAggregate, Hosts: w.hosts[last:]})
	for _, host := range w.hosts[1:last] {
		few := 4
		_ = w.cloud.ChangeHost(host, novasim.HostChange{Capacity: &few})
	}
}

// isStandby reports whether a host is disabled because it stands by.
func (w *world) isStandby(host string) bool {
	services, _ := novasim.Direct{Cloud: w.cloud}.Services(w.t.Context())
	for _, s := range services {
		if s.Host == host {
			isReserved := s.WhyDisabled() == nova.ForReserve || s.WhyDisabled() == nova.ForOperatorsReserve
			return w.reserve != "" && host == w.hosts[len(w.hosts)-1] && isReserved
		}
	}
	return false
}

// addCapacity has an operator add capacity to all hosts, of both clusters. An instance that may have a guest on one host
// cannot go to another one.
func (w *world) addCapacity() {
	for _, host := range w.cloud.State().Hosts {
		free := 0
		_ = w.cloud.ChangeHost(host.Name, novasim.HostChange{Capacity: &free})
	}
}
