package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/pkg/agent/depart"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file has the commands that systemd runs for parking.

func departCommand() *cli.Command {
	return &cli.Command{
		Name:  "depart",
		Usage: "park this host (run it just before pacemaker_remote stops)",
		Description: "Bans the cluster's connection to this host, and waits up to 90 seconds until that is closed. " +
			"Pacemaker then does\nnot fence the host while it is away. A supervisor unparks it when " +
			"pacemaker_remote runs again.\n\n" +
			"If the connection is open but its controller does not answer, depart first waits for a controller. " +
			"That can hold a\nshutdown up for 25 minutes. To shorten the wait, as on batteries, set TimeoutStopSec " +
			"in a drop-in for\npacemaker_remote.service, or under Kolla for nova-evac-depart.service. " +
			"The wait ends when the\nconnection has been closed for five minutes. " +
			"A host without a connection does not wait.",
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return misuse("depart: unexpected argument %q: it parks only this host", c.Args().First())
			}
			jobs, _, _ := tools.Run(c.Context, 0, "systemctl", "list-jobs", "--no-legend") // without it, no reboot is announced
			host := struct {
				cluster.Pacemaker
				cluster.Parking
			}{}
			// pacemaker_remote.service discards its standard error.
			notify := func(text string) { fmt.Fprintf(c.App.Writer, "nova-evac depart: %s\n", text) }
			leave := depart.Leave{Why: depart.DepartureOf(string(jobs)), Token: rand.Text(), Notify: notify}
			if depart.IsShuttingDown(string(jobs)) {
				leave.ShutdownAge = shutdownAge(c.Context)
			}
			node, err := depart.Run(c.Context, host, leave)
			switch {
			case errors.Is(err, depart.ErrNotConnected):
				fmt.Fprintf(c.App.Writer, "nothing to do: %v\n", err)
			case err != nil:
				return fmt.Errorf("depart: this host may not be parked: %w", err)
			default:
				fmt.Fprintf(c.App.Writer, "%s: parked\n", node)
			}
			return nil
		},
	}
}

// shutdownAge returns the time since this machine's shutdown began, or zero if that is unknown. systemd counts its
// limit for a shutdown from then, and stops multi-user.target first.
func shutdownAge(ctx context.Context) time.Duration {
	out, _, _ := tools.Run(ctx, 0, "systemctl", "show", "--value", "--property", "ActiveExitTimestampMonotonic",
		"multi-user.target")
	began, _ := strconv.ParseInt(strings.TrimSpace(string(out)), 10, 64)
	var now unix.Timespec
	if began == 0 || unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) != nil {
		return 0
	}
	return max(0, time.Duration(now.Nano())-time.Duration(began)*time.Microsecond)
}

// keepParkedInterval is short, because a controller that joins a waiting DC may complete its quorum within seconds.
const keepParkedInterval = 500 * time.Millisecond

func keepParkedCommand() *cli.Command {
	return &cli.Command{
		Name:  "keep-parked",
		Usage: "keep a cluster that starts from fencing parked hosts (run it with pacemaker)",
		Description: "Enters the parked hosts in the cluster's status, and exits when the cluster has quorum. " +
			"Run it on every\ncontroller, as soon as Pacemaker starts there.",
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return misuse("keep-parked: unexpected argument %q", c.Args().First())
			}
			reported := false
			for range loop.Every(c.Context, keepParkedInterval, loop.Immediately) {
				settled, err := cluster.Parking{}.KeepParked(c.Context)
				if settled {
					break
				}
				if err != nil && !tools.Away(err) && !reported && c.Context.Err() == nil {
					fmt.Fprintf(c.App.ErrWriter, "nova-evac keep-parked: %v; retrying\n", err)
					reported = true
				}
			}
			return nil // also if Pacemaker is stopped first
		},
	}
}
