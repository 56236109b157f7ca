package supervisor

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/supervisor/parking"
)

// This file keeps instances off the hosts in 'nova-evac maintenance'.

func (s *Supervisor) readRoster(ctx context.Context) (parking.Roster, error) {
	return parking.ReadRoster(ctx, s.Records, s.Cluster.Coverage)
}

// readMaintenance returns those of services whose hosts are in maintenance now, by host. It precedes each request that
// enables a host.
func (s *Supervisor) readMaintenance(ctx context.Context, services []nova.Service) (map[string]nova.Service, error) {
	if !s.does(Disabling) {
		return nil, nil
	}
	roster, err := s.readRoster(ctx)
	return roster.InMaintenance(s.facts.Directory(services), s.Now()), err
}
