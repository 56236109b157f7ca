package supervisor

import (
	"cmp"
	"context"
	"errors"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

const (
	// claimConcurrency is the maximum number of claims that this supervisor writes concurrently. The cluster serializes
	// the writes, but each takes a process of its own.
	claimConcurrency = 8
	// claimHeadStart is how long the other supervisors wait for a host's first claimant; see firstClaimant.
	claimHeadStart = time.Second
	// monitorsHeadStart is how long a supervisor that reaches no instance monitor waits for one that does. With its next
	// round, that is less than ten seconds.
	monitorsHeadStart = 9 * time.Second
)

var errQuorumGoing = errors.New("quorum was lost while it claimed a host")

// takeover claims the records of hosts that have to be evacuated and have no live owner. Only the supervisor's loop
// uses it.
type takeover struct {
	s *Supervisor
	// viewFresh is true if the cluster was queried since the records were read.
	viewFresh bool
	// noted holds, by host, the last warning that its owner may be dead, so that each warning is issued once.
	noted map[string]record.Status
	// free are the records that may be claimed, by host.
	free map[string]freeRecord
	// viewErrors tracks failures to query the cluster, and claimErrors failures to write claims.
	viewErrors, claimErrors loop.FailureLog
}

// freeRecord is a record that this supervisor may claim, and the step that the claim is for. since is when this
// supervisor first found the record free.
type freeRecord struct {
	record record.Stored
	step   lifecycle.Step
	since  time.Time
}

// consider claims the records that have no live owner. It returns the delay until the next round, which an event may
// cut short.
func (t *takeover) consider(ctx context.Context, records []record.Stored) time.Duration {
	t.viewFresh = false
	delay, free := facts.IdlePollInterval, map[string]freeRecord{}
	for _, r := range records {
		o, err := t.judge(ctx, r)
		t.viewErrors.Observe(err, t.s.Log, "ask the cluster about the hosts' owners")
		if err != nil {
			return retryTick
		}
		if o.State == lifecycle.Busy || o.State == lifecycle.OnHold {
			if o.State == lifecycle.Busy {
				t.note(ctx, r, o)
			}
			if r.Owner != "" {
				delay = min(delay, max(minRoundInterval, t.s.facts.Views.ValidFor(facts.BusyPollInterval, t.s.Now())))
			}
			continue
		}
		s := lifecycle.Decide(lifecycle.State{Record: r.Record, Self: t.s.Owner, Ownership: o, Now: t.s.Now()})
		if s.IsZero() {
			continue // the watch has to query Nova first
		}
		if s.Action != lifecycle.Write {
			free[r.Host] = freeRecord{r, s, cmp.Or(t.free[r.Host].since, t.s.Now())}
			continue
		}
		delay = min(delay, retryTick)
		log := t.s.Log.WithField("host", r.Host)
		log.Info(s.Log)
		if err := t.s.facts.Change(ctx, r, s.Next); err != nil {
			log.Warn(err)
		}
	}
	t.free = free
	if len(free) == 0 {
		return delay
	}
	t.claimAll(ctx, t.toClaim(ctx))
	return retryTick
}

// toClaim returns the free records that this supervisor claims now. The supervisors share the hosts, so that none
// evacuates them all. After claimHeadStart any supervisor may claim a host: the share only decides who tries first.
func (t *takeover) toClaim(ctx context.Context) []freeRecord {
	all := slices.SortedFunc(maps.Values(t.free), func(a, b freeRecord) int {
		return cmp.Compare(a.record.Host, b.record.Host)
	})
	if t.s.findings.BetterSupervisor() != "" {
		return slices.DeleteFunc(all, func(f freeRecord) bool { return t.s.Now().Sub(f.since) < monitorsHeadStart })
	}
	if len(all) == 1 || !t.s.role.takesTurns() {
		return all
	}
	view, err := t.s.facts.View(ctx, facts.IdlePollInterval)
	if err != nil {
		return all
	}
	live := slices.Sorted(maps.Keys(view.Supervisors))
	live = slices.DeleteFunc(live, func(node string) bool { return !view.Nodes[node].Live() })
	rank := slices.Index(live, t.s.Owner)
	if rank < 0 {
		return all
	}
	return slices.DeleteFunc(all, func(f freeRecord) bool {
		early := t.s.Now().Sub(f.since) < claimHeadStart
		return early && f.record.Owner != t.s.Owner && firstClaimant(f.record.Host, len(live)) != rank
	})
}

// firstClaimant returns which supervisor claims a host first: an index into the live ones, sorted by name.
func firstClaimant(host string, supervisors int) int {
	h := fnv.New32a()
	h.Write([]byte(host))
	return int(h.Sum32() % uint32(supervisors))
}

// claimAll claims records. The work on a host begins as soon as its claim is written.
func (t *takeover) claimAll(ctx context.Context, free []freeRecord) {
	errs := make([]error, len(free))
	claiming := parallel.Limited(claimConcurrency)
	for n, f := range free {
		claiming.Go(func() {
			errs[n] = t.claim(ctx, f)
			t.s.beat()
		})
	}
	claiming.Wait()
	for n, f := range free {
		t.claimErrors.Observe(errs[n], t.s.Log.WithField("host", f.record.Host), "claim it")
	}
}

// claim claims a record and begins the evacuation of its host.
func (t *takeover) claim(ctx context.Context, f freeRecord) error {
	r, s := f.record, t.s
	read, _ := s.facts.Cache.LastRead()
	probes := s.facts.StartProbes(ctx, f.step.Next)
	f.step.Next.Storage = s.findings.StorageOf(f.step.Next)
	c, err := s.claim(ctx, r, f.step.Next)
	if c == nil {
		return err
	}
	s.Log.WithField("host", r.Host).Info(f.step.Log)
	t.compareClocks(r)
	e := newEvacuator(c, newLatency(read, f.since, s.Now()))
	e.fresh, e.firstProbes = f.step.Action == lifecycle.Begin, probes
	go c.perform(e.run) // Supervisor.stop ends the work, and not ctx: the work waits for answers, and releases its claim
	return nil
}

// compareClocks warns if the clock that stamped a fencing differs from this machine's.
func (t *takeover) compareClocks(r record.Stored) {
	ahead := t.s.facts.Cache.FirstSeen(r.Record).Ahead(r.Since)
	if ahead == 0 || r.StampedBy == "" || r.StampedBy == t.s.Machine {
		return
	}
	which := "ahead of"
	if ahead < 0 {
		ahead, which = -ahead, "behind"
	}
	t.s.Log.WithField("host", r.Host).Warnf("the host was fenced at %s by the clock of %s, "+
		"which is %v %s that of this machine: synchronize both clocks with NTP",
		r.Since.UTC().Format(time.RFC3339), r.StampedBy, ahead.Round(time.Second), which)
}

// judge decides whether a record may be claimed. The cached cluster view may be older than the record: a supervisor
// that has started since may have claimed the host. So the cluster is queried again before an owner counts as dead.
func (t *takeover) judge(ctx context.Context, r record.Stored) (lifecycle.Ownership, error) {
	o := t.s.claimant.ownership(r.Record, cluster.View{})
	if r.Owner == "" || o.State == lifecycle.Claimable || o.State == lifecycle.Orphaned {
		return o, nil // the result does not depend on the cluster
	}
	view, err := t.s.facts.View(ctx, facts.BusyPollInterval)
	if err != nil {
		return o, err
	}
	o = t.s.claimant.ownership(r.Record, view)
	if o.State == lifecycle.Busy || o.State == lifecycle.OnHold || t.viewFresh {
		return o, nil
	}
	view, err = t.s.facts.ViewNow(ctx)
	switch {
	case err != nil:
		return o, err
	case !view.Quorum:
		return o, facts.ErrNoQuorum
	}
	t.viewFresh = true
	return t.s.claimant.ownership(r.Record, view), nil
}

// note reports once, in the log and in the record, why a record whose owner may be dead is not taken over.
func (t *takeover) note(ctx context.Context, r record.Stored, o lifecycle.Ownership) {
	if o.Owner.Runs() {
		delete(t.noted, r.Host)
		return
	}
	why := record.Join(ownerUnsure(r.Host, r.Owner, o.Owner))
	if t.noted[r.Host] == why {
		return
	}
	t.noted[r.Host] = why
	log := t.s.Log.WithField("host", r.Host)
	log.Warn(why)
	next := r.Record
	next.Status, next.Updated = why, t.s.Now()
	if err := t.s.facts.Change(ctx, r, next); err != nil {
		log.Warn(err)
	}
}

// claim replaces r by next, which has this supervisor as its owner. It returns nil if the record has changed meanwhile,
// or if quorum is lost.
func (s *Supervisor) claim(ctx context.Context, r record.Stored, next record.Record) (*claim, error) {
	claimed, err := s.Records.Replace(ctx, r, next)
	if errors.Is(err, store.ErrConflict) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	// If the cluster splits during a write, each partition applies the write. Only the partition that has quorum
	// afterwards has the claim.
	if err := s.facts.ConfirmQuorum(ctx); err != nil {
		s.facts.RevokeLease(ctx, errQuorumGoing)
		return nil, nil
	}
	c := newClaim(s, claimed, r.Claim)
	c.priorStatus = r.Status
	s.claims.add(c)
	s.facts.Reread() // from now on the loop compares the record with the claim
	return c, nil
}
