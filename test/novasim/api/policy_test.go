package api

import "testing"

func TestPolicyIsCheckedBetweenTheInstanceAndTheDestination(t *testing.T) {
	const forbidden = "403 forbidden: Policy doesn't allow os_compute_api:os-evacuate to be performed."
	s := newSim(t, nil)
	id := s.boot("compute-1")
	s.down("compute-1")
	probe := func(id string) string {
		return said(s.do("POST", "/v2.1/servers/"+id+"/action", `{"evacuate": {"host": "x.invalid"}}`))
	}
	s.server.SetPolicy(Policy{Reserved: true})
	s.is("no instance", probe("none"), "404 itemNotFound: Instance none could not be found.")
	s.is("no role", probe(id), forbidden)
	s.server.SetPolicy(Policy{Reserved: true, Granted: true})
	s.is("an old token", probe(id), forbidden)
	s.token = s.login("admin", "secret").Header().Get("X-Subject-Token")
	s.is("a new token", probe(id), "404 itemNotFound: Compute host x.invalid not found.")
	if r := s.server.Requests(); r.Counts["probe"] != 4 || len(r.Evacuations) != 0 {
		t.Errorf("probes count as evacuations: %+v", r)
	}
	s.is("an evacuation", s.evacuate(id, ""), "200")
}
