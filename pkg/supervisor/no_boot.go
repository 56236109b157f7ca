package supervisor

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file handles a host that was powered on for instances whose evacuation failed, and that does not boot. It is
// fenced again, once. Only that proves that it is off, so that the instances can be retried.

const (
	// noBootRetryInterval is the interval between attempts to fence such a host.
	noBootRetryInterval = 5 * time.Minute
	// strandedRecheckInterval is how long the result of queryStranded is reused.
	strandedRecheckInterval = time.Minute
)

// showsNoLife reports whether nova-evac has powered the host on for its instances, and nothing shows that it is on. Nova
// must hear other hosts, or its silence about this one means nothing.
func (h *hostState) showsNoLife() bool {
	heard := func(s nova.Service) bool { return s.Up && !s.ForcedDown && s.Host != h.match.Service.Host }
	down := h.match.Service.ForcedDown || h.IsColdStart() && !h.match.Service.Up // at a cold start the hook rarely reaches Nova
	return h.InstancesWait() && h.PoweredOnIn == h.Gen && h.Power == record.PowerOn && !h.unreachableSince.IsZero() &&
		h.computeSilent && down && !h.view.Nodes[h.NodeName()].Live() && slices.ContainsFunc(h.cloud.Services, heard)
}

// mayFenceForNoBoot reports whether the host is to be fenced again once its boot time is over. Somebody may be working on
// the machine, so each way in which an operator can say so prevents it.
func (h *hostState) mayFenceForNoBoot() bool {
	return h.showsNoLife() && h.options.Power != nil && !h.FailedToBoot() && h.Request == "" &&
		!h.view.Maintenance && !h.view.Nodes[h.NodeName()].Maintenance &&
		maintenance(h.disarmed, h.Record, h.match.Service.Host).IsZero() && h.resultOf(queryStranded).count > 0
}

// planNoBoot fences a host whose boot time is over.
func (h *hostState) planNoBoot() step {
	switch {
	case h.NoBoot == h.Gen && h.now.Sub(h.Updated) < noBootRetryInterval, !h.resultOf(queryTurn).ok:
		return step{}
	case !h.fresh:
		return step{query: queryCluster}
	case !h.resultOf(queryNoBootBlocker).blocker.IsZero():
		s := h.wait(h.resultOf(queryNoBootBlocker).blocker)
		s.turn = nil // it is our turn already
		return s
	}
	next := h.WithOwner(h.options.Owner, h.now)
	next.NoBoot, next.Status = h.Gen, record.Join(fencingForNoBoot(h.NodeName()), h.resultOf(queryStranded).blocker)
	return step{next: next, do: fenceAgain, warn: true,
		log: "the host has not booted, and instances wait for it: it is fenced again, so that they can be evacuated"}
}

// noBootBlocker makes the last checks before a host is fenced again, with fresh data. host is its name in Nova.
func (s *Supervisor) noBootBlocker(ctx context.Context, r record.Record, host string, view cluster.View) (blocker, error) {
	if s.Versions != nil {
		versions, err := s.Versions(ctx)
		if err != nil {
			return blocker{}, err
		}
		for node, runs := range view.Supervisors {
			if runs && versions[node] != versions[s.Owner] { // an older one would power the host on again
				return notFencedForNoBoot(r, "the supervisors run different versions", "Finish the upgrade."), nil
			}
		}
	}
	if s.Disarmings != nil {
		disarmed, err := s.Disarmings.Disarmed(ctx)
		if err != nil || !maintenance(disarmed, r, host).IsZero() {
			return notFencedForNoBoot(r, "it is disarmed", "Check its console."), err
		}
	}
	if r.IsColdStart() {
		if b, err := s.coldStartFencingBlocker(ctx, r); err != nil || !b.IsZero() {
			return b, err
		}
	}
	round, err := s.probeSeries(ctx, r, cluster.MinProbes, func(ctx context.Context) (cluster.ProbeResult, error) {
		return s.probe(ctx, r.NodeName(), host)
	})
	if err != nil || round.result != cluster.Unreachable {
		return notFencedForNoBoot(r, "no probe shows that it is off",
			"Check its console. If it will not boot: nova-evac host --fence "+r.Host), err
	}
	return blocker{}, nil
}

// fenceAgain has the claimed host fenced, and releases the claim. The hook starts the record's next generation; without
// that, nothing is evacuated.
func (c *claim) fenceAgain() {
	fenced, err := c.stored().Record, c.s.CheckQuorum()
	if err == nil {
		_, err = Fence(c.ctx, c.s.Power, c.s.viewNow, fenced.NodeName())
	}
	c.cancel(nil) // from here on the main loop does not restore the record
	c.release(anyGeneration, func(r *record.Record) {
		if r.Gen == fenced.Gen && !r.OnHold() {
			err = cmp.Or(err, errors.New("the fence hook has not recorded it"))
			c.log.Warnf("fence the host again: %v", err)
			r.Status = record.Join(noBootFencingFailed(*r, err), instancesWait(*r))
		}
	})
}

// stranded returns the number of instances on an evacuated host that could move, and a message about them.
func (w *watch) stranded(ctx context.Context, h *hostState) (result, error) {
	m := w.memoryOf(h.Host)
	if w.s.Now().Sub(m.strandedCheckedAt) >= strandedRecheckInterval || m.strandedClaim != h.Claim {
		count, message, err := w.s.observation(h.Record, h.match.Service.Host).Movable(ctx, w.s.Nova, w.s.policyFor(h.Record), w.s.Now)
		if err != nil {
			return result{}, err
		}
		if h.IsColdStart() { // no evacuation has failed
			message = blocker{}
		}
		m.stranded, m.strandedCheckedAt, m.strandedClaim = result{count: count, blocker: message}, w.s.Now(), h.Claim
	}
	return m.stranded, nil
}
