package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/parking"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func maintenanceCommand() *cli.Command {
	return &cli.Command{
		Name:      "maintenance",
		Usage:     "take hosts into maintenance, so that you can work on their machines; --end ends it",
		ArgsUsage: "NAME…",
		Description: "Works for a host in any state, and returns when you may switch it off. Until the maintenance ends, " +
			"Pacemaker\ndoes not fence a remote node, and nova-evac neither switches the host nor starts its " +
			"evacuation. Instances\nstay where they are: migrate them first. " +
			"Shut a full member of the cluster down cleanly.\n\n" +
			"With --end, it returns when the cluster is connected to each host whose pacemaker_remote runs.",
		Flags: append(parameterFlags(config.Login, "domain"),
			&cli.StringFlag{Name: "reason", Usage: "`TEXT` that status shows to the operator on call"},
			&cli.BoolFlag{Name: "end", Usage: "end the maintenance", DisableDefaultText: true}),
		Action: func(c *cli.Context) error {
			names, err := hostNames(c)
			if err != nil {
				return err
			}
			m := parking.Maintenance{
				Cluster: cluster.Parking{}, Disarmings: cib.Pacemaker{}, Records: cib.Pacemaker{},
				View: cluster.Pacemaker{}.View, Coverage: coverage, BeingSwitched: cluster.Pacemaker{}.BeingSwitched,
				Probe: cluster.NewPower(time.Now).Probe, Now: time.Now,
				Notice: func(text string) { fmt.Fprintln(c.App.ErrWriter, text) },
			}
			if c.Bool("end") {
				return endMaintenance(c, m, names)
			}
			return beginMaintenance(c, m, names)
		},
	}
}

func beginMaintenance(c *cli.Context, m parking.Maintenance, names []string) error {
	window := record.Disarmed{At: time.Now(), By: machine(), Reason: strings.TrimSpace(c.String("reason"))}
	if window.Reason == "" {
		return misuse("maintenance: --reason is missing: explain the maintenance to the operator on call")
	}
	nodes := map[string]string{}
	for _, name := range names { // resolve all names before changing anything
		host, err := resolveDisarmName(c, cluster.Pacemaker{}, name)
		if err == nil {
			nodes[host], err = nodeOf(c.Context, host, name)
		}
		if err != nil {
			return err
		}
	}
	if err := m.Begin(c.Context, window, nodes); err != nil {
		return fmt.Errorf("maintenance: do not switch the machines off yet: %w", err)
	}
	view, err := m.View(c.Context)
	for _, host := range slices.Sorted(maps.Keys(nodes)) {
		advice := "you may switch it off"
		if state := view.Nodes[nodes[host]]; state.Online && !state.Remote {
			advice = "it is a full member of the cluster, so shut it down cleanly before you switch it off"
		}
		fmt.Fprintf(c.App.Writer, "%s: in maintenance; %s. Afterwards: nova-evac maintenance --end %[1]s\n", host, advice)
	}
	return err
}

func endMaintenance(c *cli.Context, m parking.Maintenance, names []string) error {
	all, err := m.Disarmings.Disarmed(c.Context)
	if err != nil {
		return err
	}
	var windows []record.Disarmed
	for _, name := range names {
		window, err := findDisarmed(c.Command.Name, all, name)
		if err != nil {
			return err
		}
		windows = append(windows, window)
	}
	absent, err := m.End(c.Context, windows)
	if err != nil {
		return fmt.Errorf("maintenance: %w", err)
	}
	for _, window := range windows {
		more := ""
		if slices.Contains(absent, window.Host) {
			more = "; the cluster is not connected to it yet: see 'nova-evac status'"
		}
		fmt.Fprintf(c.App.Writer, "%s: the maintenance is over%s\n", window.Host, more)
	}
	return nil
}
