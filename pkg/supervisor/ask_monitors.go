package supervisor

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// AskDisks puts a question to a host's instance monitor. The host's Node is empty if the caller knows none.
type AskDisks = func(
	context.Context, hostmonitor.HostState, instancemonitor.DiskQuestion,
) (instancemonitor.DiskAnswer, error)

// AskGuests sends a request to a host's instance monitor. The host is as in AskDisks.
type AskGuests = func(
	context.Context, hostmonitor.HostState, instancemonitor.GuestRequest,
) (map[string]instancemonitor.Guest, error)

// DiskAsker returns the way to ask a host for disks by its name in Nova. It accepts only that host's own answer.
func DiskAsker(ask AskDisks, stateOf func(host string) hostmonitor.HostState) instancemonitor.AskDisks {
	return func(ctx context.Context, host string, q instancemonitor.DiskQuestion) (instancemonitor.DiskAnswer, error) {
		answer, err := ask(ctx, stateOf(host), q)
		if err == nil {
			err = instancemonitor.CheckHost(host, answer.Host)
		}
		if err != nil {
			return instancemonitor.DiskAnswer{}, err
		}
		return answer, nil
	}
}

// diskAsker returns this supervisor's DiskAsker, or nil if the monitors are not asked.
func (s *Supervisor) diskAsker() instancemonitor.AskDisks {
	if !s.InstanceMonitor || s.AskDisks == nil {
		return nil
	}
	return DiskAsker(s.AskDisks, s.locate)
}

// monitorAsker returns the way to ask a host for its guests by its name in Nova, or nil if the monitors are not asked.
func (s *Supervisor) monitorAsker() evacuate.AskMonitor {
	if !s.InstanceMonitor || s.AskMonitor == nil {
		return nil
	}
	return func(ctx context.Context, host string) (instancemonitor.Report, error) {
		return s.AskMonitor(ctx, s.locate(host))
	}
}

// locate is hostState, but also finds the host's node while the account lacks Nova's names.
func (s *Supervisor) locate(host string) hostmonitor.HostState {
	h := s.hostState(host)
	if h.Node == "" && s.guests != nil && s.guests.Locate(host).Node != "" {
		return s.guests.Locate(host)
	}
	return h
}

// hostState returns what the account has of a host, by its name in Nova. Its Node is empty if the account lacks it.
func (s *Supervisor) hostState(host string) hostmonitor.HostState {
	known := s.account().Hosts
	if n := slices.IndexFunc(known, func(h hostmonitor.HostState) bool { return h.Service.Host == host }); n >= 0 {
		return known[n]
	}
	return hostmonitor.HostState{Service: nova.Service{Host: host}}
}
