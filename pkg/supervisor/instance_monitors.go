package supervisor

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/supervisor/detection"
	"github.com/nova-evac/nova-evac/pkg/supervisor/earshot"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// This file tells the client of the instance monitors which node each host is, and whether others reach them better.

// connectMonitors returns the supervisor's client, or nil if the monitors are not asked.
func (s *Supervisor) connectMonitors() instancemonitor.Monitors {
	if !s.InstanceMonitor || s.ConnectMonitors == nil {
		return nil
	}
	return s.ConnectMonitors(s.locate)
}

func (s *Supervisor) newDetector() *detection.Detector {
	nodes := func() (nodes []instancemonitor.Node) {
		for _, h := range s.account().Hosts {
			nodes = append(nodes, h.MonitorNode())
		}
		return nodes
	}
	return detection.New(detection.Options{
		Controller: s.Owner, Nodes: nodes, HasSaidOn: func(node string) bool { return s.bmcs.Standing(node).HasSaidOn },
		Connect: s.monitors.Keepalive, Cluster: s.Connections, Log: s.Log,
	})
}

func (s *Supervisor) newComparer() *earshot.Comparer {
	return &earshot.Comparer{
		Node: s.Owner, Lists: s.Cluster, Reports: func() disks.Reports { return s.guestFindings().Marks },
		View: s.facts.Views.Last, Now: s.Now, Log: s.Log,
	}
}

// compareEarshot runs the earshot.Comparer from the monitors' first reports on.
func (s *Supervisor) compareEarshot(ctx context.Context) {
	s.awaitMonitors(ctx)
	s.earshot.Run(ctx)
}

// betterSupervisor returns earshot.Comparer.Better, or "" if the monitors are not watched.
func (s *Supervisor) betterSupervisor() string {
	if s.earshot == nil {
		return ""
	}
	return s.earshot.Better()
}

// locate implements instancemonitor.Locate. The account lacks Nova's names while Nova is unavailable, and the watcher
// of the guests remembers them.
func (s *Supervisor) locate(ctx context.Context, host string) instancemonitor.Node {
	if h := s.hostState(host); h.Node != "" || s.guests == nil {
		return h.MonitorNode()
	}
	return s.guests.Locate(ctx, host)
}

// hostState returns what the account has of a host, by its name in Nova. Its Node is empty if the account lacks it.
func (s *Supervisor) hostState(host string) hostmonitor.HostState {
	known := s.account().Hosts
	for n := range known { // by index, because each round of reports looks up every host
		if known[n].Service.Host == host {
			return known[n]
		}
	}
	return hostmonitor.HostState{Service: nova.Service{Host: host}}
}
