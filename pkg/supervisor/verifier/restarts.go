package verifier

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// This file feeds and stores the verification of the guests that were started without an evacuation.

// start is a request to start a guest, which Nova may have accepted.
type start struct {
	host, instance string
	at             time.Time
}

// OnStart has a guest verified that this supervisor has started on a host, which has that name in Nova. It does not
// block, and is safe for concurrent use.
func (v *Verifier) OnStart(host, instance string) {
	v.startsMu.Lock()
	defer v.startsMu.Unlock()
	v.starts = append(v.starts, start{host, instance, v.Now()})
}

func (v *Verifier) noteStarts() {
	v.startsMu.Lock()
	defer v.startsMu.Unlock()
	for _, s := range v.starts {
		v.restarts.Add(s.host, s.instance, s.at)
	}
	v.starts = nil
}

func (v *Verifier) logJudged(one verify.Verification) {
	v.Log.WithField("host", one.Host).Infof("verified the guests that were started on the host: "+
		"%d working, %d without every sign of life or with a fault, %d not verified, %d stopped or gone",
		one.Count(verify.Working), one.Count(verify.NeedsLook), one.Count(verify.Unverified), one.Count(verify.Exempt))
}

// all returns the verifications of evacuations, and then those of restarts.
func (v *Verifier) all() []verify.Verification {
	return slices.Concat(v.tracker.All(), v.restarts.All())
}

// saveRestarts stores the findings that have changed, or else deletes one value that has none left. A blackout may
// bring new findings in each round for ten minutes, so even those wait for writeInterval.
func (v *Verifier) saveRestarts(ctx context.Context) error {
	var changed []verify.Verification
	var empty []string
	urgent, now, among := false, v.Now(), len(v.all())
	for _, ours := range v.restarts.All() {
		theirs := v.restarts.Stored(ours.Host)
		isNew := ours.Count(verify.NeedsLook) > theirs.Count(verify.NeedsLook)
		isOutdated := !ours.Open() || !ours.HasSameFindings(theirs) || theirs.Open() && theirs.ExceedsShare(among)
		switch {
		case !isOutdated:
		case !isNew && !v.restartTurns.IsOurTurn(ours.Host, theirs.Encode(), now): // only we know a new finding
		case ours.Open():
			changed, urgent = append(changed, ours.Among(among)), urgent || isNew
		default:
			empty = append(empty, ours.Key())
		}
	}
	if len(changed) == 0 && len(empty) == 0 || now.Sub(v.restartsSavedAt) < writeInterval {
		return nil
	}
	if !urgent && !v.State.ReserveWrite() {
		return nil
	}
	if err := v.State.EnsureQuorum(ctx); err != nil {
		return err
	}
	if current, err := v.isCurrent(ctx); !current {
		return err // the next round writes the merged results
	}
	v.reads = -1
	if len(changed) == 0 {
		return v.Store.DeleteVerification(ctx, empty[0])
	}
	v.restartsSavedAt = now
	if err := verify.Save(ctx, v.Store, changed); err != nil {
		return err
	}
	return v.load(ctx)
}
