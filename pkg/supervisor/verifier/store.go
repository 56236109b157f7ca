package verifier

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// load rereads the store if the CIB has changed, and merges what has changed there.
func (v *Verifier) load(ctx context.Context) error {
	reads := v.State.Reads()
	if reads == v.reads {
		return nil
	}
	all, err := verify.Load(ctx, v.Store)
	if err != nil {
		return err
	}
	stored := map[string]verify.Verification{}
	var restarts []verify.Verification
	for _, one := range all {
		stored[one.Key()] = one
		if one.OfRestarts {
			restarts = append(restarts, one)
			continue
		}
		if before, known := v.stored[one.Host]; !known || !before.Equal(one) {
			v.storedAt = v.Now()
			v.tracker.Track(one)
			v.host(one.Host)
		}
	}
	v.restarts.Load(restarts)
	v.stored, v.reads = stored, reads
	return nil
}

// isCurrent rereads the store, and reports whether it was as last read. A supervisor that has missed the notifications of
// some changes would otherwise overwrite another one's findings.
func (v *Verifier) isCurrent(ctx context.Context) (bool, error) {
	before := v.stored
	v.reads = -1
	if err := v.load(ctx); err != nil {
		return false, err
	}
	return maps.EqualFunc(before, v.stored, verify.Verification.Equal), nil
}

// save stores the verifications that have changed. Only new findings are written immediately: like an evacuation's
// progress, the other results yield to Pacemaker's scheduler.
func (v *Verifier) save(ctx context.Context) error {
	var changed []verify.Verification
	urgent, now := false, v.Now()
	among := len(v.all())
	for _, ours := range v.tracker.All() {
		ours = ours.Among(among)
		theirs, isStored := v.stored[ours.Host]
		needed := isStored || v.mustBeStored(ours)
		outdated := needed && (ours.Adds(theirs) || theirs.ExceedsShare(among))
		if isPressing := lacksDiskAlert(theirs, ours); outdated &&
			(isPressing || v.turns.IsOurTurn(ours.Host, theirs.Encode(), now)) {
			changed = append(changed, ours)
			urgent = urgent || isPressing || ours.Count(verify.NeedsLook) > theirs.Count(verify.NeedsLook)
		}
	}
	if len(changed) == 0 {
		v.unsavedSince = time.Time{}
		return nil
	}
	v.unsavedSince = cmp.Or(v.unsavedSince, now)
	if !urgent && now.Sub(v.unsavedSince) < maxWriteDelay &&
		(now.Sub(v.storedAt) < writeInterval || !v.State.ReserveWrite()) {
		return nil
	}
	if err := v.State.EnsureQuorum(ctx); err != nil {
		return err
	}
	if current, err := v.isCurrent(ctx); !current {
		return err // the next round writes the merged results
	}
	v.reads, v.unsavedSince = -1, time.Time{}
	if err := verify.Save(ctx, v.Store, changed); err != nil {
		return err
	}
	return v.load(ctx) // before the next poll, whose results the stored ones must not replace
}

// lacksDiskAlert reports whether the store has lost a failed proof. That waits for no turn: the old host may start
// without it, and the supervisors before this one may never have seen it.
func lacksDiskAlert(stored, ours verify.Verification) bool {
	return slices.ContainsFunc(ours.Results, func(r verify.Result) bool {
		theirs, _ := stored.Find(r.Evacuation)
		return r.PagesForDisk() && !theirs.Proof.HasFailed()
	})
}

// mustBeStored reports whether a verification that the store lacks belongs there.
func (v *Verifier) mustBeStored(ours verify.Verification) bool {
	h := v.hosts[ours.Host]
	hasNews := len(ours.Results) > 0 && v.Timeout > 0 || len(ours.ReplacedDisks()) > 0 || ours.HasProofs()
	return ours.Open() || ours.AwaitsProofs() || hasNews && h.stage.recorded || len(ours.DiskWarnings()) > 0
}

// finish forgets the hosts that have returned to service and have no open result or warning. It returns those of them
// whose verification this supervisor has to delete first.
func (v *Verifier) finish() (stored []string) {
	now := v.Now()
	for _, name := range slices.Sorted(maps.Keys(v.hosts)) {
		h, ours := v.hosts[name], v.tracker.Get(name)
		awaitsNova := h.stage != h.listed || ours.HasUnjudgedDisks()
		if h.stage.recorded || awaitsNova && now.Sub(h.seen) < verify.Retention || v.mustBeStored(ours) {
			continue
		}
		theirs, isStored := v.stored[name]
		switch {
		case !isStored:
			v.tracker.Forget(name)
			v.Prover.Forget(name)
			delete(v.hosts, name)
			v.turns.Forget(name)
		case len(ours.DiskWarnings())+len(theirs.DiskWarnings()) > 0:
		case !theirs.Open() && now.Sub(v.storedAt) >= linger+v.turns.Delay():
			stored = append(stored, name)
		}
	}
	return stored
}

// deleteOne deletes the verification of the first of the hosts, if the scheduler has had its time.
func (v *Verifier) deleteOne(ctx context.Context, hosts []string) error {
	if len(hosts) == 0 || !v.State.ReserveWrite() {
		return nil
	}
	if err := v.State.EnsureQuorum(ctx); err != nil {
		return err
	}
	v.reads = -1
	return v.Store.DeleteVerification(ctx, hosts[0])
}
