package lab

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// NoSBD is the watchdog timeout of an emulated machine that runs no sbd.
const NoSBD time.Duration = 0

// Emulate replaces nodes with compute hosts that have their own kernel and watchdog, and waits until Pacemaker runs on
// them. They get nova-evac-compute from the directory packages, and run diskless sbd with the watchdog timeout sbd.
// The lab must have no configuration yet, and novasim must have a host of each name.
func (l *Lab) Emulate(ctx context.Context, packages string, sbd time.Duration, nodes ...string) error {
	var args []string
	if sbd != NoSBD {
		args = []string{"--sbd", strconv.Itoa(int(sbd / time.Second))}
	}
	args = append(args, packages)
	_, err := l.run(ctx, upTimeout, unix.SIGTERM, "kernel/emulate.sh", append(args, nodes...)...)
	return err
}

// EmulateWithKCS is [Lab.Emulate] for one node without sbd, whose kernel reaches OpenIPMI's simulator. The port of that
// BMC is 1000 above the one of [Options.IPMI].
func (l *Lab) EmulateWithKCS(ctx context.Context, packages, node string) error {
	_, err := l.run(ctx, upTimeout, unix.SIGTERM, "kernel/emulate.sh", "--kcs", packages, node)
	return err
}

// Resets returns how often an emulated machine was reset by its watchdog or its kernel. Power cuts do not count.
func (l *Lab) Resets(node string) (int, error) {
	events, err := os.ReadFile(filepath.Join("/tmp/nova-evac-lab-"+l.name, "nodes", node, "qemu.log"))
	return bytes.Count(events, []byte(`"guest-reset"`)), err
}
