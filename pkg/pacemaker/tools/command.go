package tools

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Line is an operator's command, as a parameter names it: a program, by its
// absolute path, and its arguments. No shell reads it. An empty Line is no command.
type Line []string

// ParseLine reads a Line. Spaces separate its words, and quotes
// have no meaning: a command that needs more has to be a script.
func ParseLine(text string) (Line, error) {
	words := strings.Fields(text)
	if len(words) > 0 && !filepath.IsAbs(words[0]) {
		return nil, fmt.Errorf("%q: give the absolute path of a program, and its arguments", words[0])
	}
	return words, nil
}

// Check gives an error if this machine cannot run the program.
func (l Line) Check() error {
	if len(l) == 0 {
		return nil
	}
	_, err := exec.LookPath(l[0])
	return err
}

// killTime is how long a killed program may take to end.
const killTime = time.Second

// killWithChildren has the end of a command's context kill all that the command has started. If only a script were
// killed, the program that it waits for would go on.
func killWithChildren(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = killTime
}

// Run runs the program. When ctx ends or the limit is over, it kills the program and all that the program has started.
// env has variables for the program, besides those of Environ. It returns the last lines that the program has printed,
// on either stream. An error has the last one.
func (l Line) Run(ctx context.Context, limit time.Duration, env ...string) (lines []string, err error) {
	running, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	cmd := exec.CommandContext(running, l[0], l[1:]...)
	cmd.Env = append(Environ(), env...)
	killWithChildren(cmd)
	var said tail
	cmd.Stdout, cmd.Stderr = &said, &said
	err = cmd.Run()
	lines = said.lines()
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay): // it has ended well, and left something running
		return lines, nil
	case ctx.Err() != nil:
		return lines, fmt.Errorf("%s: interrupted", l[0])
	case running.Err() != nil:
		err = fmt.Errorf("it did not end within %v", limit)
	}
	if len(lines) > 0 {
		return lines, fmt.Errorf("%s: %w: %s", l[0], err, lines[len(lines)-1])
	}
	return lines, fmt.Errorf("%s: %w", l[0], err)
}

// tail keeps the end of what is written to it.
type tail []byte

const tailSize, lineSize = 64 << 10, 1000

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	if over := len(*t) - tailSize; over > 0 {
		*t = append((*t)[:0], (*t)[over:]...)
	}
	return len(p), nil
}

// lines returns the lines that are not blank, each cut to its last lineSize bytes.
func (t *tail) lines() (lines []string) {
	for line := range strings.Lines(string(*t)) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line[max(len(line)-lineSize, 0):])
		}
	}
	return lines
}
