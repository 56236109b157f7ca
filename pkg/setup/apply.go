package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker"
	"github.com/nova-evac/nova-evac/pkg/safefile"
)

// UndoDir is the default directory of the files that undo a setup.
const UndoDir = "/var/lib/nova-evac"

// Applier tests patches with Pacemaker's tools, and writes them to the live CIB.
type Applier struct {
	// Writing means that the caller intends to write. A patch that Pacemaker cannot verify is then an error.
	Writing bool
	// Note, if not nil, receives faults that the current configuration has already.
	Note func(text string)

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
// file in UndoDir. Apply returns the path of that file.
func (a *Applier) Apply(ctx context.Context, p Prepared, undoFile string) (string, error) {
	if undoFile == "" {
		if err := os.MkdirAll(UndoDir, 0o700); err != nil {
			return "", fmt.Errorf("make a directory for the file that undoes the setup: %w; name another file with --save", err)
		}
		undoFile = filepath.Join(UndoDir, "undo-setup-"+time.Now().UTC().Format("20060102T150405Z")+".xml")
	}
	if err := safefile.WriteNew(undoFile, []byte(p.patch.UndoText())); err != nil {
		return "", fmt.Errorf("nothing was written: save how to undo the setup: %w", err)
	}
	switch err := a.Write(ctx, p.patch); {
	case errors.Is(err, cib.ErrConflict):
		_ = os.Remove(undoFile) // there is nothing to undo
		return "", err
	case err != nil:
		return "", fmt.Errorf("%w; if it was written all the same, 'nova-evac setup --undo %s' undoes it", err, undoFile)
	}
	return undoFile, nil
}

// maxWriteAttempts bounds how often Write makes the patch anew because the cluster's status has changed since the last
// read. Each try takes a tenth of a second.
const maxWriteAttempts = 20

// Write applies a patch to the cluster. The error wraps cib.ErrConflict if the configuration has changed since
// the patch was made; nothing is written then.
func (a *Applier) Write(ctx context.Context, patch Patch) error {
	for range maxWriteAttempts {
		text, err := cluster.ReadCIB(ctx)
		if err != nil {
			return err
		}
		if patch, err = patch.For(text); errors.Is(err, ErrChanged) {
			return fmt.Errorf("%w: somebody changed the cluster's configuration meanwhile, and nothing was written: "+
				"run this again", cib.ErrConflict)
		} else if err != nil {
			return err
		}
		file, err := a.tempFile("patch.xml", patch.Text())
		if err != nil {
			return err
		}
		_, code, err := pacemaker.Run(ctx, 0, "cibadmin", "--patch", "--xml-file", file)
		switch {
		case err == nil:
			return nil
		case code != pacemaker.ExitOld:
			return fmt.Errorf("%w: write its configuration: %w", cluster.ErrUnavailable, err)
		}
	}
	return fmt.Errorf("%w: the cluster's status changes all the time, and nothing was written: "+
		"run this again when it is calm", cib.ErrConflict)
}

// startTimeout is how long Pacemaker may take to start the new resources.
const startTimeout = time.Minute

// WaitUntilStarted waits until the cluster is idle, for a minute at most. The error names the resources of the
// proposal that do not run then.
func (p Proposal) WaitUntilStarted(ctx context.Context) error {
	// An error does not prove that a resource failed: something else may keep the cluster busy.
	_, _, _ = pacemaker.Run(ctx, startTimeout+pacemaker.Timeout,
		"crm_resource", "--wait", fmt.Sprintf("--timeout=%.0fs", startTimeout.Seconds()))
	view, resources, err := cluster.Pacemaker{}.Snapshot(ctx)
	if err != nil {
		return err
	}
	if stopped := p.NotRunning(view, resources); len(stopped) > 0 {
		return fmt.Errorf("not started by Pacemaker: %s. 'crm_mon -1rf' shows why. "+
			"Correct that, then run 'crm_resource --cleanup'", strings.Join(stopped, ", "))
	}
	return nil
}
