package lab

import (
	"context"

	"golang.org/x/sys/unix"
)

// Storage runs storage.sh, which describes the arguments.
func (l *Lab) Storage(ctx context.Context, args ...string) error {
	_, err := l.run(ctx, shortTimeout, unix.SIGTERM, "storage.sh", args...)
	return err
}
