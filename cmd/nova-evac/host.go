package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

func hostCommand() *cli.Command {
	return &cli.Command{
		Name:      "host",
		Usage:     "evacuate failed hosts manually, and show the progress",
		ArgsUsage: "NAME…",
		Description: "NAME is the host's name in Nova. A host that may still be on is refused; " +
			"--fence powers it off first.\n" +
			"If supervisors run in the cluster, they evacuate the host with their own settings, " +
			"and this command shows the\n" +
			"progress. Otherwise this command evacuates the host itself; if you interrupt it, " +
			"run it again to continue.\n" +
			"The command lists the instances that may lose a local disk. On a terminal, it then asks.",
		Flags: append(evacuationFlags(), yesFlag,
			&cli.BoolFlag{Name: "fence", Usage: "have Pacemaker power the hosts off first", DisableDefaultText: true},
			&cli.BoolFlag{Name: "i-have-powered-it-off", Usage: "confirm that the hosts are off; if one is still " +
				"running, its instances can corrupt their disks (split brain)",
				DisableDefaultText: true},
			&cli.BoolFlag{Name: "detach", Usage: "hand the evacuation to the supervisors, " +
				"and return immediately", DisableDefaultText: true}),
		Action: evacuateManually,
	}
}

// evacuateManually records the hosts and shows the progress. If no supervisor is running, it also evacuates them
// itself.
func evacuateManually(c *cli.Context) error {
	names, err := hostNames(c)
	if err != nil {
		return err
	}
	conn, err := openConnections(c)
	if err != nil {
		return err
	}
	// Check for a supervisor first: without one, --detach would leave the work undone.
	view, err := conn.members.View(c.Context)
	if err != nil {
		return err
	}
	supervisorRuns := operator.IsSupervised(view)
	if c.Bool("detach") && !supervisorRuns {
		return refused("no supervisor is running, so nothing would be evacuated with --detach; start the " +
			"nova-evacuate resource, or omit --detach to evacuate from this shell")
	}
	if err := checkPolicy(c, conn.cfg, supervisorRuns); err != nil {
		return err
	}
	if err := conn.prepareEvacuation(c, view, names); err != nil {
		return err
	}
	manual := conn.manualEvacuation()
	manual.PoweredOff = c.Bool("i-have-powered-it-off")
	var order []string
	for _, name := range names {
		r, err := manual.Record(c.Context, name)
		if err != nil {
			return err
		}
		order = append(order, r.Host)
	}
	if c.Bool("detach") {
		fmt.Fprintf(c.App.Writer, "recorded: %s; 'nova-evac status' shows the progress\n", strings.Join(order, ", "))
		return nil
	}
	f := follower{records: conn.records, order: order, out: c.App.Writer, display: newDisplay(c.App.Writer),
		live: func(ctx context.Context) []status.Host { return querySupervisor(ctx, conn.cfg.StateDir, false).Hosts }}
	if supervisorRuns {
		return f.follow(c.Context)
	}
	return conn.evacuateLocally(c, f)
}

// prepareEvacuation checks the hosts, has the operator confirm the disks at stake, and carries out --fence.
func (conn connections) prepareEvacuation(c *cli.Context, view cluster.View, names []string) error {
	p := operator.Preparation{
		Commands: conn.operator(), Manual: conn.manualEvacuation(), Policy: conn.cfg.Supervisor.Policy,
		MayEvacuate: conn.nova.MayEvacuate, View: view, Power: conn.power,
		Off: func(ctx context.Context, node string) error {
			fmt.Fprintf(c.App.Writer, "%s: being fenced\n", node)
			_, err := supervisor.Fence(ctx, conn.power, cluster.Pacemaker{}.View, node)
			return err
		},
		Warn: func(text string) { fmt.Fprintf(c.App.ErrWriter, "nova-evac: %s\n", text) },
	}
	stakes, err := p.Check(c.Context, names, c.Bool("fence"))
	if err != nil {
		return withRefusalCode(err)
	}
	if err := confirmDiskStakes(c, stakes); err != nil || !c.Bool("fence") {
		return err
	}
	if conn.power == nil {
		return misuse("host: --fence needs a cluster, and cannot be used with a records file")
	}
	for _, name := range names { // all of them first: each record waits for Nova
		if err := p.Fence(c.Context, name); err != nil {
			return withRefusalCode(err)
		}
	}
	return nil
}

// withRefusalCode has a refusal exit with exitFailed, also if the command is interrupted meanwhile.
func withRefusalCode(err error) error {
	if errors.As(err, new(operator.RefusalError)) {
		return refused("%w", err)
	}
	return err
}
