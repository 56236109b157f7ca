package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// connectMonitors returns a client of the instance monitors.
func (conn connections) connectMonitors(locate instancemonitor.Locate) instancemonitor.Monitors {
	return instancemonitor.NewHostClient(instancemonitor.KeyFile(), locate, conn.nova)
}

func (conn connections) asksMonitors() bool {
	return conn.power != nil && conn.cfg.Supervisor.InstanceMonitor
}

// monitors returns a command's client, or nil if the monitors are not asked. It lists the hosts at its first question.
// Until that has succeeded, it asks at Nova's addresses.
func (conn connections) monitors() instancemonitor.Monitors {
	if !conn.asksMonitors() {
		return nil
	}
	var mu sync.Mutex
	var hosts []hostmonitor.HostState
	return conn.connectMonitors(func(ctx context.Context, host string) instancemonitor.Node {
		mu.Lock()
		defer mu.Unlock()
		if hosts == nil {
			hosts, _ = conn.computeHosts(ctx)
		}
		for _, listed := range hosts {
			if listed.Service.Host == host {
				return listed.MonitorNode()
			}
		}
		return instancemonitor.Node{}
	})
}

// computeHosts returns the cluster's nodes that are hosts in Nova, with their addresses. It is for callers that keep no
// account of the hosts, and matches the names as the account does.
func (conn connections) computeHosts(ctx context.Context) (hosts []hostmonitor.HostState, _ error) {
	coverage, coverageErr := cluster.Pacemaker{}.Coverage(ctx)
	services, servicesErr := conn.nova.Services(ctx)
	if err := errors.Join(coverageErr, servicesErr); err != nil {
		return nil, err
	}
	directory := directoryOf(conn.cfg, conn.nova)(services)
	for _, covers := range []map[string]cluster.Cover{coverage.Nodes, coverage.OtherMembers} {
		for node, cover := range covers {
			if service, found := directory.RanAt(cover.Plug, time.Now()).Current(); found {
				hosts = append(hosts, hostmonitor.HostState{Node: node, Address: cover.Address, Service: service})
			}
		}
	}
	return hosts, nil
}

// witnesses returns the cluster's compute hosts, except those that are down. There are none if the monitors are not
// asked.
func (conn connections) witnesses(ctx context.Context) (disks.Witnesses, error) {
	if conn.records == nil { // setup works on a CIB in a file
		return disks.Witnesses{}, nil
	}
	known, err := disks.Load(ctx, conn.records)
	if err != nil || !conn.asksMonitors() {
		return disks.Witnesses{Known: known}, err
	}
	all, hostsErr := conn.computeHosts(ctx)
	view, viewErr := conn.members.View(ctx)
	if err := errors.Join(hostsErr, viewErr); err != nil {
		return disks.Witnesses{}, err
	}
	var hosts []string
	var nodes []instancemonitor.Node
	for _, h := range all {
		if h.Service.Up || view.Nodes[h.Node].Live() {
			hosts, nodes = append(hosts, h.Service.Host), append(nodes, h.MonitorNode())
		}
	}
	return disks.Witnesses{Monitors: conn.connectMonitors(instancemonitor.Among(nodes)), Hosts: hosts, Known: known}, nil
}

// whyNotMovable returns the value of supervisor.Options.WhyNotMovable.
func (conn connections) whyNotMovable(f *forecast.Forecaster) func(context.Context, string, []string) (string, error) {
	return func(ctx context.Context, host string, unhealthy []string) (string, error) {
		witnesses, err := conn.witnesses(ctx)
		if err != nil {
			return "", err
		}
		return f.WhyNotMovable(ctx, witnesses, host, unhealthy)
	}
}
