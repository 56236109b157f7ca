package api

import (
	"fmt"
	"testing"
)

// If the query to the cell's database is lost, a list is empty, and comes with 200.
func TestAQueryToTheCellsDatabaseIsLost(t *testing.T) {
	s := newSim(t, nil)
	id := s.boot("compute-1")
	s.boot("compute-1")
	s.down("compute-1")
	s.accepted(id, "compute-2")
	lose := func(f Fault) {
		f.LostQuery = true
		must[int](t)(s.server.AddFault(f))
	}
	size := func(path, key string) string { return fmt.Sprint(len(s.get(path)[key].([]any))) }

	const servers = "/v2.1/servers/detail?all_tenants=1&host=compute-1"
	const migrations = "/v2.1/os-migrations?host=compute-1&migration_type=evacuation"
	lose(Fault{Match: Match{Kind: "servers"}, Count: 1})
	s.is("instances", size(servers, "servers"), "0")
	s.is("instances, asked for again", size(servers, "servers"), "2")
	lose(Fault{Match: Match{Kind: "migrations"}, Count: 1})
	s.is("records", size(migrations, "migrations"), "0")
	s.is("records, asked for again", size(migrations, "migrations"), "1")

	// A list that loses its second page is cut short.
	lose(Fault{Match: Match{Query: "marker="}, Count: 1})
	sizes, _ := follow(s, servers+"&limit=1", "servers", "id")
	s.is("pages, of which one is lost", fmt.Sprint(sizes), "[1 0]")
	sizes, _ = follow(s, servers+"&limit=1", "servers", "id")
	s.is("pages", fmt.Sprint(sizes), "[1 1 0]")

	// No other answer hides that something is missing.
	lose(Fault{})
	for _, path := range []string{"/v2.1/servers/" + id, "/v2.1/servers/" + id + "/os-instance-actions"} {
		s.is(path, fmt.Sprint(s.do("GET", path, "").Code), "500")
	}
	s.is("placement, which has a database of its own", fmt.Sprint(s.do("GET", "/placement/allocations/"+id, "").Code),
		"200")
	service := s.get("/v2.1/os-services?binary=nova-compute&host=compute-1")["services"].([]any)
	s.is("a service", fmt.Sprint(service), "[map[binary:nova-compute host:compute-1 status:UNKNOWN]]")
}
