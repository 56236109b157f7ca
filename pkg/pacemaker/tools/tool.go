// Package tools runs Pacemaker's command line tools, and the commands of operators.
package tools

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Timeout bounds a call of a tool by default. The tools' own bounds are 30 seconds and
// more, longer than most actions of an agent may take.
const Timeout = 10 * time.Second

// Exit codes of the tools that a caller tells apart (crm_exit_t in Pacemaker's
// include/crm/common/results.h).
const (
	exitRights   = 4   // CRM_EX_INSUFFICIENT_PRIV: crm_mon may not ask as this user
	ExitConfig   = 78  // CRM_EX_CONFIG: attrd_updater has no such attribute, crm_verify finds fault
	exitNoDaemon = 102 // CRM_EX_DISCONNECT: no daemon runs, or none for this user
	ExitOld      = 103 // CRM_EX_OLD: the CIB is newer than what a patch was made for
	ExitNoSuch   = 105 // CRM_EX_NOSUCH: the XPath matches nothing
	ExitQuorum   = 106 // CRM_EX_QUORUM: this partition has no quorum
	ExitExists   = 108 // CRM_EX_EXISTS: an element of this id is there already
)

// Run calls a tool, and returns its output and its exit code, or -1 if there is none. The
// error has the first line of the tool's standard error. A timeout of 0 means Timeout.
func Run(ctx context.Context, timeout time.Duration, name string, args ...string) (out []byte, code int, err error) {
	out, _, code, err = run(ctx, timeout, nil, name, args...)
	return out, code, err
}

// Feed calls a tool with input that must not be among its arguments. The error is that of Run.
func Feed(ctx context.Context, input, name string, args ...string) error {
	_, _, _, err := run(ctx, Timeout, strings.NewReader(input), name, args...)
	return err
}

// RunAgent runs a fence agent as the fencer does, with its parameters on standard input. It returns the agent's output and
// its exit code, or -1 if there is none. stderr may quote a password.
func RunAgent(ctx context.Context, timeout time.Duration, agent, input string) (out, stderr []byte, code int) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, agent)
	// Only under this name does an agent turn its own timeouts of a few seconds off (fence-agents 4.7, fencing.py).
	cmd.Env = append(AgentEnviron(), "PCMK_service=pacemaker-fenced")
	cmd.Stdin = strings.NewReader(input)
	killWithChildren(cmd)
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL // nothing else would limit the agent once this process has ended
	var said bytes.Buffer
	cmd.Stderr = &said
	out, _ = cmd.Output()
	return out, said.Bytes(), cmd.ProcessState.ExitCode()
}

// verifyTime bounds a run of crm_verify. For 300 remote nodes a run takes 3 s of CPU (2.1.5).
const verifyTime = time.Minute

// Verify has crm_verify check the CIB in a file, and gives its errors and
// warnings, one line each. The exit code does not tell errors from warnings.
func Verify(ctx context.Context, file string) (findings []string, err error) {
	_, said, code, err := run(ctx, verifyTime, nil, "crm_verify", "-VV", "--xml-file", file)
	if code != ExitConfig {
		return nil, err
	}
	for line := range strings.Lines(string(said)) {
		findings = append(findings, strings.TrimSpace(line))
	}
	return append(findings, "crm_verify: not valid"), nil
}

func run(ctx context.Context, timeout time.Duration, input io.Reader, name string,
	args ...string) (out, said []byte, code int, err error) {
	if timeout == 0 {
		timeout = Timeout
	}
	caller := ctx
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if deadline, limited := caller.Deadline(); limited && time.Until(deadline) < timeout {
		timeout = time.Until(deadline).Round(10 * time.Millisecond)
	}
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env, cmd.Stdin = Environ(), input
	cmd.WaitDelay = time.Second
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err = cmd.Run(); err == nil {
		return stdout.Bytes(), stderr.Bytes(), 0, nil
	}
	code = -1
	var exit *exec.ExitError
	switch {
	case errors.Is(caller.Err(), context.Canceled):
		err = errors.New("interrupted")
	case ctx.Err() != nil:
		err = fmt.Errorf("no answer within %v", timeout)
	case errors.As(err, &exit):
		code = exit.ExitCode()
		line, _, _ := strings.Cut(strings.TrimSpace(stderr.String()), "\n")
		if line == "" && code == exitNoDaemon { // crm_mon prints its error into the XML on standard output
			line = "not connected to the cluster: Pacemaker is not running here, or no controller has connected to this " +
				"remote node"
		}
		if line != "" {
			err = fmt.Errorf("%w: %s", err, strings.TrimPrefix(line, name+": "))
		}
	}
	return nil, stderr.Bytes(), code, fmt.Errorf("%s: %w", name, err)
}

// Away reports whether a tool has failed because this machine has no Pacemaker, or none for this user.
func Away(err error) bool {
	var exit *exec.ExitError
	return errors.Is(err, exec.ErrNotFound) ||
		errors.As(err, &exit) && (exit.ExitCode() == exitRights || exit.ExitCode() == exitNoDaemon)
}

// Environ is the environment for Pacemaker's tools and for other child processes. It has
// no variable in which a password can be, such as the shell's OS_PASSWORD or an agent's
// OCF_RESKEY_password.
func Environ() []string {
	env := []string{"LC_ALL=C"}
	for _, kv := range os.Environ() {
		name, _, _ := strings.Cut(kv, "=")
		if name == "PATH" || name == "HOME" || strings.HasPrefix(name, "PCMK_") || strings.HasPrefix(name, "CIB_") {
			env = append(env, kv)
		}
	}
	return env
}

// AgentEnviron is the environment for a fence agent. The fencer passes on all of Pacemaker's environment file, and an
// agent may depend on any of it, such as REQUESTS_CA_BUNDLE. Only our own credentials and parameters are left out.
func AgentEnviron() []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "OS_") || strings.HasPrefix(variable, "OCF_RESKEY_")
	})
}
