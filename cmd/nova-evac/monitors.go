package main

import (
	"context"
	"errors"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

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
			if service := directory.Named(cover.Plug).Service; service.Host != "" {
				hosts = append(hosts, hostmonitor.HostState{Node: node, Address: cover.Address, Service: service})
			}
		}
	}
	return hosts, nil
}

// monitors returns the instance monitors of the cluster's compute hosts, except those that are down. There are none
// without instance_monitor, or without a cluster.
func (conn connections) monitors(ctx context.Context) (disks.Monitors, error) {
	if conn.records == nil { // setup works on a CIB in a file
		return disks.Monitors{}, nil
	}
	known, err := disks.Load(ctx, conn.records)
	if err != nil || !conn.cfg.Supervisor.InstanceMonitor || conn.power == nil {
		return disks.Monitors{Known: known}, err
	}
	all, hostsErr := conn.computeHosts(ctx)
	view, viewErr := conn.members.View(ctx)
	if err := errors.Join(hostsErr, viewErr); err != nil {
		return disks.Monitors{}, err
	}
	asker := conn.monitorAsker()
	hosts, byHost := map[string]hostmonitor.HostState{}, map[string]disks.Monitor{}
	for _, h := range all {
		if !h.Service.Up && !view.Nodes[h.Node].Live() {
			continue
		}
		hosts[h.Service.Host] = h
		byHost[h.Service.Host] = func(ctx context.Context) (instancemonitor.Report, error) {
			return asker.askReport(ctx, h)
		}
	}
	ask := func(ctx context.Context, host string, q instancemonitor.DiskQuestion) (instancemonitor.DiskAnswer, error) {
		return asker.askDisks(ctx, hosts[host], q)
	}
	return disks.Monitors{ByHost: byHost, AskDisks: ask, Known: known}, nil
}

// whyNotMovable returns the value of supervisor.Options.WhyNotMovable.
func (conn connections) whyNotMovable(f *forecast.Forecaster) func(context.Context, string, []string) (string, error) {
	return func(ctx context.Context, host string, unhealthy []string) (string, error) {
		monitors, err := conn.monitors(ctx)
		if err != nil {
			return "", err
		}
		return f.WhyNotMovable(ctx, monitors, host, unhealthy)
	}
}
