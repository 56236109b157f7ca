package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/maintenance"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/supervisor/parking"
)

func maintenanceCommand() *cli.Command {
	return &cli.Command{
		Name:      "maintenance",
		Usage:     "prepare hosts so that you may switch them off; --migrate empties them first",
		ArgsUsage: "NAME…",
		Description: "Works for a host in any state, and returns when you may switch it off. Until the maintenance ends, " +
			"the host\nis disabled in Nova, Pacemaker does not fence a remote node, and nova-evac neither switches the " +
			"host nor\nstarts its evacuation. Instances stay where they are, unless you use --migrate. " +
			"Shut a full member\nof the cluster down cleanly.\n\n" +
			"With --migrate, it says what will move, disables the hosts, and live-migrates their running instances. " +
			"The\nhosts stay protected until all are empty. If a guest remains, it names the cause, and no maintenance " +
			"begins.\nIt stops when its migrations do harm. Remove the cause, and repeat the command. An instance with a " +
			"local disk\nmoves only with --copy-local-disks. A migration is aborted if it sends nothing, or does not " +
			"converge while\nother guests wait. It gets a second try after them, under Nova's own limits.\n\n" +
			"With --end, it enables the host again, unless an operator has disabled it. It returns when the cluster is\n" +
			"connected to each host whose pacemaker_remote runs. A fenced host that is off is powered on after its\n" +
			"evacuation, unless you hold it, or power_on=never is set.\n\n" +
			"With --move-back, it waits until the hosts are protected, and live-migrates back the instances that their " +
			"last\ndrain has moved. It skips those that have moved since. Repeat the command on any controller to continue.",
		Flags: slices.Concat(parameterFlags(config.Login, "domain", "records", "state_dir"), []cli.Flag{
			&cli.StringFlag{Name: "reason", Usage: "`TEXT` that status shows to the operator on call"},
			&cli.BoolFlag{Name: "end", Usage: "end the maintenance, or the drain", DisableDefaultText: true},
			&cli.BoolFlag{Name: "move-back", Usage: "return the drained instances to the hosts, usually with --end",
				DisableDefaultText: true},
			&cli.BoolFlag{Name: "migrate", Usage: "first empty the hosts; the options below need this, or --move-back",
				DisableDefaultText: true},
		}, drainFlags()),
		Action: func(c *cli.Context) error {
			names, err := hostNames(c)
			if err != nil {
				return err
			}
			if err := checkDrainFlags(c); err != nil {
				return err
			}
			m := maintenance.Command{
				Cluster: cluster.Parking{}, Disarmings: store.Pacemaker{}, Records: store.Pacemaker{},
				View: cluster.Pacemaker{}.View, Coverage: cluster.Pacemaker{}.Coverage,
				BeingSwitched: cluster.Pacemaker{}.BeingSwitched,
				Probe:         cluster.NewPower(time.Now).Probe, Now: time.Now,
				Notice: func(text string) { fmt.Fprintln(c.App.ErrWriter, text) },
			}
			if c.IsSet("records") { // without a cluster there are only drains
				m.Disarmings, m.Records = &store.Memory{}, &store.Memory{}
				m.Coverage = func(context.Context) (cluster.Coverage, error) { return cluster.Coverage{}, nil }
			}
			if c.Bool("migrate") {
				return drainHosts(c, m, names)
			}
			if c.Bool("move-back") {
				return moveBack(c, m, names)
			}
			m.Nova, m.Directory, m.NovaErr = maintenanceNova(c)
			if c.Bool("end") {
				return endMaintenance(c, c.App.Writer, m, names)
			}
			return beginMaintenance(c, m, names)
		},
	}
}

// maintenanceNova creates the client of Nova, and the means to resolve names against its services.
func maintenanceNova(c *cli.Context) (maintenance.Nova, func([]nova.Service) hostname.Directory, error) {
	cfg, err := load(c)
	if err != nil {
		return nil, nil, err
	}
	client, err := connect(cfg, "shell")
	if err != nil {
		return nil, nil, err
	}
	return client, directoryOf(cfg, client), nil
}

