// Package upgrade tests that supervisors of several versions work together, as they do while a cluster is
// upgraded: one of them evacuates a host half-way, one of another version goes on.
package upgrade

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/nova-evac/nova-evac/test/support/older"
	"github.com/nova-evac/nova-evac/test/support/suite"
)

// current is the version of the working tree.
const current = "today"

// programs are the paths of the built programs, by version.
var programs = struct {
	sync.Mutex
	dir   string
	built map[string]string
}{built: map[string]string{}}

func TestMain(m *testing.M) {
	var err error
	if programs.dir, err = os.MkdirTemp("", "nova-evac-upgrade-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	os.RemoveAll(programs.dir)
	os.Exit(code)
}

// program gives the path of the program of a version, and builds it the first time.
func program(t *testing.T, version string) string {
	t.Helper()
	suite.Slow(t)
	programs.Lock()
	defer programs.Unlock()
	if path := programs.built[version]; path != "" {
		return path
	}
	source, path := "../../..", filepath.Join(programs.dir, version, "nova-evac")
	if version != current {
		source = older.Source(t, version)
	}
	// Without the directory's name in the program, Go finds in its cache what it has built before.
	run(t, source, "go", "build", "-trimpath", "-buildvcs=false", "-o", path, "./cmd/nova-evac")
	programs.built[version] = path
	return path
}

// run runs a command, which has to succeed, and gives all that it prints.
func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// supervisor is a supervisor that was started. Its standard error is its log.
type supervisor struct {
	cmd   *exec.Cmd
	ended chan struct{}
	log   lockedBuffer
}

type lockedBuffer struct {
	sync.Mutex
	bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.Lock()
	defer b.Unlock()
	return b.Buffer.Write(p)
}

func (b *lockedBuffer) String() string {
	b.Lock()
	defer b.Unlock()
	return b.Buffer.String()
}

// stop sends a signal and waits for the supervisor's end.
func (s *supervisor) stop(signal syscall.Signal) {
	_ = s.cmd.Process.Signal(signal) // it may have ended
	<-s.ended
}
