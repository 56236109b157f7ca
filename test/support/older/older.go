// Package older has the source of older versions, out of the repository's own history, for tests of upgrades.
package older

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/nova-evac/nova-evac/test/support/suite"
)

// Previous is the commit of the last release, and PreviousVersion its version. Its programs may run beside today's.
const Previous, PreviousVersion = "26a62409", "0.9.0"

// Source returns a directory with the files of a commit. If the repository lacks the commit, as a shallow
// clone does, Source ends the test with suite.Lacks.
func Source(t *testing.T, commit string) string {
	t.Helper()
	if err := exec.CommandContext(t.Context(), "git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		suite.Lacks(t, "commit "+commit+", which 'git fetch --unshallow' gets")
	}
	dir, err := os.MkdirTemp("", "nova-evac-"+commit+"-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := Unpack(t.Context(), commit, dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Unpack writes the files of a commit into a directory.
func Unpack(ctx context.Context, commit, dir string) error {
	archive := exec.CommandContext(ctx, "sh", "-c",
		`git -C "$(git rev-parse --show-toplevel)" archive "$0" | tar -x -C "$1"`, commit, dir)
	if out, err := archive.CombinedOutput(); err != nil {
		return fmt.Errorf("unpack commit %s: %w\n%s", commit, err, out)
	}
	return nil
}
