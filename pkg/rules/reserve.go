package rules

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Hosts in reserve are in one host aggregate, and disabled in Nova until an evacuation finds no room. Only
// Nova knows which of them stand by and which are in use. So nothing is forgotten when a supervisor dies.

// IsReserved reports whether a host is disabled because it is in reserve, as its
// disabled_reason says. nova-evac leaves a host alone that is disabled for another reason.
func IsReserved(s nova.Service) bool {
	return !s.Enabled && !s.DisabledByUs() && strings.Contains(strings.ToLower(s.DisabledReason), "reserve")
}

// InReserve reports whether a host of the named aggregate stands by.
func InReserve(name string, s nova.Service, aggregates []nova.Aggregate) bool {
	return IsReserved(s) && in(name, s.Host, aggregates)
}

// NextReserve returns the host to enable because instances of a dead host find no room.
// It is in the named aggregate, stands by, is up, and is in the zone of the dead host. If
// there are several, it is the one that shares most other aggregates with the dead host.
func NextReserve(name, dead string, services []nova.Service,
	aggregates []nova.Aggregate) (next nova.Service, found bool) {
	zone := ""
	if at := slices.IndexFunc(services, func(s nova.Service) bool { return s.Host == dead }); at >= 0 {
		zone = services[at].Zone
	}
	most := 0
	for _, s := range upIn(name, services, aggregates) {
		if shared := shared(s.Host, dead, aggregates); IsReserved(s) && s.Zone == zone && (!found || shared > most) {
			next, found, most = s, true, shared
		}
	}
	return next, found
}

// ReserveInUse returns the enabled hosts of the named aggregate: they may be given back once they have
// no instances. It returns none while any host is fenced, because they may stand in for that one.
func ReserveInUse(name string, services []nova.Service, aggregates []nova.Aggregate) []nova.Service {
	if slices.ContainsFunc(services, fenced) {
		return nil
	}
	return slices.DeleteFunc(upIn(name, services, aggregates), func(s nova.Service) bool { return !s.Enabled })
}

// fenced reports whether the host is fenced by the word of a nova-evac, of this cluster or another.
func fenced(s nova.Service) bool {
	told, ours := record.ParseMarker(s.DisabledReason)
	return ours && s.ForcedDown && told.Gen > 0
}

// upIn returns the hosts of an aggregate that are up, by name.
func upIn(name string, services []nova.Service, aggregates []nova.Aggregate) []nova.Service {
	var all []nova.Service
	for _, s := range services {
		if s.Up && in(name, s.Host, aggregates) {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b nova.Service) int { return strings.Compare(a.Host, b.Host) })
	return all
}

// in reports whether a host is in an aggregate.
func in(name, host string, aggregates []nova.Aggregate) bool {
	return slices.ContainsFunc(aggregates,
		func(a nova.Aggregate) bool { return a.Name == name && slices.Contains(a.Hosts, host) })
}

// shared returns how many aggregates have both hosts.
func shared(a, b string, aggregates []nova.Aggregate) int {
	n := 0
	for _, one := range aggregates {
		if slices.Contains(one.Hosts, a) && slices.Contains(one.Hosts, b) {
			n++
		}
	}
	return n
}
