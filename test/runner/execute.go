package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"time"
)

// exitLeftOut is the exit code with which test/check.sh says that this machine cannot run a check.
const exitLeftOut = 77

// command returns the program and the arguments that run a part.
func (p part) command() []string {
	if p.place == inCheck {
		return []string{"test/check.sh", p.name}
	}
	pattern := "^" + p.name + "$"
	if p.steps != nil {
		var quoted []string
		for _, step := range p.steps {
			quoted = append(quoted, regexp.QuoteMeta(step))
		}
		pattern += "/^(" + strings.Join(quoted, "|") + ")"
	}
	if p.place == inDebian13 {
		return append([]string{"test/lab/lanes/run.sh", "trixie", "-test.run", pattern}, p.flags...)
	}
	return append([]string{"go", "test", "-vet=off", "-count=1", "-v", "-timeout=3h",
		"-exec", "setpriv --pdeathsig TERM", // the test ends with go, and its lab with the test
		"-run", pattern, "./test/" + string(p.place)}, p.flags...)
}

// execute runs a part with more variables in its environment, and writes its output to a file.
func execute(ctx context.Context, p part, logPath string, env ...string) result {
	r := result{part: p, logPath: logPath}
	if p.place != inCheck && os.Geteuid() != 0 {
		r.outcome, r.reason = leftOut, "it needs root"
		return r
	}
	began := time.Now()
	err := runLogged(ctx, p.command(), logPath, env)
	log, readErr := os.ReadFile(logPath)
	r.took, r.log = time.Since(began), string(log)
	r.outcome, r.reason = judge(p, r.log, errors.Join(err, readErr))
	return r
}

func runLogged(ctx context.Context, command []string, logPath string, env []string) error {
	log, err := os.Create(logPath)
	if err != nil {
		return fmt.Errorf("create the log: %w", err)
	}
	defer log.Close()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.Env = log, log, append(os.Environ(), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	return cmd.Run()
}

// judge returns how a part has ended, and why if it has not passed.
func judge(p part, log string, err error) (outcome, string) {
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	switch {
	case hasExited && exit.ExitCode() == exitLeftOut:
		return leftOut, strings.TrimSpace(log)
	case err != nil:
		return failed, err.Error()
	case p.place == inCheck:
		return passed, ""
	case strings.Contains(log, "--- SKIP: "+p.name+" "):
		return leftOut, "it was skipped"
	case !strings.Contains(log, "--- PASS: "+p.name+" "): // go test succeeds if its pattern matches nothing
		return failed, "there is no such test"
	}
	for _, step := range p.steps {
		if !strings.Contains(log, "--- PASS: "+p.name+"/"+step) {
			return failed, "no step that has passed begins with " + step
		}
	}
	return passed, ""
}
