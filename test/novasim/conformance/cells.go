package conformance

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// deadCell checks which requests about a host of the healthy cell still work while another cell is down. Nova queries
// that one in this order: first or last.
func (s *suite) deadCell(order string) {
	ids, err := s.Boot(s.Context(), 1, spare)
	s.must(err)
	id, service := ids[0], s.service(spare)
	hypervisor, err := s.client.Hypervisor(s.Context(), spare)
	s.must(err)
	s.must(s.DeadCell(order))

	const works, fails = http.StatusOK, http.StatusInternalServerError
	byID := map[string]int{"first": fails, "last": works}[order]
	for _, c := range []struct {
		method, path, version, body string
		want                        int
	}{
		{"GET", "/servers/detail?all_tenants=1&host=" + spare, "2.90", "", works},
		{"GET", "/servers/" + id, "2.90", "", works},
		{"GET", "/servers/" + id + "/os-instance-actions", "2.90", "", works},
		{"GET", "/os-migrations?host=" + spare, "2.59", "", works},
		{"GET", "/os-migrations?host=" + spare, "2.58", "", fails},
		{"GET", "/os-migrations?instance_uuid=" + id, "2.58", "", fails},
		{"GET", "/os-hypervisors", "2.87", "", fails},
		{"GET", "/os-hypervisors?hypervisor_hostname_pattern=" + spare, "2.87", "", fails},
		{"GET", "/os-hypervisors/" + hypervisor.ID + "?with_servers=true", "2.87", "", byID},
		{"GET", "/os-hypervisors/" + hypervisor.ID + "/uptime", "2.87", "", byID},
		{"PUT", "/os-services/" + service.ID, "2.90", `{"status":"enabled"}`, byID},
		{"PUT", "/os-services/enable", "2.52", `{"host":"` + spare + `","binary":"nova-compute"}`, works},
	} {
		s.is(c.method+" "+c.path+" at "+c.version, s.ask(c.method, c.path, c.version, c.body).code, c.want)
	}

	client := s.connect("") // it has not seen the hypervisors
	services, err := client.Services(s.Context())
	s.must(err)
	partial := slices.DeleteFunc(services, func(s nova.Service) bool { return !s.Partial })
	s.is("only the dead cell's host is partial", len(partial) == 1 && partial[0].Host == lab.HostOfDeadCell, true)
	servers, err := client.Servers(s.Context(), spare)
	s.is("our list of instances", []any{len(servers), err}, []any{1, nil})
	_, err = client.Evacuations(s.Context(), spare, time.Time{})
	s.is("our list of the host's evacuations", err, nil)
	_, err = client.EvacuationsOf(s.Context(), id)
	s.is("our list of the instance's evacuations", err, nil)
	_, err = client.Evacuations(s.Context(), lab.HostOfDeadCell, time.Time{})
	s.is("that of the dead cell's host fails", err != nil, true)
	_, err = client.Hypervisor(s.Context(), spare)
	s.is("we find the hypervisor", err == nil, byID == works)
	s.must(client.ForceDown(s.Context(), service, "a test"))
	s.is("we have forced the host down", s.service(spare).ForcedDown, true)

	s.must(s.DeadCell("none"))
	s.is("forced up", s.set(spare, `{"forced_down":false,"status":"enabled"}`).code, works)
	s.is("deleted", s.ask("DELETE", "/servers/"+id, "", "").code, http.StatusNoContent)
	s.until("gone", "404", func() string { return strconv.Itoa(s.ask("GET", "/servers/"+id, "", "").code) })
}
