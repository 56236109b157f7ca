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
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/parking"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func maintenanceCommand() *cli.Command {
	return &cli.Command{
		Name:      "maintenance",
		Usage:     "take hosts into maintenance, so that you can work on their machines; --end ends it",
		ArgsUsage: "NAME…",
		Description: "Works for a host in any state, and returns when you may switch it off. Until the maintenance ends, " +
			"the host\nis disabled in Nova, Pacemaker does not fence a remote node, and nova-evac neither switches the " +
			"host nor\nstarts its evacuation. Instances stay where they are: migrate them first. " +
			"Shut a full member of the cluster\ndown cleanly.\n\n" +
			"With --end, it enables the host again, unless an operator has disabled it. It returns when the cluster is\n" +
			"connected to each host whose pacemaker_remote runs.",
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
				View: cluster.Pacemaker{}.View, Coverage: cluster.Pacemaker{}.Coverage,
				BeingSwitched: cluster.Pacemaker{}.BeingSwitched,
				Probe:         cluster.NewPower(time.Now).Probe, Now: time.Now,
				Notice: func(text string) { fmt.Fprintln(c.App.ErrWriter, text) },
			}
			m.Nova, m.Directory, m.NovaErr = maintenanceNova(c)
			if c.Bool("end") {
				return endMaintenance(c, m, names)
			}
			return beginMaintenance(c, m, names)
		},
	}
}

// maintenanceNova creates the client of Nova, and the means to resolve names against its services.
func maintenanceNova(c *cli.Context) (parking.Nova, func([]nova.Service) hostname.Directory, error) {
	cfg, err := load(c)
	if err != nil {
		return nil, nil, err
	}
	client, err := connect(cfg, "shell")
	if err != nil {
		return nil, nil, err
	}
	return client, func(services []nova.Service) hostname.Directory {
		return hostname.NewDirectory(services, cfg.Supervisor.Domain, history.ClockOf(client.Skew()))
	}, nil
}

// resolveMaintenanceName is resolveDisarmName. If Nova does not resolve the name, it also accepts a full member that the
// hook covers.
func resolveMaintenanceName(c *cli.Context, name string) (string, error) {
	host, err := resolveDisarmName(c, cluster.Pacemaker{}, name)
	if err == nil {
		return host, nil
	}
	covered, _ := cluster.Pacemaker{}.Coverage(c.Context) // without it, the first error stands
	if node := hostname.NodeOf(slices.Sorted(maps.Keys(covered.Nodes)), name); node != "" {
		return node, nil
	}
	return "", err
}

func beginMaintenance(c *cli.Context, m parking.Maintenance, names []string) error {
	window := record.Disarmed{At: time.Now(), By: machine(), Reason: strings.TrimSpace(c.String("reason"))}
	if window.Reason == "" {
		return misuse("maintenance: --reason is missing: explain the maintenance to the operator on call")
	}
	nodes := map[string]string{}
	for _, name := range names { // resolve all names before changing anything
		host, err := resolveMaintenanceName(c, name)
		if err == nil {
			nodes[host], err = nodeOf(c.Context, host, name)
		}
		if err != nil {
			return err
		}
	}
	inNova, err := m.Begin(c.Context, window, nodes)
	if err != nil {
		return fmt.Errorf("maintenance: do not switch the machines off yet: %w", err)
	}
	view, err := m.View(c.Context)
	for _, host := range slices.Sorted(maps.Keys(nodes)) {
		printNotes(c, host, notesAtBeginning(inNova[host]))
		advice := "you may switch it off"
		if state := view.Nodes[nodes[host]]; state.Online && !state.Remote {
			advice = "it is a full member of the cluster, so shut it down cleanly before you switch it off"
		}
		fmt.Fprintf(c.App.Writer, "%s: in maintenance; %s. Afterwards: nova-evac maintenance --end %[1]s\n", host, advice)
	}
	if err == nil {
		warnOfQuorum(c, m, view)
	}
	return err
}

// warnOfQuorum warns if the cluster would lose its majority without the full members that are in maintenance.
func warnOfQuorum(c *cli.Context, m parking.Maintenance, view cluster.View) {
	windows, _ := m.Disarmings.Disarmed(c.Context) // they have just been written
	var leaving []string
	for _, window := range windows {
		if window.Parks {
			leaving = append(leaving, window.Host)
		}
	}
	online, _ := view.CountMembers(nil)
	if staying, members := view.CountMembers(leaving); staying < online && 2*staying <= members {
		fmt.Fprintf(c.App.Writer, "WARNING: without the hosts in maintenance, %d of %d controllers run. "+
			"The cluster would lose its quorum, and recover no host. Do not shut them all down.\n", staying, members)
	}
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
	absent, inNova, err := m.End(c.Context, windows)
	if err != nil {
		return fmt.Errorf("maintenance: %w", err)
	}
	for _, window := range windows {
		printNotes(c, window.Host, notesAtEnd(inNova[window.Host]))
		more := ""
		if slices.Contains(absent, window.Host) {
			more = "; the cluster is not connected to it yet: see 'nova-evac status'"
		}
		fmt.Fprintf(c.App.Writer, "%s: the maintenance is over%s\n", window.Host, more)
	}
	return nil
}
