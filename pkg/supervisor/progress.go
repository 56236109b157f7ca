package supervisor

import (
	"context"
	"errors"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// Every write of a record makes Pacemaker's scheduler wait a second and start over (do_pe_invoke_callback in
// daemons/controld/controld_schedulerd.c). At one write a second it never finishes, and the next dead host is not
// fenced (seen on 2.1.5). So counts and texts, which are only for people, yield to the scheduler.
const (
	// progressInterval is the minimum interval between two writes of one host's progress.
	progressInterval = 5 * time.Second
	// fileWriteShare replaces facts.WriteSpacing for records in a file, which each write replaces as a whole.
	fileWriteShare = 250 * time.Millisecond
	// maxProgressDelay is the time after which changed progress is written regardless, before status calls it overdue.
	maxProgressDelay = 90 * time.Second
)

// writeProgress writes changed progress to the record until ctx ends.
func (e *evacuator) writeProgress(ctx context.Context) {
	var writeErrors loop.FailureLog
	var written, changed time.Time // changed is when a change that is not written yet was noticed
	for delay := progressInterval; loop.Sleep(ctx, delay); {
		old, next := e.pendingProgress()
		delay = progressInterval
		if next == old.Record || e.s.facts.CheckQuorum() != nil {
			changed = time.Time{}
			continue
		}
		if changed.IsZero() {
			changed = e.s.Now()
		}
		if !isUrgent(old.Record, next) && e.s.Now().Sub(changed) < maxProgressDelay && !e.s.backend.takeWriteTurn(written) {
			delay = time.Second
			continue
		}
		written, changed = e.s.Now(), time.Time{}
		// After a conflict, the next round of the main loop determines whether the record is still ours.
		if err := e.replace(ctx, old, next); !errors.Is(err, store.ErrConflict) && ctx.Err() == nil {
			writeErrors.Observe(err, e.log, "the progress could not be written")
		}
	}
}

// storeProgress writes the latest progress at once, unless the stored status asks nothing of an operator.
func (e *evacuator) storeProgress(ctx context.Context) {
	for range 2 { // writeProgress may be writing older progress
		old, next := e.pendingProgress()
		if next == old.Record || !old.Status.Pages() || e.s.facts.CheckQuorum() != nil {
			return
		}
		if err := e.replace(ctx, old, next); !errors.Is(err, store.ErrConflict) {
			return // writeProgress retries, and logs the error
		}
	}
}

// pendingProgress returns the stored record, and the same with the latest progress.
func (e *evacuator) pendingProgress() (old record.Stored, next record.Record) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.record, e.withProgress(e.record.Record)
}

func (e *evacuator) replace(ctx context.Context, old record.Stored, next record.Record) error {
	next.Updated = e.s.Now()
	stored, err := e.s.Records.Replace(ctx, old, next)
	if err == nil {
		e.setRecord(stored)
	}
	return err
}

// isUrgent reports whether progress has a change on which other supervisors decide, or that pages an operator.
func isUrgent(old, next record.Record) bool {
	return next.Hold != old.Hold || next.Power != old.Power || next.Status.Pages() && !old.Status.Pages()
}

// takeWriteTurn reports whether a host's progress, last written at the given time, may be written now. The hosts under
// evacuation take turns.
func (s inCluster) takeWriteTurn(written time.Time) bool {
	hosts := 0
	for _, r := range s.facts.CachedRecords() {
		if r.Owner != "" && r.Unfinished() {
			hosts++
		}
	}
	return s.Now().Sub(written) >= time.Duration(hosts)*facts.WriteSpacing && s.facts.ReserveWrite()
}
