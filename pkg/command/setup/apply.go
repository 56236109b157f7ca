package setup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// UndoDir is the default directory of the files that undo a setup.
const UndoDir = "/var/lib/nova-evac"

// Applier tests patches with Pacemaker's tools, and writes them to the live CIB.
type Applier struct {
	// Writing means that the caller intends to write. A patch that Pacemaker cannot verify is then an error.
	Writing bool
	// Note, if not nil, receives faults that the current configuration already has.
	Note func(text string)
	// BatchSize is how many existing resources one write changes; 0 means all.
	BatchSize int
	// Progress, if not nil, receives a line for each step of a patch that is written in batches.
	Progress func(text string)

	dir string // for the files that Pacemaker's tools read
}

// NewApplier returns an Applier with a temporary directory, which Close removes.
func NewApplier() (*Applier, error) {
	dir, err := os.MkdirTemp("", "nova-evac-setup-") // 0700: a CIB may hold passwords
	if err != nil {
		return nil, err
	}
	return &Applier{dir: dir}, nil
}

// Close removes the temporary files.
func (a *Applier) Close() error { return os.RemoveAll(a.dir) }

// tempFile writes a file for a tool, and returns its path.
func (a *Applier) tempFile(name, text string) (string, error) {
	path := filepath.Join(a.dir, name)
	return path, os.WriteFile(path, []byte(text), 0o600)
}

// Apply saves the reverse of a patch in undoFile, then writes the patch to the cluster. An empty undoFile means a new
// file in UndoDir. Apply returns the path of that file if the cluster has changed, or may have: also with an error.
func (a *Applier) Apply(ctx context.Context, p Prepared, undoFile string) (string, error) {
	if undoFile == "" {
		if err := os.MkdirAll(UndoDir, 0o700); err != nil {
			return "", fmt.Errorf("create the directory for the undo file: %w; choose another file with --save", err)
		}
		undoFile = filepath.Join(UndoDir, "undo-setup-"+time.Now().UTC().Format("20060102T150405Z")+".xml")
	}
	if err := safefile.WriteNew(undoFile, []byte(p.patch.UndoText())); err != nil {
		return "", fmt.Errorf("nothing was written: save the undo file: %w; choose another file with --save", err)
	}
	if len(p.patch.batches(a.BatchSize)) > 1 { // this process may be killed before it can report an error
		a.progress("writing in batches; if interrupted, run the same command again, "+
			"or roll back with 'nova-evac setup --undo %s'",
			undoFile)
	}
	err := a.Write(ctx, p.patch)
	_, isPartial := errors.AsType[*partialError](err)
	switch {
	case isPartial:
		return undoFile, fmt.Errorf("%w; to roll back what was written, run 'nova-evac setup --undo %s'", err, undoFile)
	case !MayHaveWritten(err):
		_ = os.Remove(undoFile) // there is nothing to undo
		return "", err
	case err != nil:
		return undoFile, fmt.Errorf("%w; if the changes were written anyway, "+
			"roll them back with 'nova-evac setup --undo %s'", err, undoFile)
	}
	return undoFile, nil
}

// MayHaveWritten reports whether a Write or Revert with this result may have changed the cluster.
func MayHaveWritten(err error) bool {
	_, isPartial := errors.AsType[*partialError](err)
	return isPartial || !errors.Is(err, store.ErrConflict)
}

func (a *Applier) progress(format string, args ...any) {
	if a.Progress != nil {
		a.Progress(fmt.Sprintf(format, args...))
	}
}

// partialError means that only the first batches of a patch were written.
type partialError struct {
	written, total int
	err            error
}

func (e *partialError) Error() string {
	return fmt.Sprintf("stopped after batch %d of %d: %v. "+
		"Run the same command again to continue", e.written, e.total, e.err)
}

func (e *partialError) Unwrap() error { return e.err }

