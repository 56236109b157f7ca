package drain

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// The large instance moves first, and would fill b. Both c and d are in another zone.
func TestNamedMigrationsLeaveTheZoneToPinnedInstances(t *testing.T) {
	simulate(t, func(s *site) {
		for _, host := range []string{"d", "unhealthy"} {
			s.must(s.AddHost(host))
		}
		s.options.Unhealthy = []string{"unhealthy"}
		s.SetAggregate(nova.Aggregate{Name: "tight", Hosts: []string{"a", "b"},
			Metadata: map[string]string{"availability_zone": "tight"}})
		s.must(s.ChangeHost("b", novasim.HostChange{Capacity: new(2)}))
		s.add(batch{Size: 2})
		s.add(batch{Count: 2, Zone: "tight"})
		s.drain(nil, "moved moved moved")
		s.is("migrations", s.records(), "[completed error completed error completed]")
	})
}
