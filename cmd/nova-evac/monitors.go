package main

import (
	"context"
	"errors"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/recovery/shareddisks"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// monitors returns the instance monitors of the cluster's compute hosts, except those that are down. There are none
// without instance_monitor, or without a cluster.
func (conn connections) monitors(ctx context.Context) (shareddisks.Monitors, error) {
	if !conn.cfg.Supervisor.InstanceMonitor || conn.power == nil {
		return shareddisks.Monitors{}, nil
	}
	coverage, coverageErr := cluster.Pacemaker{}.Coverage(ctx)
	view, viewErr := conn.members.View(ctx)
	services, servicesErr := conn.nova.Services(ctx)
	if err := errors.Join(coverageErr, viewErr, servicesErr); err != nil {
		return shareddisks.Monitors{}, err
	}
	asker, directory := conn.monitorAsker(), directoryOf(conn.cfg, conn.nova)(services)
	hosts, byHost := map[string]hostmonitor.HostState{}, map[string]shareddisks.Monitor{}
	for _, covers := range []map[string]cluster.Cover{coverage.Nodes, coverage.OtherMembers} {
		for node, cover := range covers {
			h := hostmonitor.HostState{Node: node, Address: cover.Address, Service: directory.Named(cover.Plug).Service}
			if h.Service.Host == "" || !h.Service.Up && !view.Nodes[node].Live() {
				continue
			}
			hosts[h.Service.Host] = h
			byHost[h.Service.Host] = func(ctx context.Context) (instancemonitor.Report, error) {
				return asker.askReport(ctx, h)
			}
		}
	}
	ask := func(ctx context.Context, host string, q instancemonitor.DiskQuestion) (instancemonitor.DiskAnswer, error) {
		return asker.askDisks(ctx, hosts[host], q)
	}
	return shareddisks.Monitors{ByHost: byHost, AskDisks: ask}, nil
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