// Write applies a patch to the cluster in batches, and lets the cluster settle between them. The error wraps
// store.ErrConflict if the configuration was changed concurrently.
func (a *Applier) Write(ctx context.Context, patch Patch) error {
	batches := patch.batches(a.BatchSize)
	settle := func() error { return nil }
	if len(batches) > 1 && IsLive() {
		before, _, err := cluster.Pacemaker{}.Snapshot(ctx)
		if err != nil {
			return err
		}
		settle = func() error { return waitUntilSettled(ctx, before) }
	}
	for n, batch := range batches {
		err := a.writeBatch(ctx, batch)
		switch {
		case err != nil && n > 0:
			return &partialError{n, len(batches), err}
		case errors.Is(err, store.ErrConflict):
			return fmt.Errorf("%w, and nothing was written: run the same command again", err)
		case err != nil:
			return err
		case n+1 < len(batches):
			a.progress("batch %d of %d written; waiting for the cluster to settle", n+1, len(batches))
			if err := settle(); err != nil {
				return &partialError{n + 1, len(batches), err}
			}
		}
	}
	return nil
}

// IsLive reports whether Pacemaker's tools operate on a cluster, as opposed to a CIB file, in which nothing runs.
func IsLive() bool { return os.Getenv("CIB_file") == "" }

// maxWriteAttempts bounds how often writeBatch rebases the patch because the cluster's status has changed since it was
// read. Each attempt takes a tenth of a second.
const maxWriteAttempts = 20

// writeBatch applies a patch in one transaction. If the error wraps store.ErrConflict, it has written nothing.
func (a *Applier) writeBatch(ctx context.Context, patch Patch) error {
	for range maxWriteAttempts {
		text, err := cluster.ReadCIB(ctx)
		if err != nil {
			return err
		}
		patch, err = patch.Rebase(text)
		if errors.Is(err, ErrChanged) {
			return fmt.Errorf("%w: the cluster configuration was changed concurrently", store.ErrConflict)
		}
		if err != nil {
			return err
		}
		file, err := a.tempFile("patch.xml", patch.Text())
		if err != nil {
			return err
		}
		_, code, err := tools.Run(ctx, 0, "cibadmin", "--patch", "--xml-file", file)
		switch {
		case err == nil:
			return nil
		case code != tools.ExitOld:
			return fmt.Errorf("%w: write its configuration: %w", cluster.ErrUnavailable, err)
		}
	}
	return fmt.Errorf("%w: the cluster status keeps changing", store.ErrConflict)
}

// settleTimeout is how long the cluster may work on one batch. A fence device whose BMC is unreachable takes the
// timeouts of its start and of its first monitor, on one controller after another.
const settleTimeout = 3 * time.Minute

// waitUntilSettled waits until the cluster is idle. It fails if a node that was online before has been lost.
func waitUntilSettled(ctx context.Context, before cluster.View) error {
	if err := waitUntilIdle(ctx, settleTimeout); ctx.Err() != nil {
		return errors.New("interrupted")
	} else if err != nil {
		return fmt.Errorf("the cluster did not settle; run 'crm_mon -1rf' to see why (%w)", err)
	}
	after, _, err := cluster.Pacemaker{}.Snapshot(ctx)
	if err != nil {
		return err
	}
	lost := slices.DeleteFunc(slices.Sorted(maps.Keys(before.Nodes)), func(name string) bool {
		return !before.Nodes[name].Live() || after.Nodes[name].Live()
	})
	if len(lost) > 0 {
		return fmt.Errorf("the cluster has lost %s; if it is overloaded, lower --batch-size", abridged(lost))
	}
	return nil
}

func waitUntilIdle(ctx context.Context, timeout time.Duration) error {
	_, _, err := tools.Run(ctx, timeout+tools.Timeout,
		"crm_resource", "--wait", fmt.Sprintf("--timeout=%.0fs", timeout.Seconds()))
	return err
}

// startTimeout is how long Pacemaker may take to start the new resources.
const startTimeout = time.Minute

// WaitUntilStarted waits up to a minute for the cluster to become idle. The error names the proposal's resources that
// are not running by then.
func (p Proposal) WaitUntilStarted(ctx context.Context) error {
	// An error does not prove that a resource failed: something else may keep the cluster busy.
	_ = waitUntilIdle(ctx, startTimeout)
	view, resources, err := cluster.Pacemaker{}.Snapshot(ctx)
	if err != nil {
		return err
	}
	if stopped := p.NotRunning(view, resources); len(stopped) > 0 {
		return fmt.Errorf("the cluster did not start %s. Run 'crm_mon -1rf' to see why, fix the cause, "+
			"then run 'crm_resource --cleanup'", strings.Join(stopped, ", "))
	}
	return nil
}
