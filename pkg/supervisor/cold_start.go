package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file has the queries about a host that the cluster has fenced at a cold start. Package lifecycle decides on them.

// coldStart runs QueryColdStart. Its Count is the number of instances on the host. It is not OK if one of them may run
// elsewhere: the host's nova-compute would start a second guest, or destroy a disk.
func (s *Supervisor) coldStart(ctx context.Context, r record.Record, service nova.Service) (lifecycle.Result, error) {
	if service.Partial || !s.versionsAgree(ctx) {
		return lifecycle.Result{}, nil
	}
	host := service.Host
	evacuations, err := s.Nova.Evacuations(ctx, host, time.Time{})
	if err != nil ||
		slices.ContainsFunc(evacuations, func(m nova.Migration) bool { return m.Source == host && m.AwaitsSource() }) {
		return lifecycle.Result{}, err
	}
	servers, err := s.Nova.Servers(ctx, host)
	if err != nil {
		return lifecycle.Result{}, err
	}
	moving, err := s.Nova.LiveMigrations(ctx, host, servers, r.FirstFenced().Add(-record.MaxClockSkew))
	if err != nil || len(moving) > 0 {
		return lifecycle.Result{}, err
	}
	return lifecycle.Result{OK: true, Count: len(servers)}, nil
}

// coldStartFencingBlocker returns why a host that has not come back from a cold start must not be fenced again. It was
// never evacuated, so the guard applies.
func (s *Supervisor) coldStartFencingBlocker(ctx context.Context, r record.Record) (blocker, error) {
	held, err := s.guardHolds(ctx)
	if err != nil || !held {
		return blocker{}, err
	}
	return notFencedForNoBoot(r, "too many hosts are down",
		"Check its console. If it will not boot: nova-evac host --fence "+r.Host), nil
}
