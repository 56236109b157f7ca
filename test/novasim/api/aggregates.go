package api

import (
	"maps"
	"slices"
	"strconv"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// aggregates returns an aggregate of the hosts in the default availability zone, and the aggregates of the cloud. An
// aggregate's id is its position, from 1.
func (s *Server) aggregates() []nova.Aggregate {
	zone := nova.Aggregate{Name: "all", Metadata: map[string]string{"availability_zone": novasim.DefaultZone}}
	for _, service := range s.cloud.Services() {
		if service.Zone == novasim.DefaultZone {
			zone.Hosts = append(zone.Hosts, service.Host)
		}
	}
	return append([]nova.Aggregate{zone}, s.cloud.Aggregates()...)
}

func aggregateBody(id int, a nova.Aggregate) object {
	metadata := map[string]string{}
	maps.Copy(metadata, a.Metadata)
	return object{"id": id, "name": a.Name, "hosts": append([]string{}, a.Hosts...), "metadata": metadata}
}

func (s *Server) listAggregates(*request) (any, error) {
	var bodies []object
	for n, a := range s.aggregates() {
		bodies = append(bodies, aggregateBody(n+1, a))
	}
	return object{"aggregates": bodies}, nil
}

// createAggregate answers without hosts and metadata (nova/api/openstack/compute/aggregates.py).
func (s *Server) createAggregate(r *request) (any, error) {
	var body struct{ Aggregate struct{ Name string } }
	if err := strict(r.body, &body); err != nil {
		return nil, err
	}
	name, all := body.Aggregate.Name, s.aggregates()
	if slices.ContainsFunc(all, func(a nova.Aggregate) bool { return a.Name == name }) {
		return nil, novasim.Refuse(409, "Aggregate %s already exists.", name)
	}
	s.cloud.SetAggregate(nova.Aggregate{Name: name})
	return object{"aggregate": object{"id": len(all) + 1, "name": name}}, nil
}

// changeAggregate has the actions add_host and set_metadata.
func (s *Server) changeAggregate(r *request) (any, error) {
	var body struct {
		AddHost     *struct{ Host string }               `json:"add_host"`
		SetMetadata struct{ Metadata map[string]string } `json:"set_metadata"`
	}
	if err := strict(r.body, &body); err != nil {
		return nil, err
	}
	all := s.aggregates()
	id, _ := strconv.Atoi(r.PathValue("id"))
	if id < 2 || id > len(all) {
		return nil, novasim.Refuse(404, "Aggregate %s could not be found.", r.PathValue("id"))
	}
	a := nova.Aggregate{Name: all[id-1].Name, Hosts: slices.Clone(all[id-1].Hosts), Metadata: map[string]string{}}
	maps.Copy(a.Metadata, all[id-1].Metadata)
	maps.Copy(a.Metadata, body.SetMetadata.Metadata)
	switch add := body.AddHost; {
	case add == nil:
	case !slices.ContainsFunc(s.cloud.Services(), func(s novasim.Service) bool { return s.Host == add.Host }):
		return nil, novasim.Refuse(404, "Compute host %s could not be found.", add.Host)
	case slices.Contains(a.Hosts, add.Host):
		return nil, novasim.Refuse(409, "Aggregate %d already has host %s.", id, add.Host)
	default:
		a.Hosts = append(a.Hosts, add.Host)
	}
	s.cloud.SetAggregate(a)
	return object{"aggregate": aggregateBody(id, a)}, nil
}
