package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/agent/daemon"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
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

// oneHost returns the host's name and the output format, for a command that takes one host.
func oneHost(c *cli.Context, f formats) (name, format string, err error) {
	names, err := hostNames(c)
	if err != nil {
		return "", "", err
	}
	format, err = f.selected(c)
	if err == nil && len(names) > 1 {
		err = misuse("%s: expected only one host: nova-evac %[1]s %s", c.Command.Name, names[0])
	}
	return names[0], format, err
}

// hostNames returns a command's arguments, sorted and without duplicates. It fails if there are none, or if one is not
// a valid host name.
func hostNames(c *cli.Context) ([]string, error) {
	names := slices.Compact(slices.Sorted(slices.Values(c.Args().Slice())))
	if len(names) == 0 {
		return nil, misuse("%s: the host is missing; use its name in Nova: nova-evac %[1]s NAME…", c.Command.Name)
	}
	for _, name := range names {
		if err := record.CheckHost(name); err != nil {
			return nil, misuse("%w", err)
		}
	}
	return names, nil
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

// evacuateLocally evacuates the followed hosts in this process.
func (conn connections) evacuateLocally(c *cli.Context, f follower) error {
	var logOutput io.Writer = os.Stderr
	if _, isTerminal := terminalFile(os.Stderr); isTerminal && f.display != nil {
		logOutput = f.display
	}
	local, end, err := conn.startLocalSupervisor(c,
		func(r record.Record) bool { return slices.Contains(f.order, r.Host) }, logOutput)
	if err != nil {
		return err
	}
	f.isLocal, f.live = true, func(context.Context) []status.Host { return local.Status() }
	err = f.follow(c.Context)
	if c.Context.Err() != nil {
		fmt.Fprintln(f.out, "interrupted: no more evacuations are requested; "+
			"waiting for Nova to answer the pending requests")
	}
	return errors.Join(err, end())
}

// startLocalSupervisor runs a supervisor in this process, restricted to the records for which only is true, until end
// is called. It logs to logOutput.
func (conn connections) startLocalSupervisor(c *cli.Context, only func(record.Record) bool,
	logOutput io.Writer) (local *supervisor.Supervisor, end func() error, err error) {
	owner, dir, presence, err := announceShell(c.Context, conn.members, conn.cfg.StateDir)
	if err != nil {
		return nil, nil, err
	}
	log, flush := daemon.NewLogger(logOutput, conn.cfg.Verbose)
	if !conn.cfg.Verbose {
		log.SetLevel(logrus.WarnLevel)
	}
	options := conn.supervisorOptions(owner, logrus.NewEntry(log))
	// A supervisor in a shell keeps no account of the hosts, so it asks as a command does.
	options.ConnectMonitors = func(instancemonitor.Locate) instancemonitor.Monitors { return conn.monitors() }
	// The other settings decide whether and when hosts are evacuated. An operator who evacuates manually has already
	// decided that.
	configured := conn.cfg.Supervisor
	options.Settings = settings.Settings{Policy: configured.Policy, Domain: configured.Domain,
		KeepOff: configured.KeepOff, Refence: configured.Refence, InstanceMonitor: configured.InstanceMonitor}
	options.Only = only
	local = supervisor.New(options)
	fmt.Fprintf(c.App.Writer, "no supervisor is running, so this command does the work, as %s (%s)\n", owner, dir)
	runCtx, stop := context.WithCancel(context.WithoutCancel(c.Context))
	result := make(chan error, 1)
	go func() { result <- local.Run(runCtx) }()
	return local, func() error {
		defer presence.Withdraw()
		defer flush()
		stop()
		return <-result
	}, nil
}

// announceShell announces a supervisor in this shell. It returns the owner name to use in records, and the directory of
// the lock.
func announceShell(ctx context.Context, members facts.Membership,
	stateDir string) (owner, dir string, p *cluster.Presence, err error) {
	if local, ok := members.(cluster.Local); ok {
		owner = fmt.Sprintf("shell-%d", os.Getpid())
		p, err = cluster.Announce(local.Dir, owner)
		return owner, local.Dir, p, err
	}
	node, err := cluster.Pacemaker{}.NodeName(ctx)
	if err != nil {
		return "", "", nil, err
	}
	if err := makeStateDir(stateDir); err != nil {
		return "", "", nil, err
	}
	p, err = cluster.Announce(stateDir, daemon.ShellPresence)
	return record.ShellOwner(node), stateDir, p, err
}

// follower shows the progress of some hosts until they are settled.
type follower struct {
	records store.Records
	live    func(context.Context) []status.Host // the owner's own view, if it runs on this machine
	isLocal bool                                // this process does the work
	order   []string
	out     io.Writer
	display *display // nil if out is not a terminal
}

// follow shows the progress until the hosts are settled, or the operator closes the view.
func (f *follower) follow(ctx context.Context) error {
	hint := "Ctrl-C closes this view; the supervisors continue the evacuation"
	interrupted := "interrupted; the supervisors continue the evacuation: 'nova-evac status --watch' shows its progress"
	if f.isLocal {
		hint = "Ctrl-C stops this evacuation cleanly; the hosts stay recorded"
		interrupted = "interrupted; the hosts stay recorded: 'nova-evac status' lists them, " +
			"and 'nova-evac host' continues the evacuation"
	}
	err := watch(ctx, f.poll, newRenderer(f.out, f.display, false, hint, nil), f.allSettled)
	if f.display != nil {
		f.display.keep()
	}
	switch {
	case err == nil && f.isLocal:
		fmt.Fprintf(f.out, "no supervisor verifies the evacuated instances; to check that they work: "+
			"nova-evac report %s\n", f.order[0])
		return nil
	case err == nil:
		fmt.Fprintf(f.out, "'nova-evac report %s' shows the timeline\n", f.order[0])
		return nil
	case !errors.Is(err, errInterrupted):
		return err
	}
	fmt.Fprintln(f.out) // end the line on which the terminal echoed ^C
	return &exitError{exitNotYet, errors.New(interrupted)}
}

func (f *follower) poll(ctx context.Context) ([]status.Host, error) {
	stored, err := f.records.Query(ctx)
	if err != nil {
		return nil, err
	}
	all := status.Newest(stored, f.live(ctx))
	var hosts []status.Host
	for _, name := range f.order {
		// Its record may stand under another name of the host.
		if matches := status.Named(all, name); len(matches) == 1 {
			hosts = append(hosts, matches[0])
		}
	}
	return hosts, nil
}

// allSettled reports whether all hosts are settled. The error names the hosts on which instances remain.
func (f *follower) allSettled(hosts []status.Host) (bool, error) {
	var incomplete []string
	for _, h := range hosts {
		if h.Phase == record.Fenced || h.Phase == record.Evacuating || h.Phase == status.Malformed ||
			h.Phase == status.Held {
			return false, nil
		}
		if h.Skipped > 0 {
			incomplete = append(incomplete, fmt.Sprintf("%s: %s", h.Host, h.WaitingFor))
		}
	}
	if len(incomplete) > 0 {
		return true, refused("some instances were not evacuated: %s", strings.Join(incomplete, "; "))
	}
	return true, nil
}
