package lab

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// The values of [Options.ControlPlane].
const (
	Separate       = "separate"       // three remote nodes are the compute hosts
	Hyperconverged = "hyperconverged" // the controllers are
)

// Query returns the rows of a query of the cell's database, as a controller's node of Galera has it. NULL is "NULL".
func (l *Lab) Query(ctx context.Context, controller, query string) (rows [][]string, err error) {
	out, err := l.run(ctx, shortTimeout, unix.SIGTERM, "plane/node.sh", "sql", controller, query)
	for line := range strings.Lines(out) {
		rows = append(rows, strings.Split(strings.TrimSuffix(line, "\n"), "\t"))
	}
	return rows, err
}

// RestartNova restarts all of Nova's services on a node of a lab with [Options.ControlPlane]. Guests keep running.
func (l *Lab) RestartNova(ctx context.Context, node string) error {
	_, err := l.run(ctx, longTimeout, unix.SIGTERM, "plane/node.sh", "restart", node)
	return err
}

// RemovedGuests returns the instance of each domain that a host's monitor has removed, with [Options.Monitors].
func (l *Lab) RemovedGuests(host string) ([]string, error) {
	out, err := os.ReadFile(filepath.Join("/tmp/nova-evac-lab-"+l.name, "nova/state", host, "removed"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return strings.Fields(string(out)), err
}
