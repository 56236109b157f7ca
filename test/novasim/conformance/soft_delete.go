package conformance

import "slices"

// softDeleted: Nova's two lists of a host's servers differ by those that are soft-deleted.
func (s *suite) softDeleted() {
	ids, err := s.Boot(s.Context(), 1, spare)
	s.must(err)
	type entry struct{ ID, UUID string }
	listed := func() bool {
		var got struct{ Servers []entry }
		s.get("/servers/detail?all_tenants=1&host="+spare, &got)
		return slices.Contains(got.Servers, entry{ID: ids[0]})
	}
	onHypervisor := func() bool {
		var found struct{ Hypervisors []entry }
		if s.get("/os-hypervisors?hypervisor_hostname_pattern="+spare, &found); len(found.Hypervisors) != 1 {
			s.Fatalf("the hypervisors of %s: %v", spare, found)
		}
		var got struct{ Hypervisor struct{ Servers []entry } }
		s.get("/os-hypervisors/"+found.Hypervisors[0].ID+"?with_servers=true", &got)
		return slices.Contains(got.Hypervisor.Servers, entry{UUID: ids[0]})
	}
	s.is("listed before", listed(), true)
	s.must(s.SoftDelete(ids[0]))
	s.until("by its id", "SOFT_DELETED soft-delete - "+spare, func() string { return s.looks(ids[0]) })
	s.is("listed", listed(), false)
	s.is("on its hypervisor", onHypervisor(), true)
	_, err = s.client.Servers(s.Context(), spare)
	s.is("our client's error", err, nil)
}
