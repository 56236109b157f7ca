package setup

import (
	"context"
	"errors"
	"fmt"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// UndoFileError means that a file cannot be read, or is not one that Apply saved.
type UndoFileError struct {
	Path string
	Err  error
}

func (e *UndoFileError) Error() string { return e.Path + ": " + e.Err.Error() }

func (e *UndoFileError) Unwrap() error { return e.Err }

// PrepareUndo reads a file that Apply saved, and returns the verified patch that reverts the setup. It writes
// nothing. It fails while a host has a record or is parked, or if the cluster has changed in a place that the patch
// touches.
func (a *Applier) PrepareUndo(ctx context.Context, file string) (Patch, error) {
	saved, err := safefile.ReadTrusted(file)
	if err != nil {
		return Patch{}, &UndoFileError{file, err}
	}
	text, err := cluster.ReadCIB(ctx)
	if err != nil {
		return Patch{}, err
	}
	records, err := store.Pacemaker{}.Query(ctx)
	if err != nil {
		return Patch{}, err
	}
	if len(records) > 0 {
		return Patch{}, fmt.Errorf("host %s is still being evacuated, and the evacuation cannot finish without "+
			"nova-evac. Wait until 'nova-evac status' lists no host, or run 'nova-evac admit' or 'nova-evac forget'",
			records[0].Host)
	}
	if config, _ := cib.Parse(text); len(cluster.ParkedNodes(config)) > 0 { // Undo reports an error of Parse
		return Patch{}, fmt.Errorf("host %s is parked, and only a supervisor would unpark it. End its maintenance, "+
			"or wait until its pacemaker_remote runs", cluster.ParkedNodes(config)[0])
	}
	patch, err := Undo(saved, text)
	if errors.Is(err, ErrChanged) {
		return Patch{}, fmt.Errorf("%s: %w. If a later run of setup changed it, undo that run first. Otherwise "+
			"restore the previous value, or remove that change from the undo file", file, err)
	}
	if err != nil {
		return Patch{}, &UndoFileError{file, err}
	}
	if patch.Empty() {
		return patch, nil
	}
	if _, err := a.dryRun(ctx, text, patch); err != nil {
		return Patch{}, fmt.Errorf("nothing was written: %w", err)
	}
	return patch, nil
}

// Revert writes a patch from PrepareUndo. If that removes the supervisors, it also deletes their stored verifications
// and the window of a trial, which nothing else would.
func (a *Applier) Revert(ctx context.Context, patch Patch) error {
	if err := a.Write(ctx, patch); err != nil {
		return err
	}
	if err := deleteOrphanedState(ctx); err != nil {
		return fmt.Errorf("the setup is undone, but verification results or a trial may remain in the CIB: %w", err)
	}
	return nil
}

func deleteOrphanedState(ctx context.Context) error {
	text, err := cluster.ReadCIB(ctx)
	if err != nil {
		return err
	}
	config, err := cib.Parse(text)
	if err != nil || len(config.OfType(ocf.Supervisor.Name))+len(config.OfType(ocf.NovaEvacuate.Name)) > 0 {
		return err
	}
	if IsLive() {
		// A supervisor that is still stopping could store its results again. Something else may keep the cluster busy.
		_ = waitUntilIdle(ctx, startTimeout)
	}
	recordStore := store.Pacemaker{}
	all, err := verify.Load(ctx, recordStore)
	for _, v := range all {
		err = errors.Join(err, recordStore.DeleteVerification(ctx, v.Key()))
	}
	return errors.Join(err, endTrial(ctx))
}
