package setup

import (
	"context"
	"errors"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/safefile"
)

// UndoFileError means that a file cannot be read, or is not one that Apply saved.
type UndoFileError struct {
	Path string
	Err  error
}

func (e *UndoFileError) Error() string { return e.Path + ": " + e.Err.Error() }

func (e *UndoFileError) Unwrap() error { return e.Err }

// PrepareUndo reads a file that Apply saved, and returns the verified patch that reverts the setup. It writes
// nothing. It fails while a host has a record, or if the cluster has changed in a place that the patch touches.
func (a *Applier) PrepareUndo(ctx context.Context, file string) (Patch, error) {
	saved, err := safefile.ReadOurs(file)
	if err != nil {
		return Patch{}, &UndoFileError{file, err}
	}
	text, err := cluster.ReadCIB(ctx)
	if err != nil {
		return Patch{}, err
	}
	records, err := cib.Pacemaker{}.Query(ctx)
	if err != nil {
		return Patch{}, err
	}
	if len(records) > 0 {
		return Patch{}, fmt.Errorf("host %s is still being evacuated, and the evacuation cannot finish without "+
			"nova-evac. Wait until 'nova-evac status' lists no host, or run 'nova-evac admit' or 'nova-evac forget'",
			records[0].Host)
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
