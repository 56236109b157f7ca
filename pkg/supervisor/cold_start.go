package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file handles the hosts that the cluster has fenced at a cold start, and that a storm holds. They were most likely
// booting, and the storm cannot end while they are off. Each becomes a returning host that has kept all its instances:
// release.go powers it on, and no_boot.go has it fenced again if it does not come back. Only then is it evacuated.

// mayColdStart reports whether a host that the guard holds for cause is to be powered on.
func (h *hostState) mayColdStart(cause blocker) bool {
	untouched := h.ColdStart == 0 && h.Owner == "" && !h.Unconfirmed && h.Done+h.Failed == 0 && h.Power == record.PowerOff
	return h.fencedAtColdStart && cause.Reason == record.ReasonStorm && untouched && !h.ShutDown && !h.options.KeepOff &&
		h.leftAlone == "" && h.match.Service.Host != "" && h.duplicateOf == "" && h.resultOf(queryColdStart).ok
}

// planHeld returns the next step for a host that the guard holds.
func (h *hostState) planHeld() step {
	cause := h.guard.blockerFor(h.Record, h.match.Service.Host)
	if !h.mayColdStart(cause) {
		return h.holdOrRelease(record.HeldByGuard, cause)
	}
	next := h.ColdStarted(h.resultOf(queryColdStart).count, record.Join(fencedAtColdStart(h.NodeName())), h.now)
	return step{next: next, warn: true, log: "the cluster has fenced the host at its own start: it keeps its instances, and is powered on"}
}

// coldStart runs queryColdStart. Its count is the number of instances on the host. It is not ok if one of them may run
// elsewhere: the host's nova-compute would start a second guest, or destroy a disk.
func (s *Supervisor) coldStart(ctx context.Context, r record.Record, service nova.Service) (result, error) {
	if service.Partial || !s.versionsAgree(ctx) {
		return result{}, nil
	}
	host := service.Host
	evacuations, err := s.Nova.Evacuations(ctx, host, time.Time{})
	if err != nil || slices.ContainsFunc(evacuations, func(m nova.Migration) bool { return m.Source == host && m.AwaitsSource() }) {
		return result{}, err
	}
	moving, err := s.Nova.LiveMigrations(ctx, host, r.FirstFenced().Add(-record.MaxClockSkew))
	if err != nil || len(moving) > 0 {
		return result{}, err
	}
	servers, err := s.Nova.Servers(ctx, host)
	return result{ok: err == nil, count: len(servers)}, err
}

// coldStartFencingBlocker returns why a host that has not come back from a cold start must not be fenced again. It was
// never evacuated, so the guard applies.
func (s *Supervisor) coldStartFencingBlocker(ctx context.Context, r record.Record) (blocker, error) {
	action := "Check its console. If it will not boot: nova-evac host --fence " + r.Host
	if why := s.account().LeftAlone[r.NodeName()]; why != "" {
		return notFencedForNoBoot(r, why, action), nil
	}
	held, err := s.guardHolds(ctx)
	if err != nil || !held {
		return blocker{}, err
	}
	return notFencedForNoBoot(r, "too many hosts are down", action), nil
}
