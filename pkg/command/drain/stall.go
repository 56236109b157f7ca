package drain

import (
	"context"
	"slices"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file decides what becomes of a migration that would not end:
//
//	first try -> does not converge, and the operator allows it -> Nova forces its completion
//	          -> is silent, or does not converge while other guests wait -> aborted
//	             -> waits for the other guests -> second try, under Nova's own limits
//	          -> does not converge otherwise -> runs on, under Nova's own limits

// transfer is what a drain has seen of one migration, and has asked of it.
type transfer struct {
	gauge gauge
	// progress and progressErr are the result of the last poll in which the record was running.
	progress    nova.MigrationProgress
	progressErr error
	// runsOnDestination is true if that host's monitor has the guest as running, which it is only after the switch-over.
	runsOnDestination bool

	abort, force intervention
	// abortedFor is empty if the abort was for the operator's timeout, which allows no second try.
	abortedFor Stall
	// hasForceAction is true once the instance's actions have shown anybody's request to force the completion.
	hasForceAction bool
}

// intervention is a request about a migration, which is repeated until Nova has answered it.
type intervention struct {
	count int
	// err is the result of the last request.
	err error
}

func (r intervention) wasSent() bool     { return r.count > 0 }
func (r intervention) wasAccepted() bool { return r.wasSent() && r.err == nil }
func (r intervention) wasRefused() bool  { return nova.IsRefusal(r.err) }
func (r intervention) hasAnswer() bool   { return r.wasAccepted() || r.wasRefused() }

// mayHaveEffect includes a request whose response was lost.
func (r intervention) mayHaveEffect() bool { return r.wasSent() && !r.wasRefused() }

func (r intervention) after(err error) intervention { return intervention{r.count + 1, err} }

// firstTry is a migration that a drain has aborted for its stall. The zero value means that there was none.
type firstTry struct {
	stall Stall
	dest  string
}

func (i instance) isPostponed() bool { return i.firstTry.stall != "" }

// isInPreCopy reports whether the migration runs, and nothing shows that its guest has been switched over.
func (i instance) isInPreCopy() bool {
	isListed := i.progress.IsRunning || i.progressErr != nil // an operator's timeout needs no bytes
	isOnSource := i.Migrating() && !i.isElsewhere() && !i.runsOnDestination
	return i.migration.Status == nova.StatusRunning && isListed && isOnSource
}

// mayBeForced reports whether post-copy may have begun. The record shows that only after the source has saved it.
func (i instance) mayBeForced() bool {
	return i.migration.Status == nova.StatusPostCopy || i.force.mayHaveEffect() || i.hasForceAction
}

// stall returns why the migration would not end, if the last poll has shown that.
func (i instance) stall() Stall {
	if !i.isInPreCopy() || !i.progress.HasBytes {
		return ""
	}
	return i.gauge.stall()
}

// isForceable is false while bytes stand still, or disks are being copied: the guest's pause might not end.
func (i instance) isForceable() bool { return i.stall() == NotConverging && i.gauge.isSending() }

func (i instance) needsForce() bool {
	isOpen := !i.force.hasAnswer() && !i.hasForceAction && !i.abort.mayHaveEffect()
	return i.limits.ForcesCompletion && i.isForceable() && isOpen
}

func (i instance) isOverdue() bool { return i.limits.Timeout > 0 && i.unchanged > i.limits.Timeout }

// needsAbort is false if the migration may be in post-copy, where each host has only a part of the guest's memory.
func (i instance) needsAbort() bool {
	isAbortable := i.isInPreCopy() && !i.mayBeForced() && !i.needsForce() && !i.abort.hasAnswer()
	return isAbortable && (i.isOverdue() || i.mustGiveWay())
}

// mustGiveWay reports whether a stall ends the first try. An abort throws away what was copied, and how far
// auto-converge has slowed the guest down, so a migration that still sends gives way only for a gain.
func (i instance) mustGiveWay() bool {
	switch {
	case i.stall() == "", i.isPostponed():
		return false
	case i.stall() == Silent:
		return true
	}
	return i.holdsUpOthers && !i.mayStayInError()
}

// holdsUp reports whether another instance would begin to migrate if this one gave way. starting are those that begin
// anyway.
func (v verdict) holdsUp(other verdict, starting []instance) bool {
	hasSameSource, hasSameGroup := other.source == v.source, v.group != "" && other.group == v.group
	isStarting := slices.ContainsFunc(starting, func(i instance) bool { return i.ID == other.ID })
	waitsHere := other.state == Waiting && !isStarting && !other.needsColdMove() &&
		(other.lane() == v.lane() || hasSameGroup)
	waitsInNova := other.migration.Status == nova.StatusQueued && hasSameSource
	return (waitsHere || waitsInNova) && v.comesAfter(other)
}

// hasGivenWay reports whether Nova has rolled the migration back after an abort for its stall.
func (i instance) hasGivenWay() bool {
	isUnharmed := !i.isInError() || i.isInErrorByAbort()
	return i.isRolledBack() && i.abortedFor != "" && i.abort.mayHaveEffect() && isUnharmed
}

// postponeIfGivenWay makes an instance whose migration has given way wait for its second try. That was no failure, so
// it leaves no setback, even if a poll during the rollback has taken it for one.
func (i *instance) postponeIfGivenWay() {
	if !i.hasGivenWay() || i.Migrating() {
		return
	}
	isOfThisTry := func(s setback) bool { return s.record.ID == i.migration.ID }
	i.setbacks = lists.Without(i.setbacks, isOfThisTry)
	i.firstTry = firstTry{i.abortedFor, i.migration.Dest}
	i.migration, i.requests, i.transfer = nova.Migration{}, 0, transfer{}
}

// comesAfter reports whether the second try of this instance, which can take hours, waits for another instance. It does
// not wait for one that may go down, and that therefore waits until this instance has its room.
func (v verdict) comesAfter(other verdict) bool {
	yieldsRoom := other.state == Waiting && other.goesLast() && !v.goesLast()
	return !other.state.isFinal() && !other.isPostponed() && !yieldsRoom
}

// observeProgress reads the bytes of the running migrations. A failure ends no poll, because Nova's limits still apply.
func (d *Drain) observeProgress(ctx context.Context) {
	var requests sync.WaitGroup
	for _, i := range d.known {
		if i.migration.Status != nova.StatusRunning || i.isGone {
			continue
		}
		requests.Go(func() {
			i.progress, i.progressErr = d.Nova.MigrationProgress(ctx, i.migration)
			if i.progress.HasBytes {
				i.gauge = i.gauge.with(i.progress, d.Now())
			}
		})
	}
	requests.Wait()
}
