package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
)

func acknowledgeCommand() *cli.Command {
	return &cli.Command{
		Name:      "acknowledge",
		Usage:     "end the warnings of past failures, such as drills, on all controllers",
		ArgsUsage: "NAME…",
		Description: "NAME is a compute host or a controller. Its failures until now no longer warn in status, check and " +
			"the alerts,\nalso not as part of a series. Its next failure warns again.\n\n" +
			"The reports keep the failures, and they still count towards the parameter flapping. " +
			"A machine that is still\ndown keeps its alert.",
		Flags: append(parameterFlags("records", "state_dir"),
			&cli.BoolFlag{Name: "all", DisableDefaultText: true, Usage: "the failures of all machines, and a cold start"}),
		Action: runAcknowledge,
	}
}

func runAcknowledge(c *cli.Context) error {
	if c.Bool("all") == c.Args().Present() {
		return misuse("acknowledge: name the machines, or use --all")
	}
	b, err := openBackend(c.String("records"))
	if err != nil {
		return err
	}
	view, err := b.members.View(c.Context)
	if err != nil {
		return err
	}
	if !view.Quorum {
		return refused("acknowledge: this controller has no quorum, so the others would not learn of it")
	}
	machines := []string{record.AllHosts}
	if !c.Bool("all") {
		account := (&accountant{c: c}).query(c.Context, false)
		if machines, err = failedMachines(c.Args().Slice(), account, view); err != nil {
			return err
		}
	}
	now := time.Now()
	err = store.ModifyNote(c.Context, b.records, status.AcknowledgedNote, func(old string) string {
		all := status.ParseAcknowledged(old)
		for _, name := range machines {
			all.Add(name, now)
		}
		return all.Encode()
	})
	if err != nil {
		return err
	}
	for _, name := range machines {
		if name == record.AllHosts {
			name = "all machines"
		}
		fmt.Fprintf(c.App.Writer, "%s: the failures until %s are acknowledged\n", name, record.FormatTime(now))
	}
	return nil
}

// failedMachines returns the names under which the machines' failures are reported. It accepts one of which this
// controller knows no failure, because another controller may.
func failedMachines(names []string, account control.Response, view cluster.View) (machines []string, _ error) {
	var failed, hosts, controllers []hostname.Names
	for _, f := range account.Warnings.Failed {
		failed = append(failed, hostname.Names{Host: f.Host})
	}
	if account.Census != nil {
		for _, name := range account.Census.Names {
			hosts = append(hosts, hostname.Names{Host: name})
		}
	}
	for name, node := range view.Nodes {
		if !node.Remote {
			controllers = append(controllers, hostname.Names{Host: name})
		}
	}
	for _, name := range names {
		var matches []string
		for _, known := range [][]hostname.Names{failed, hosts, controllers} {
			for _, n := range hostname.Pick(known, name) {
				matches = append(matches, known[n].Host)
			}
			if len(matches) > 0 {
				break
			}
		}
		slices.Sort(matches)
		switch {
		case len(matches) == 0:
			return nil, refused("acknowledge: %s: no such machine; 'nova-evac status' lists the failures", name)
		case len(matches) > 1:
			return nil, refused("acknowledge: %s: use one of these names: %s", name, strings.Join(matches, ", "))
		}
		machines = append(machines, matches[0])
	}
	return machines, nil
}
