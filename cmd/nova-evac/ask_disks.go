package main

import (
	"context"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// diskAsker returns a command's way to ask a host for disks, or nil if the monitors are not asked.
func (conn connections) diskAsker() instancemonitor.AskDisks {
	if conn.power == nil || !conn.cfg.Supervisor.InstanceMonitor {
		return nil
	}
	return supervisor.DiskAsker(conn.commandAsker().askDisks, func(host string) hostmonitor.HostState {
		return hostmonitor.HostState{Service: nova.Service{Host: host}}
	})
}

// commandAsker returns the asker of a command, which knows a host only by its name in Nova. It asks at the same
// addresses as the daemons. Until the hosts have been listed once, Nova's addresses remain.
func (conn connections) commandAsker() monitorAsker {
	var mu sync.Mutex
	var hosts []hostmonitor.HostState
	asker := conn.monitorAsker()
	asker.locate = func(ctx context.Context, h hostmonitor.HostState) hostmonitor.HostState {
		mu.Lock()
		defer mu.Unlock()
		if hosts == nil {
			hosts, _ = conn.computeHosts(ctx)
		}
		for _, listed := range hosts {
			if listed.Service.Host == h.Service.Host {
				return listed
			}
		}
		return h
	}
	return asker
}
