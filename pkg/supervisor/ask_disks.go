package supervisor

import (
	"context"
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// diskAsker returns the way to ask a host for disks by its name in Nova, or nil if the monitors are not asked.
func (s *Supervisor) diskAsker() instancemonitor.AskDisks {
	if !s.InstanceMonitor || s.AskDisks == nil {
		return nil
	}
	return func(ctx context.Context, host string, q instancemonitor.DiskQuestion) (instancemonitor.DiskAnswer, error) {
		state, known := hostmonitor.HostState{Service: nova.Service{Host: host}}, s.account().Hosts
		if n := slices.IndexFunc(known, func(h hostmonitor.HostState) bool { return h.Service.Host == host }); n >= 0 {
			state = known[n]
		}
		answer, err := s.AskDisks(ctx, state, q)
		if err == nil && answer.Host != host {
			return instancemonitor.DiskAnswer{}, fmt.Errorf("the monitor of %s answers at its address", answer.Host)
		}
		return answer, err
	}
}
