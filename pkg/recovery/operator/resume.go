package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Resumption is what `resume` would do to one host. An operator sees it before anything is written.
type Resumption struct {
	// Name is the name that the operator gave.
	Name string
	// GiveUpDisks is true for `resume --give-up-disks`.
	GiveUpDisks bool
	// Before is the host's record, and After what the command makes of it.
	Before, After record.Record
}

// Evacuates reports whether instances may be evacuated as a result, now or after another fencing.
func (r Resumption) Evacuates() bool { return r.After.Unfinished() || r.GiveUpDisks }

// OverridesDiskProtection reports whether instances that have waited for their disks no longer do.
func (r Resumption) OverridesDiskProtection() bool {
	return r.GiveUpDisks || r.Before.KeepsLocalDisks() && !r.After.KeepsLocalDisks()
}

// AwaitsFencing reports whether the host counts as powered on. No instance then moves until it is fenced again, unless
// its evacuation is unfinished and its gate holds.
func (r Resumption) AwaitsFencing() bool { return r.Evacuates() && r.After.Power != record.PowerOff }

// DeclaresOwnerDead reports whether another supervisor may take over from an owner that has left the cluster.
func (r Resumption) DeclaresOwnerDead() bool { return r.Before.Owner != r.After.Owner }

// risksMoreThan reports whether the resumption may cost disks of which an operator has not been told with shown.
func (r Resumption) risksMoreThan(shown Resumption) bool {
	isSameFencing := r.Before.ID == shown.Before.ID && r.Before.Gen == shown.Before.Gen
	beginsToEvacuate := r.Evacuates() && !shown.Evacuates()
	beginsToOverride := r.OverridesDiskProtection() && !shown.OverridesDiskProtection()
	beginsToDisown := r.DeclaresOwnerDead() && !shown.DeclaresOwnerDead()
	return (r.Evacuates() && !isSameFencing) || beginsToEvacuate || beginsToOverride || beginsToDisown
}

// Resume releases the hold on a host's evacuation, whatever its cause. It says nothing about the host's power, so the
// supervisors evacuate nothing from a host that is on, unless its gate holds. A host that has kept its local disks and
// is off is evacuated again, like one that has failed.
//
// If the host is not held, and the cluster no longer knows the owner's node, the operator vouches that the owner is
// dead. Only then has status asked to verify that.
func (o Commands) Resume(ctx context.Context, host string) error {
	_, err := o.resume(ctx, Resumption{Name: host}, func(Resumption) error { return nil })
	return err
}

// errNotHeld means that a record has nothing to resume.
var errNotHeld = errors.New("it is not held")

// errPreview keeps a resumption from being written.
var errPreview = errors.New("only a preview")

// PreviewResume returns what Resume would do, and changes nothing. With giveUpDisks, no instance waits for its disk any
// longer.
func (o Commands) PreviewResume(ctx context.Context, host string, giveUpDisks bool) (Resumption, error) {
	neverWrite := func(Resumption) error { return errPreview }
	r, err := o.resume(ctx, Resumption{Name: host, GiveUpDisks: giveUpDisks}, neverWrite)
	if errors.Is(err, errPreview) {
		err = nil
	}
	return r, err
}

// ResumeAsShown carries out a result of PreviewResume, and returns what it has written. It refuses if the record has
// changed so that more is at stake: the operator may have taken minutes to answer.
func (o Commands) ResumeAsShown(ctx context.Context, shown Resumption) (Resumption, error) {
	return o.resume(ctx, shown, func(now Resumption) error {
		if now.risksMoreThan(shown) {
			return errors.New("its record has changed meanwhile, so it was not resumed: run the command again")
		}
		return nil
	})
}

// resume completes r from the host's record, and writes it if allow returns nil.
func (o Commands) resume(ctx context.Context, r Resumption, allow func(Resumption) error) (Resumption, error) {
	var view cluster.View
	if o.Members != nil {
		var err error
		if view, err = o.Members.View(ctx); err != nil {
			return r, err
		}
	}
	isReturning := false // such a record may be kept for months, and says nothing of a later silence
	err := o.change(ctx, r.Name, func(before record.Record) (after record.Record, err error) {
		isReturning = before.Phase == record.Returning
		isOwnerLost := before.Owner != "" && o.Members != nil && view.Owner(before.Owner) == cluster.OwnerNodeUnknown
		disowns := isOwnerLost && !before.OnHold() && !r.GiveUpDisks
		after = before
		if disowns {
			after = after.Disowned(o.Now())
		}
		if before.Hold == record.HeldByName {
			if !strings.EqualFold(r.Name, before.Host) {
				return before, unresolvedRecordError(r.Name, before.Host)
			}
			after.NameConfirmed = true
		}
		switch {
		case r.GiveUpDisks:
			after, err = withDisksGivenUp(after, o.Now())
		case isHeld(before):
			after = withoutHold(after, o.Now())
		case before.KeepsLocalDisks() && before.Phase == record.Evacuated && before.Owner == "":
			after = withoutHold(after.AsFailed().Reopened(o.Now()), o.Now())
		case !disowns:
			err = errNotHeld
		}
		if err != nil {
			return before, err
		}
		r.Before, r.After = before, after
		return after, allow(r)
	})
	isUnfenced := errors.Is(err, ErrNoRecord) || errors.Is(err, errNotHeld) && isReturning
	if isUnfenced && o.isDisarmed(ctx, r.Name) {
		err = fmt.Errorf("%w. It is disarmed, and so keeps its power if it is silent. "+
			"Before you resume it, cut its power: nova-evac host --fence %s", err, r.Name)
	}
	return r, err
}

// isDisarmed reports whether a window of disarm covers a node of the cluster. It is only for advice, so an error is a no.
func (o Commands) isDisarmed(ctx context.Context, name string) bool {
	if o.Node == nil {
		return false
	}
	node, _ := o.Node(ctx, name)
	windows, _ := o.Records.Disarmed(ctx)
	window, isCovered := hostname.Disarmed(windows, record.Record{Host: name, Node: node}, "")
	return node != "" && isCovered && !window.Parks
}

// isHeld reports whether `resume` has a hold to end, or a request to withdraw.
func isHeld(r record.Record) bool {
	return r.OnHold() || r.Hold == record.HeldBySource || r.Unfinished() && r.Request != ""
}

// withoutHold returns the resumed record. One that only the host's power holds keeps the status that says so.
func withoutHold(r record.Record, now time.Time) record.Record {
	if r.Hold == record.HeldBySource && r.SkipsGuard() && r.Request == "" {
		return r
	}
	return r.Resuming(now)
}

// withDisksGivenUp returns the record after `resume --give-up-disks`. A host that was shut down stays off afterwards.
// One that counts as powered on keeps its instances until it is fenced again, or its gate holds.
func withDisksGivenUp(r record.Record, now time.Time) (record.Record, error) {
	switch {
	case r.IsKnownToRun():
		return r, fmt.Errorf("its nova-compute has run since its fencing, so its disks are not lost. "+
			"If it has failed again, first run: nova-evac host --fence %s", r.Host)
	case !r.Unfinished() && r.Skipped == 0:
		return r, errors.New("no instance waits on it")
	}
	isUnderWay := r.Waiver.Given && r.Unfinished()
	if !isUnderWay {
		r = r.GivingUpDisks()
	}
	switch isOn := r.Power != record.PowerOff; {
	case (isOn || isUnderWay) && !r.OnHold() && r.Request == "":
		return r, nil
	case !isOn && !r.Unfinished() && r.Owner == "": // with an owner, the supervisors reopen it
		r = r.Reopened(now)
	}
	return withoutHold(r, now), nil
}
