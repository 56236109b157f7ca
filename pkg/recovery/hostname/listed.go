package hostname

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// IsListed reports whether an operator's list names a host, or one of the aggregates that it is in. host is its name in
// Nova.
func IsListed(names []string, host string, aggregates []nova.Aggregate) bool {
	if slices.ContainsFunc(names, func(name string) bool { return Matches(name, host) }) {
		return true
	}
	return slices.ContainsFunc(aggregates, func(a nova.Aggregate) bool {
		return slices.Contains(names, a.Name) && slices.Contains(a.Hosts, host)
	})
}
