package rules

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Reserved hosts belong to one host aggregate, and are disabled in Nova until an evacuation runs out of capacity.
// Whether a host is reserved or in use is stored only in Nova, so no state is lost when a supervisor dies.

// InReserve reports whether a host is reserved, may be enabled, and belongs to the named aggregate.
func InReserve(name string, s nova.Service, aggregates []nova.Aggregate) bool {
	return s.MayEnable(nova.UseReserve) && inAggregate(name, s.Host, aggregates)
}

// NextReserve returns the reserved host to enable when there is no capacity for the instances of the host failed.
// The result is in the named aggregate, is up, and is in the failed host's availability zone. Of several, it is the
// one that shares the most aggregates with the failed host.
func NextReserve(name, failed string, services []nova.Service,
	aggregates []nova.Aggregate) (next nova.Service, found bool) {
	zone := ""
	if at := slices.IndexFunc(services, func(s nova.Service) bool { return s.Host == failed }); at >= 0 {
		zone = services[at].Zone
	}
	maxShared := 0
	for _, s := range upIn(name, services, aggregates) {
		shared := commonAggregates(s.Host, failed, aggregates)
		if s.MayEnable(nova.UseReserve) && s.Zone == zone && (!found || shared > maxShared) {
			next, found, maxShared = s, true, shared
		}
	}
	return next, found
}

// ReserveInUse returns the hosts of the named aggregate that are up and enabled; they can be reserved again once
// they are empty. It returns nil while any host is fenced, because they may be replacing that host.
func ReserveInUse(name string, services []nova.Service, aggregates []nova.Aggregate) []nova.Service {
	if slices.ContainsFunc(services, fenced) {
		return nil
	}
	return slices.DeleteFunc(upIn(name, services, aggregates), func(s nova.Service) bool { return !s.Enabled })
}

// fenced reports whether the host is forced down with a Nova marker, from this cluster or another.
func fenced(s nova.Service) bool {
	_, fenced := s.FencingMarker()
	return fenced
}

// upIn returns the services of the named aggregate that are up, sorted by host name.
func upIn(name string, services []nova.Service, aggregates []nova.Aggregate) []nova.Service {
	var all []nova.Service
	for _, s := range services {
		if s.Up && inAggregate(name, s.Host, aggregates) {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b nova.Service) int { return strings.Compare(a.Host, b.Host) })
	return all
}

// inAggregate reports whether a host is in the named aggregate.
func inAggregate(name, host string, aggregates []nova.Aggregate) bool {
	return slices.ContainsFunc(aggregates,
		func(a nova.Aggregate) bool { return a.Name == name && slices.Contains(a.Hosts, host) })
}

// commonAggregates returns the number of aggregates that contain both hosts.
func commonAggregates(a, b string, aggregates []nova.Aggregate) int {
	n := 0
	for _, aggregate := range aggregates {
		if slices.Contains(aggregate.Hosts, a) && slices.Contains(aggregate.Hosts, b) {
			n++
		}
	}
	return n
}
