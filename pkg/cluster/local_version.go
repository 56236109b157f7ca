package cluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"time"
)

// versionTimeout limits how long a program may take to print its version.
const versionTimeout = 5 * time.Second

// releaseVersion matches what `nova-evac version` prints from release 0.1.0 on. Earlier builds print the name of a
// commit, or "development".
var releaseVersion = regexp.MustCompile(`^nova-evac v?\d+\.\d+`)

// PredatesRelease reports whether the named member runs a build from before release 0.1.0, and returns its process
// ID. It reports false if the version cannot be determined.
//
// Without a cluster there is no VersionAttribute, so this runs the `version` command of the member's executable,
// which /proc provides even after an upgrade has replaced the file. Only this user's processes are members.
func (l Local) PredatesRelease(ctx context.Context, name string) (pid int, older bool) {
	pids, err := Holders(l.Dir, name)
	if err != nil || len(pids) == 0 {
		return 0, false
	}
	pid = pids[0]
	executable := fmt.Sprintf("/proc/%d/exe", pid)
	theirs, _ := os.Stat(executable)
	if ours, _ := os.Stat("/proc/self/exe"); os.SameFile(ours, theirs) { // false if either is nil
		return pid, false
	}
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, executable, "version")
	cmd.Args[0] = "nova-evac" // the name selects the program's role
	out, err := cmd.Output()
	return pid, err == nil && bytes.HasPrefix(out, []byte("nova-evac ")) && !releaseVersion.Match(out)
}
