package main

import (
	"context"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks/finder"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
)

// noteDisks ends a run with the hosts whose disks would keep instances from being evacuated.
func (s *clusterSetup) noteDisks(services []nova.Service) {
	ctx, cancel := context.WithTimeout(s.ctx, operator.DiskQueryTimeout)
	defer cancel()
	troubles, err := s.findDiskTroubles(ctx, services)
	for _, group := range disks.Grouped(troubles) {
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
) (map[string]disks.Trouble, error) {
	witnesses, err := s.after.witnesses(ctx)
	if err != nil {
		return nil, err
	}
	r := finder.Request{Services: services, Reports: witnesses.Reports(ctx), Known: witnesses.Known, Hosts: services,
		Unsettled: map[string]bool{}, IsFinal: true}
	if r.Reports == nil && s.after.cfg.Supervisor.InstanceMonitor { // the CIB is in a file
		r.Reports = disks.Reports{}
	}
	for _, service := range services {
		r.Unsettled[service.Host] = !service.Up
	}
	troubles := finder.Finder{Nova: s.after.nova, Policy: s.after.cfg.Supervisor.Policy, Now: time.Now}
	found, err := troubles.Find(ctx, r)
	return found.Troubles, err
}
