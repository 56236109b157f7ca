package history

import "github.com/nova-evac/nova-evac/pkg/openstack/nova"

// ServiceIndex finds the services of a list by their hosts. It points into that list, which must not change.
type ServiceIndex map[string]*nova.Service

// IndexServices returns the index of services. If a host is listed twice, the last entry counts.
func IndexServices(services []nova.Service) ServiceIndex {
	index := make(ServiceIndex, len(services))
	for n := range services {
		index[services[n].Host] = &services[n]
	}
	return index
}

// Of returns the service of a host, which is zero if the host is not listed.
func (x ServiceIndex) Of(host string) nova.Service {
	s, _ := x.Find(host)
	return s
}

// Find returns the service of a host, and whether the host is listed.
func (x ServiceIndex) Find(host string) (nova.Service, bool) {
	if s := x[host]; s != nil {
		return *s, true
	}
	return nova.Service{}, false
}
