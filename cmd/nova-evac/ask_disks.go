package main

import (
	"context"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// diskAsker returns a command's way to ask a host for disks, or nil if the monitors are not asked.
func (conn connections) diskAsker() instancemonitor.AskDisks {
	if conn.power == nil || !conn.cfg.Supervisor.InstanceMonitor {
		return nil
	}
	return supervisor.DiskAsker(conn.monitorAsker().withNodes().askDisks, func(host string) hostmonitor.HostState {
		return hostmonitor.HostState{Service: nova.Service{Host: host}}
	})
}

// withNodes returns the asker of a command, which keeps no account of the hosts. It finds their nodes in the CIB, once,
// so that it asks at the same addresses as the daemons. If that fails, Nova's addresses remain.
func (m monitorAsker) withNodes() monitorAsker {
	config := sync.OnceValue(func() cib.Config {
		c, _ := cluster.ReadConfig(context.Background())
		return c
	})
	m.locate = func(h hostmonitor.HostState) hostmonitor.HostState {
		h.Node = hostname.NodeIn(config(), h.Service.Host)
		h.Address = cluster.CoverageOf(config()).Nodes[h.Node].Address
		return h
	}
	return m
}
