package lab

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// supervisorLine matches the command line of a supervisor.
const supervisorLine = "^/usr/sbin/nova-evac supervise"

// supervisorSelector has pgrep and pkill choose a node's supervisor and nothing else. Each child of the
// supervisor has the same command line between fork and exec, so they take the oldest process.
var supervisorSelector = []string{"--oldest", "--full", supervisorLine}

// Supervisor returns the process id of a controller's supervisor, as that node numbers its
// processes. It fails if none runs.
func (l *Lab) Supervisor(ctx context.Context, node string) (string, error) {
	pid, err := l.Exec(ctx, node, append([]string{"pgrep"}, supervisorSelector...)...)
	if err != nil {
		return "", fmt.Errorf("find the supervisor of %s: %w", node, err)
	}
	return strings.TrimSpace(pid), nil
}

// WaitOneSupervisor fails if a controller has no supervisor, or more than one. It waits, because a
// child looks like a second supervisor for a moment.
func (l *Lab) WaitOneSupervisor(ctx context.Context, node string) error {
	return Wait(ctx, time.Minute, node+" to have one supervisor", func(ctx context.Context) error {
		out, err := l.Exec(ctx, node, "pgrep", "--full", supervisorLine)
		if pids := strings.Fields(out); err == nil && len(pids) != 1 {
			return fmt.Errorf("it has the processes %v", pids)
		}
		return err
	})
}

// SignalSupervisor sends a signal, such as "KILL", to a controller's supervisor. It fails if none runs.
func (l *Lab) SignalSupervisor(ctx context.Context, node, signal string) error {
	if _, err := l.Exec(ctx, node, append([]string{"pkill", "-" + signal}, supervisorSelector...)...); err != nil {
		return fmt.Errorf("send SIG%s to the supervisor of %s: %w", signal, node, err)
	}
	return nil
}