func directoryOf(cfg config.Config, client *nova.Client) func([]nova.Service) hostname.Directory {
	return func(services []nova.Service) hostname.Directory {
		return hostname.NewDirectory(services, cfg.Supervisor.Domain, history.ClockOf(client.Skew()))
	}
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

// maintenanceRequest is what an operator has asked for. nodes is as in maintenance.Command.Begin.
type maintenanceRequest struct {
	reason string
	nodes  map[string]string
}

func (r maintenanceRequest) window() record.Disarmed {
	return record.Disarmed{At: time.Now(), By: machine(), Reason: r.reason}
}

// readMaintenanceRequest resolves all names, before anything is changed.
func readMaintenanceRequest(c *cli.Context, names []string) (maintenanceRequest, error) {
	r := maintenanceRequest{reason: strings.TrimSpace(c.String("reason")), nodes: map[string]string{}}
	if r.reason == "" {
		return r, misuse("maintenance: --reason is missing: explain the maintenance to the operator on call")
	}
	for _, name := range names {
		host, err := resolveMaintenanceName(c, name)
		if err == nil {
			r.nodes[host], err = nodeOf(c.Context, host, name)
		}
		if err != nil {
			return r, err
		}
	}
	return r, nil
}

func beginMaintenance(c *cli.Context, m maintenance.Command, names []string) error {
	r, err := readMaintenanceRequest(c, names)
	if err != nil {
		return err
	}
	inNova, err := m.Begin(c.Context, r.window(), r.nodes)
	if err != nil {
		return fmt.Errorf("maintenance: do not switch the machines off yet: %w", err)
	}
	return announceMaintenance(c, c.App.Writer, m, r.nodes, inNova)
}

// announceMaintenance tells the operator that the maintenance has begun.
func announceMaintenance(
	c *cli.Context, out io.Writer, m maintenance.Command, nodes map[string]string, inNova map[string]maintenance.InNova,
) error {
	view, err := m.View(c.Context)
	for _, host := range slices.Sorted(maps.Keys(nodes)) {
		printNotes(c, host, notesAtBeginning(inNova[host]))
		advice := "you may switch it off"
		if state := view.Nodes[nodes[host]]; state.Online && !state.Remote {
			advice = "it is a full member of the cluster, so shut it down cleanly before you switch it off"
		}
		fmt.Fprintf(out, "%s: in maintenance; %s. Afterwards: nova-evac maintenance --end %[1]s\n", host, advice)
	}
	if err == nil {
		warnOfQuorum(c, out, m, view)
	}
	return err
}

// warnOfQuorum warns if the cluster would lose its majority without the full members that are in maintenance.
func warnOfQuorum(c *cli.Context, out io.Writer, m maintenance.Command, view cluster.View) {
	windows, _ := m.Disarmings.Disarmed(c.Context) // they have just been written
	var leaving []string
	for _, window := range windows {
		if window.Parks {
			leaving = append(leaving, window.Host)
		}
	}
	online, _ := view.CountMembers(nil)
	if staying, members := view.CountMembers(leaving); staying < online && 2*staying <= members {
		fmt.Fprintf(out, "WARNING: without the hosts in maintenance, %d of %d controllers run. "+
			"The cluster would lose its quorum, and recover no host. Do not shut them all down.\n", staying, members)
	}
}

// endMaintenance ends the maintenance or the drain of each host. For a host that has neither it fails, unless the
// command is a --move-back, which may be a repetition.
func endMaintenance(c *cli.Context, out io.Writer, m maintenance.Command, names []string) error {
	all, err := m.Disarmings.Disarmed(c.Context)
	if err != nil {
		return err
	}
	var windows []record.Disarmed
	var drained []nova.Service
	for _, name := range names {
		window, err := operator.FindWindow(c.Command.Name, all, name, "is not in maintenance")
		if err == nil {
			windows = append(windows, window)
			continue
		}
		services, novaErr := m.ServicesOf(c.Context, []string{name})
		switch {
		case exitCode(novaErr) == exitNoNova:
			return fmt.Errorf("%w. It is unknown whether it is being drained: %v", err, novaErr)
		case novaErr == nil && services[0].WhyDisabled() != nova.ForDrain && c.Bool("move-back"):
			continue
		case novaErr != nil || services[0].WhyDisabled() != nova.ForDrain:
			return err
		case !services[0].MayEnable(nova.EndDrain):
			return refused("maintenance: %s: %s", name, fencedInDrain)
		}
		// The window has the node's name, and the operator may have given Nova's.
		switch roster, err := parking.ReadRoster(c.Context, m.Disarmings, m.Coverage); {
		case err != nil:
			return fmt.Errorf("maintenance: %w", err)
		case len(roster.InMaintenance(m.Directory(services), m.Now())) > 0:
			return refused("maintenance: %s is in maintenance under its node's name: see 'nova-evac status'", name)
		}
		drained = append(drained, services[0])
	}
	defer func() { // last, so that a Nova that does not answer delays nothing
		if err := storeEndOfDrains(c, m, names); err != nil {
			m.Notice("WARNING: " + err.Error())
		}
	}()
	for _, service := range drained {
		if err := m.Nova.Enable(c.Context, service); err != nil {
			return fmt.Errorf("maintenance: %w", err)
		}
		fmt.Fprintf(out, "%s: the drain is over, and the host is enabled\n", service.Host)
	}
	if len(windows) == 0 {
		return nil
	}
	endings, err := m.End(c.Context, windows)
	if err != nil {
		return fmt.Errorf("maintenance: %w", err)
	}
	for _, window := range windows {
		ending := endings[window.Host]
		printNotes(c, window.Host, notesAtEnd(ending.InNova))
		fmt.Fprintf(out, "%s: the maintenance is over%s\n", window.Host, outlook(window.Host, ending))
	}
	return nil
}

// outlook says what a host still waits for after its maintenance.
func outlook(host string, ending maintenance.Ending) string {
	switch {
	case ending.PowerOn == maintenance.Asked:
		return "; its power-on is requested. To follow that: nova-evac status " + host
	case ending.PowerOn == maintenance.Held:
		return "; it stays off, because an operator holds it: see 'nova-evac status " + host + "'"
	case ending.IsAbsent:
		return "; the cluster is not connected to it yet: see 'nova-evac status'. " +
			"If it is off, power it on, or run: nova-evac admit " + host
	}
	return ""
}
