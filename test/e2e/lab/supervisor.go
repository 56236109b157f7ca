package lab

import (
	"context"
	"fmt"
	"strings"
)

// theSupervisor has pgrep and pkill choose a node's supervisor and nothing else. Each child of the
// supervisor has the same command line between fork and exec, so they take the oldest process.
var theSupervisor = []string{"--oldest", "--full", "^/usr/sbin/nova-evac supervise"}

// Supervisor returns the process id of a controller's supervisor, as that node numbers its
// processes. It fails if none runs.
func (l *Lab) Supervisor(ctx context.Context, node string) (string, error) {
	pid, err := l.Exec(ctx, node, append([]string{"pgrep"}, theSupervisor...)...)
	if err != nil {
		return "", fmt.Errorf("find the supervisor of %s: %w", node, err)
	}
	return strings.TrimSpace(pid), nil
}

// SignalSupervisor sends a signal, such as "KILL", to a controller's supervisor. It fails if none runs.
func (l *Lab) SignalSupervisor(ctx context.Context, node, signal string) error {
	if _, err := l.Exec(ctx, node, append([]string{"pkill", "-" + signal}, theSupervisor...)...); err != nil {
		return fmt.Errorf("send SIG%s to the supervisor of %s: %w", signal, node, err)
	}
	return nil
}
