// Package older has the source of older versions, out of the repository's own history, for tests of upgrades.
package older

import (
	"os"
	"os/exec"
	"testing"
)

// Commits are the versions that are in use. The first one had no packages.
var Commits = []string{"be46dcd", "2cb2d71", "71f15b9"}

// Source returns a directory with the files of a commit. If the repository lacks the commit, as a shallow
// clone does, Source skips the test; with CI=true it fails the test.
func Source(t *testing.T, commit string) string {
	t.Helper()
	if err := exec.CommandContext(t.Context(), "git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		const lacks = "the repository does not have commit %s, 'git fetch --unshallow' gets it"
		if os.Getenv("CI") == "true" {
			t.Fatalf(lacks+"; with CI=true no test may be left out", commit)
		}
		t.Skipf(lacks, commit)
	}
	dir, err := os.MkdirTemp("", "nova-evac-"+commit+"-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	archive := exec.CommandContext(t.Context(), "sh", "-c",
		`git -C "$(git rev-parse --show-toplevel)" archive "$0" | tar -x -C "$1"`, commit, dir)
	if out, err := archive.CombinedOutput(); err != nil {
		t.Fatalf("unpack commit %s: %v\n%s", commit, err, out)
	}
	return dir
}
