package main

import (
	"context"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/localdisks"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
)

// noteLocalDisks ends a run with the hosts that stay unprotected until somebody chooses about their local disks.
func (s *clusterSetup) noteLocalDisks(services []nova.Service) {
	ctx, cancel := context.WithTimeout(s.ctx, operator.DiskQueryTimeout)
	defer cancel()
	hosts, err := s.disks.Find(ctx, services)
	switch {
	case len(hosts) > 0:
		s.note("NOT PROTECTED. %s", localDisksWarning(hosts))
	case err != nil:
		s.note("It is unknown whether instances would wait for their local disks (%v). To find out: nova-evac check", err)
	}
}

// localDisksWarning returns the warning about such hosts, with a line for each choice.
func localDisksWarning(hosts []string) string {
	warning := localdisks.Warning(hostname.Abridged(hosts, hostname.MaxNamed))
	return strings.Join(append([]string{warning.Description()}, record.Lines(warning.Action)...), "\n  ")
}
