package lab

import (
	"context"

	"golang.org/x/sys/unix"
)

// KillMidMonitor cuts a controller's power while a compute host, whose connection has to run there, has
// got half a monitor. Before Pacemaker 3 the host's pacemaker_remote then answers nobody for a minute.
func (l *Lab) KillMidMonitor(ctx context.Context, controller, host string) error {
	_, err := l.run(ctx, shortTimeout, unix.SIGTERM, "kill-mid-monitor.sh", controller, host)
	return err
}
