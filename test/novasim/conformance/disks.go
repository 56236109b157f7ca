package conformance

import (
	"fmt"
	"net/http"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// forceWithDisk sends the request of nova.Client.EvacuateWithDisk, but to a given host.
func (s *suite) forceWithDisk(id, host string) {
	s.Helper()
	body := fmt.Sprintf(`{"evacuate":{"host":%q,"onSharedStorage":true}}`, host)
	s.is("evacuate", s.ask("POST", "/servers/"+id+"/action", "2.13", body).code, http.StatusOK)
}

// diskCheck evacuates with onSharedStorage. The first server of a boot has its root disk on its host.
func (s *suite) diskCheck() {
	for _, host := range []string{source, other} {
		s.must(s.Knob(host, "storage", "nfs"))
		defer func() { s.must(s.Knob(host, "storage", host)) }()
	}
	ids := s.bootOnDead(2)
	id := ids[0]
	if server, err := s.client.Server(s.Context(), id); err != nil || !server.FromImage {
		id = ids[1]
	}
	allocations := func() string {
		hosts, err := s.client.AllocatedHosts(s.Context(), id)
		s.must(err)
		return fmt.Sprint(hosts)
	}

	s.forceWithDisk(id, dest)
	s.until("the refusal", "ERROR error - "+source+", failed "+dest, func() string { return s.looks(id) + ", " + s.records(id) })
	s.until("its event", "true "+dest, func() string {
		e := s.traced(id)
		return fmt.Sprint(e.Exception.Kind == nova.DiskMissing, " ", e.Host)
	})
	s.is("its fault", s.fault(id), nova.DiskRefusal)
	s.until("the allocations", fmt.Sprint([]string{source}), allocations)

	s.is("disable", s.set(other, `{"status":"disabled"}`).code, http.StatusOK)
	s.forceWithDisk(id, other)
	s.until("a forced arrival on a disabled host", "ACTIVE active - "+other, func() string { return s.looks(id) })
	s.is("enable", s.set(other, `{"status":"enabled"}`).code, http.StatusOK)
	for _, id := range ids {
		s.is("delete", s.ask("DELETE", "/servers/"+id, "2.90", "").code, http.StatusNoContent)
	}
}
