package monitor

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file runs a Python script in nova-compute's place: with its interpreter, user, groups, environment and root
// directory. So the script has Nova's libraries, mounts and credentials, also if those are in a container.

// prelude precedes each script. It keeps Python from importing from the working directory. It also has the script end
// itself after some seconds, because the monitor has no right to kill another user's process.
const prelude = `import sys
sys.path[:] = [directory for directory in sys.path if directory]
import signal
signal.signal(signal.SIGALRM, signal.SIG_DFL)
signal.alarm(%d)
`

// errTimeout means that a script has not ended in time.
var errTimeout error = protocol.ErrStorageHangs

// run gives a script its input as JSON, and decodes its output. It returns only when the child has ended. That can be
// long after the limit, if the child hangs in the kernel.
func (p process) run(ctx context.Context, script string, limit time.Duration, input, output any) error {
	request, err := json.Marshal(input)
	if err != nil {
		return err
	}
	words := slices.Concat(p.interpreter, []string{"-B", "-c", fmt.Sprintf(prelude, int(limit.Seconds())) + script})
	if !filepath.IsAbs(words[0]) { // as after "#!/usr/bin/env python3". Only the child has the right PATH and root.
		words = append([]string{"/usr/bin/env", "--"}, words...)
	}
	ctx, cancel := context.WithTimeout(ctx, limit+time.Second)
	defer cancel()
	var stdout, stderr boundedBuffer
	child := exec.CommandContext(ctx, words[0], words[1:]...)
	child.Env = append([]string{}, p.environment...) // nil would be the monitor's
	child.Dir, child.SysProcAttr, child.WaitDelay = "/", p.attributes(), time.Second
	child.Stdin, child.Stdout, child.Stderr = bytes.NewReader(request), &stdout, &stderr
	err = runWithoutNewPrivileges(child)
	complaint := strings.TrimSpace(stderr.kept.String())
	switch {
	case err == nil:
		return json.Unmarshal(stdout.kept.Bytes(), output)
	case ctx.Err() != nil || isEndedByAlarm(err):
		return errTimeout
	case complaint != "":
		return errors.New(complaint[strings.LastIndexByte(complaint, '\n')+1:])
	}
	return fmt.Errorf("run nova-compute's Python: %w", err)
}

// attributes changes only what differs, so a monitor that runs as nova-compute's user needs no capability.
func (p process) attributes() *syscall.SysProcAttr {
	var attributes syscall.SysProcAttr
	if p.root != nil {
		attributes.Chroot = descriptorPath(p.root)
	}
	isSameUser := int(p.user.Uid) == os.Geteuid() && int(p.user.Gid) == os.Getegid()
	if !isSameUser || !slices.Equal(p.user.Groups, numbers(ownRights().groups)) {
		attributes.Credential = &p.user
	}
	return &attributes
}

// runWithoutNewPrivileges keeps the child from gaining anything by a setuid program, also outside the monitor's unit.
func runWithoutNewPrivileges(child *exec.Cmd) error {
	ended := make(chan error)
	go func() {
		runtime.LockOSThread() // the flag is the thread's, and the thread ends with this goroutine
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			ended <- err
			return
		}
		ended <- child.Run()
	}()
	return <-ended
}

func isEndedByAlarm(err error) bool {
	var exit *exec.ExitError
	return errors.As(err, &exit) && exit.Sys().(syscall.WaitStatus).Signal() == syscall.SIGALRM
}

// boundedBuffer keeps the first maxOutputSize bytes of a child's output.
type boundedBuffer struct{ kept bytes.Buffer }

func (b *boundedBuffer) Write(text []byte) (int, error) {
	b.kept.Write(text[:min(len(text), maxOutputSize-b.kept.Len())])
	return len(text), nil
}
