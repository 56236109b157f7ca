package main

import (
	"context"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/localdisks"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/recovery/shareddisks"
)

// noteDisks ends a run with the hosts whose disks would keep instances from being evacuated.
func (s *clusterSetup) noteDisks(services []nova.Service) {
	ctx, cancel := context.WithTimeout(s.ctx, operator.DiskQueryTimeout)
	defer cancel()
	troubles, err := s.findDiskTroubles(ctx, services)
	for _, group := range localdisks.Grouped(troubles) {
		warning := group.Warning()
		lines := append([]string{warning.Description()}, record.Lines(warning.Action)...)
		s.note("NOT PROTECTED. %s", strings.Join(lines, "\n  "))
	}
	if len(troubles) == 0 && err != nil {
		s.note("It is unknown whether instances would wait for their local disks (%v). To find out: nova-evac check", err)
	}
}

func (s *clusterSetup) findDiskTroubles(
	ctx context.Context, services []nova.Service,
) (map[string]localdisks.Trouble, error) {
	monitors, err := s.after.monitors(ctx)
	if err != nil {
		return nil, err
	}
	r := localdisks.Request{Services: services, Reports: monitors.Reports(ctx), Known: monitors.Known, Hosts: services,
		Unsettled: map[string]bool{}, IsFinal: true}
	if r.Reports == nil && s.after.cfg.Supervisor.InstanceMonitor { // the CIB is in a file
		r.Reports = shareddisks.Reports{}
	}
	for _, service := range services {
		r.Unsettled[service.Host] = !service.Up
	}
	finder := localdisks.Finder{Nova: s.after.nova, Policy: s.after.cfg.Supervisor.Policy, Now: time.Now}
	found, err := finder.Find(ctx, r)
	return found.Troubles, err
}
