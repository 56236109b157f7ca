package supervisor

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// This file keeps record.Storage. The claim stores what its supervisor knows, the watch adds what another one knows
// better, and the owner adds what the destinations answer.

// completeStorages adds to the records what their owners do not know: those may have just started, or run in a shell.
// A hold may also outlast this supervisor's memory.
func (w *watch) completeStorages(ctx context.Context, records []record.Stored) error {
	for _, r := range records {
		if r.Err != nil || !r.Unfinished() || r.IsKnownToRun() {
			continue
		}
		next := r.Record
		next.Storage = w.s.findings.StorageOf(r.Record)
		// Supervisors ask a monitor at different moments, so their times may differ by one mark.
		isOtherTime := next.Storage.LastMark.Sub(r.Storage.LastMark).Abs() > 2*instancemonitor.MarkInterval
		isNews := isOtherTime || next.Storage.Kind != r.Storage.Kind
		awaitsClaim := r.Owner == "" && !r.OnHold() // which stores it, and must not fail for this write
		if !isNews || awaitsClaim || w.s.Now().Sub(w.s.facts.FencedBy(r.Record)) < facts.WatchInterval {
			continue
		}
		if err := w.s.facts.Change(ctx, r, next); err != nil {
			return err
		}
	}
	return nil
}

// notingMonitors has each answer about disks noted before the engine acts on it.
type notingMonitors struct {
	instancemonitor.Monitors
	note func(source string, answer instancemonitor.DiskAnswer) error
}

func (m notingMonitors) Disks(
	ctx context.Context, host string, q instancemonitor.DiskQuestion,
) (instancemonitor.DiskAnswer, error) {
	answer, err := m.Monitors.Disks(ctx, host, q)
	if err != nil {
		return answer, err
	}
	return answer, m.note(q.Source, answer)
}

// noteSharing notes an answer that shows a disk beside a fresh mark. Only that tells a later owner that a blank disk
// was not given up. Files are lost if it errs, so for them the answer counts only once the record has it.
// The mark may also show that the host lives.
func (e *evacuator) noteSharing(source string, answer instancemonitor.DiskAnswer) error {
	r := e.stored().Record
	if !disks.ShowsSharing(answer, e.s.findings.StorageOf(r).LastMark) {
		return nil
	}
	if e.s.does(ReadingMarks) {
		e.s.marks.Note(source, answer)
	}
	if r.Storage.IsShared {
		return nil
	}
	e.mu.Lock()
	e.isShared = true
	e.mu.Unlock()
	if answer.Kind != instancemonitor.Files {
		return nil
	}
	return e.storeStorage(record.Storage{Kind: string(answer.Kind), IsShared: true})
}

// storeStorage adds to the record's Storage. Many destinations answer at once, and only the first of them writes.
func (e *evacuator) storeStorage(learned record.Storage) error {
	e.storing <- struct{}{} // a simulation's clock would stand still under a mutex
	defer func() { <-e.storing }()
	if known := e.stored().Storage; known.With(learned) == known {
		return nil
	}
	if err := e.update(sameGeneration, func(r *record.Record) { r.Storage = r.Storage.With(learned) }); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.record.Storage = e.record.Storage.With(learned) // until the main loop reads the record again
	return nil
}
