package lab

import (
	"context"

	"golang.org/x/sys/unix"
)

// StartSBD has every node run the real sbd from now on, with /dev/null as its watchdog. It restarts Pacemaker, and is for
// a lab that has no configuration yet.
func (l *Lab) StartSBD(ctx context.Context) error {
	_, err := l.run(ctx, longTimeout, unix.SIGTERM, "sbd.sh")
	return err
}
