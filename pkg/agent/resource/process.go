package resource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// process identifies a supervisor's process. The start time distinguishes it from a later process with the same pid.
type process struct {
	pid     int
	started string
}

func (a *ResourceAgent) pidFile() string { return filepath.Join(a.stateDir(), "supervisor.pid") }

// processes returns the live supervisors of this state_dir. One that holds the presence lock is found even if the pid
// file or the whole directory is gone. One that has just started may not hold the lock yet, but the pid file names it.
func (a *ResourceAgent) processes() ([]process, error) {
	pids, err := cluster.Holders(a.stateDir(), cluster.SupervisorPresence)
	if err != nil {
		return nil, err
	}
	var all []process
	for _, pid := range pids {
		if _, started := procStat(pid); started != "" {
			all = append(all, process{pid, started})
		}
	}
	if p, alive := a.readPidFile(); alive && !slices.Contains(all, p) {
		all = append(all, p)
	}
	return all, nil
}

// readPidFile returns the process that the pid file names. alive is false if the file is missing or belongs to another
// user, or if the process is dead or is not the supervisor.
func (a *ResourceAgent) readPidFile() (p process, alive bool) {
	if a.checkStateDir() != nil {
		return p, false
	}
	data, err := safefile.ReadOwned(a.pidFile())
	if err != nil {
		return p, false
	}
	pid, started, _ := strings.Cut(strings.TrimSpace(string(data)), " ")
	if p.pid, err = strconv.Atoi(pid); err != nil || p.pid < 2 || started == "" {
		return p, false
	}
	p.started = started
	return p, p.alive()
}

// alive reports whether the process exists and its pid has not been reused. A zombie counts as dead unless it has other
// live threads, which still hold its files and its socket.
func (p process) alive() bool {
	state, started := procStat(p.pid)
	if started != p.started {
		return false
	}
	if state != "Z" && state != "X" {
		return true
	}
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", p.pid))
	return err == nil && len(threads) > 1
}

// procStat returns a process's state, and its start time in clock ticks since boot. Both are empty if the process is
// gone.
func procStat(pid int) (state, started string) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return "", ""
	}
	stat, err := process.Stat()
	if err != nil {
		return "", ""
	}
	return stat.State, strconv.FormatUint(stat.Starttime, 10)
}

// LogMode is the mode of a newly created log file.
const LogMode = 0o640

// launch starts the supervisor in its own session. It passes the parameters through a pipe, to keep secrets out of the
// arguments and the environment. exited is closed when the supervisor exits.
func (a *ResourceAgent) launch() (p process, exited <-chan struct{}, err error) {
	if err := os.MkdirAll(filepath.Dir(a.logFile()), 0o750); err != nil {
		return p, nil, failed(ErrPerm, "log_file: %w", err)
	}
	log, err := safefile.OpenAppend(a.logFile(), LogMode)
	if err != nil {
		return p, nil, failed(ErrPerm, "log_file: %w", err)
	}
	defer log.Close()
	args := append(a.Command[1:len(a.Command):len(a.Command)], "--state-dir", a.stateDir())
	if node := a.Parameters["CRM_meta_on_node"]; node != "" {
		args = append(args, "--node", node)
	}
	cmd := exec.Command(a.Command[0], args...)
	cmd.Env = childEnv()
	cmd.Dir = "/"
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	in, stdin, err := os.Pipe() // not cmd.StdinPipe, which is closed as soon as the supervisor exits
	if err != nil {
		return p, nil, fmt.Errorf("start the supervisor: %w", err)
	}
	defer stdin.Close()
	cmd.Stdin = in
	err = cmd.Start()
	in.Close()
	if err != nil {
		return p, nil, failed(ErrInstalled, "start the supervisor: %w", err)
	}
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the log shows why it exited
		close(done)
	}()
	p.pid = cmd.Process.Pid
	_, p.started = procStat(p.pid)
	err = a.sources().Encode(stdin)
	if errors.Is(err, syscall.EPIPE) {
		err = nil // it has already exited, and the log shows why
	}
	err = cmp.Or(err, stdin.Close())
	if err == nil {
		err = writePidFile(a.pidFile(), p)
	}
	if err != nil {
		p.kill()
		return p, nil, fmt.Errorf("start the supervisor: %w", err)
	}
	return p, done, nil
}

// childEnv returns the supervisor's environment. It inherits Pacemaker's environment file, which has the proxy settings,
// and whatever the fence agents need when the supervisor asks them for a host's power.
func childEnv() []string {
	return append(tools.AgentEnviron(), "LC_ALL=C", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root")
}

// writePidFile atomically replaces the pid file.
func writePidFile(path string, p process) error {
	return safefile.Replace(path, nil, fmt.Sprintf("%d %s\n", p.pid, p.started))
}

// terminate sends SIGTERM, followed by SIGCONT in case the process is stopped.
func (p process) terminate() {
	if p.alive() {
		_ = syscall.Kill(p.pid, syscall.SIGTERM) // it may just have exited
		_ = syscall.Kill(p.pid, syscall.SIGCONT)
	}
}

// kill sends SIGKILL to the process, or to its whole group if it is the leader.
func (p process) kill() {
	if !p.alive() {
		return
	}
	target := p.pid
	if group, err := syscall.Getpgid(p.pid); err == nil && group == p.pid {
		target = -p.pid
	}
	_ = syscall.Kill(target, syscall.SIGKILL) // it may just have exited
}

// awaitExit waits until the process exits or ctx ends, and reports whether it has exited.
func (p process) awaitExit(ctx context.Context) bool {
	for p.alive() {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return !p.alive()
		}
	}
	return true
}
