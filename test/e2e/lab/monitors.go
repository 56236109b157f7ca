package lab

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// StartMonitors starts the instance monitors of those nodes that lack one, with [Options.Monitors]. A boot does not.
func (l *Lab) StartMonitors(ctx context.Context, nodes ...string) error {
	_, err := l.run(ctx, shortTimeout, unix.SIGTERM, "monitor.sh", append([]string{"start"}, nodes...)...)
	return err
}

// StopMonitors ends the instance monitors of nodes.
func (l *Lab) StopMonitors(ctx context.Context, nodes ...string) error {
	_, err := l.run(ctx, shortTimeout, unix.SIGTERM, "monitor.sh", append([]string{"stop"}, nodes...)...)
	return err
}

// FillPool has those monitors find the disks of novasim's instances, by ID.
func (l *Lab) FillPool(instances []string) error {
	disks := map[string]string{}
	for _, id := range instances {
		disks[id] = ""
	}
	text, err := json.Marshal(disks)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join("/tmp/nova-evac-lab-"+l.name, "nova/state/compute-1/disks.json"), text, 0o600)
}
