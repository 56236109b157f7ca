package conformance

import "net/http"

// mendedVersion is a microversion of Nova 33, which has mended bug 1856329.
const mendedVersion = "2.101"

// listedFault checks whether Nova's list has the fault of an instance in error on source, and that the client's has it.
func (s *suite) listedFault(id string) {
	fault := s.fault(id)
	var raw struct{ Servers []server }
	s.get("/servers/detail?all_tenants=1&host="+source, &raw)
	listed := false
	for _, i := range raw.Servers {
		listed = listed || i.Fault.Message == fault
	}
	isMended := s.ask("GET", "/os-services", mendedVersion, "").code == http.StatusOK
	s.is("Nova's list has the fault", listed, s.ListsFaults || isMended)

	servers, err := s.client.Servers(s.Context(), source)
	s.must(err)
	faults := map[string]string{}
	for _, i := range servers {
		faults[i.ID] = i.Fault
	}
	s.is("the fault in the client's list", faults[id], fault)
}
