package supervisor

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/supervisor/parking"
)

// This file keeps instances off the hosts in 'nova-evac maintenance'.

func (s *Supervisor) newDisabler() *parking.Disabler {
	return parking.NewDisabler(parking.DisablerOptions{
		Nova: s.Nova, LastRoster: s.lastRoster, ReadRoster: s.readRoster, Directory: s.facts.Directory,
		LastRecords: s.facts.CachedRecords, EnsureQuorum: s.facts.EnsureQuorum, Now: s.Now, Log: s.Log,
	})
}

func (s *Supervisor) readRoster(ctx context.Context) (parking.Roster, error) {
	return parking.ReadRoster(ctx, s.Records, s.Cluster.Coverage)
}

// lastRoster returns the roster of a few seconds ago, whatever the state of Nova. It is empty if this supervisor
// disables no hosts.
func (s *Supervisor) lastRoster() parking.Roster {
	if s.disabler == nil {
		return parking.Roster{}
	}
	return s.keeper.Roster()
}

// readMaintenance returns those of services whose hosts are in maintenance now, by host. It precedes each request that
// enables a host.
func (s *Supervisor) readMaintenance(ctx context.Context, services []nova.Service) (map[string]nova.Service, error) {
	if !s.does(Disabling) {
		return nil, nil
	}
	roster, err := s.readRoster(ctx)
	return roster.InMaintenance(s.facts.Directory(services)), err
}
