package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/daemon"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

func hostCommand() *cli.Command {
	return &cli.Command{
		Name:      "host",
		Usage:     "evacuate failed hosts manually, and show the progress",
		ArgsUsage: "NAME…",
		Description: "NAME is the host's name in Nova. A host that may still be on is refused; --fence powers it off first.\n" +
			"If supervisors run in the cluster, they evacuate the host with their own settings, and this command shows the\n" +
			"progress. Otherwise this command evacuates the host itself; if you interrupt it, run it again to continue.",
		Flags: append(evacuationFlags(),
			&cli.BoolFlag{Name: "fence", Usage: "have Pacemaker power the hosts off first", DisableDefaultText: true},
			&cli.BoolFlag{Name: "i-have-powered-it-off", Usage: "confirm that the hosts are off; if one is still " +
				"running, its instances can corrupt their disks (split brain)",
				DisableDefaultText: true},
			&cli.BoolFlag{Name: "detach", Usage: "hand the evacuation to the supervisors, " +
				"and return immediately", DisableDefaultText: true}),
		Action: evacuateByHand,
	}
}

// oneHost returns the host's name and the output format, for a command that takes one host.
func oneHost(c *cli.Context, f formats) (name, format string, err error) {
	names, err := hostNames(c)
	if err != nil {
		return "", "", err
	}
	format, err = f.chosen(c)
	if err == nil && len(names) > 1 {
		err = misuse("%s: expected only one host: nova-evac %[1]s %s", c.Command.Name, names[0])
	}
	return names[0], format, err
}

// hostNames returns a command's arguments, sorted, each once. It fails if there is
// none, or one that no host can have.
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

// evacuateByHand records the hosts and shows the progress. If no supervisor runs, it also evacuates the hosts itself.
func evacuateByHand(c *cli.Context) error {
	names, err := hostNames(c)
	if err != nil {
		return err
	}
	s, err := begin(c)
	if err != nil {
		return err
	}
	// First ask whether a supervisor runs: without one, --detach would leave the work undone.
	view, err := s.members.View(c.Context)
	if err != nil {
		return err
	}
	supervisorRuns := supervised(view)
	if c.Bool("detach") && !supervisorRuns {
		return refused("no supervisor is running, so nothing would be evacuated with --detach; start the " +
			"nova-evacuate resource, or omit --detach to evacuate from this shell")
	}
	if err := checkPolicy(c, s.cfg, supervisorRuns); err != nil {
		return err
	}
	hand := s.byHand()
	hand.PoweredOff = c.Bool("i-have-powered-it-off")
	var order []string
	for _, name := range names {
		if c.Bool("fence") {
			if err := s.fenceFirst(c, view, name); err != nil {
				return err
			}
		}
		r, err := hand.Record(c.Context, name)
		if err != nil {
			return err
		}
		order = append(order, r.Host)
	}
	if c.Bool("detach") {
		fmt.Fprintf(c.App.Writer, "recorded: %s; 'nova-evac status' shows the progress\n", strings.Join(order, ", "))
		return nil
	}
	f := follower{records: s.records, order: order, out: c.App.Writer, display: newDisplay(c.App.Writer),
		newer: func(ctx context.Context) []status.Host { return askSupervisor(ctx, s.cfg.StateDir, false).Hosts }}
	if supervisorRuns {
		return f.follow(c.Context)
	}
	return s.workHere(c, f)
}

// supervised reports whether a supervisor runs anywhere.
func supervised(view cluster.View) bool {
	return slices.Contains(slices.Collect(maps.Values(view.Supervisors)), true)
}

// fenceFirst has the cluster fence the node of a host.
func (conn connections) fenceFirst(c *cli.Context, view cluster.View, host string) error {
	switch {
	case conn.power == nil:
		return misuse("host: --fence needs a cluster, and cannot be used with a records file")
	case !view.Quorum:
		return refused("host: %s was not fenced: this partition has no quorum, and could not evacuate it. Run this "+
			"command on a controller that has quorum", host)
	}
	all, err := conn.records.Query(c.Context)
	if err != nil {
		return err
	}
	names := []string{host}
	if meant := hostname.Recorded(all, host); len(meant) == 1 {
		names = []string{meant[0].NodeName(), host}
	}
	node, err := conn.nodeOf(c.Context, names...)
	if err != nil {
		return err
	}
	if node == "" {
		return refused("host: the cluster has no node %s; fence the host by its node name: "+
			"stonith_admin --fence NODE", host)
	}
	fmt.Fprintf(c.App.Writer, "%s: being fenced\n", node)
	if !supervised(view) { // supervisors would do this when the node is back
		defer func() { _ = conn.power.UnbanRemote(context.WithoutCancel(c.Context), node) }()
	}
	_, err = supervisor.Fence(c.Context, conn.power, cluster.Pacemaker{}.View, node)
	return err
}

// workHere evacuates the followed hosts in this process.
func (conn connections) workHere(c *cli.Context, f follower) error {
	var lines io.Writer = os.Stderr
	if _, shown := terminal(os.Stderr); shown && f.display != nil {
		lines = f.display
	}
	here, end, err := conn.superviseHere(c, func(r record.Record) bool { return slices.Contains(f.order, r.Host) }, lines)
	if err != nil {
		return err
	}
	f.here, f.newer = true, func(context.Context) []status.Host { return here.Status() }
	err = f.follow(c.Context)
	if c.Context.Err() != nil {
		fmt.Fprintln(f.out, "interrupted: no more evacuations are requested; "+
			"waiting for Nova to answer the pending requests")
	}
	return errors.Join(err, end())
}

// superviseHere runs a supervisor in this process, for some records only, until end is called. Its log goes to lines.
func (conn connections) superviseHere(c *cli.Context, only func(record.Record) bool,
	lines io.Writer) (here *supervisor.Supervisor, end func() error, err error) {
	owner, dir, presence, err := announceShell(c.Context, conn.members, conn.cfg.StateDir)
	if err != nil {
		return nil, nil, err
	}
	log, flush := daemon.NewLogger(lines, conn.cfg.Verbose)
	if !conn.cfg.Verbose {
		log.SetLevel(logrus.WarnLevel)
	}
	options := conn.supervisor(owner, logrus.NewEntry(log))
	// The other settings decide whether and when hosts are evacuated. An operator who
	// evacuates by hand has decided that.
	chosen := conn.cfg.Supervisor
	options.Settings = supervisor.Settings{Policy: chosen.Policy, Domain: chosen.Domain, KeepOff: chosen.KeepOff,
		Refence: chosen.Refence}
	options.Only = only
	here = supervisor.New(options)
	fmt.Fprintf(c.App.Writer, "no supervisor is running, so this command does the work, as %s (%s)\n", owner, dir)
	working, stop := context.WithCancel(context.WithoutCancel(c.Context))
	ended := make(chan error, 1)
	go func() { ended <- here.Run(working) }()
	return here, func() error {
		defer presence.Withdraw()
		defer flush()
		stop()
		return <-ended
	}, nil
}

// announceShell announces a supervisor in this shell. It returns the owner's name for
// records, and the directory with the lock.
func announceShell(ctx context.Context, members supervisor.Membership,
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
	records cib.Records
	newer   func(context.Context) []status.Host // what the owner knows, if it runs on this machine
	here    bool                                // this process does the work
	order   []string
	out     io.Writer
	display *display // nil if out is no terminal
}

// follow shows the progress until the hosts are settled, or until the operator leaves the view.
func (f *follower) follow(ctx context.Context) error {
	hint := "Ctrl-C closes this view; the supervisors continue the evacuation"
	interrupted := "interrupted; the supervisors continue the evacuation: 'nova-evac status --watch' shows its progress"
	if f.here {
		hint = "Ctrl-C stops this evacuation cleanly; the hosts stay recorded"
		interrupted = "interrupted; the hosts stay recorded: 'nova-evac status' lists them, " +
			"and 'nova-evac host' continues the evacuation"
	}
	err := watch(ctx, f.look, viewer(f.out, f.display, false, hint, nil), f.ended)
	if f.display != nil {
		f.display.leave()
	}
	switch {
	case err == nil && f.here:
		fmt.Fprintf(f.out, "no supervisor verifies the evacuated instances; to check that they work: nova-evac report %s\n", f.order[0])
		return nil
	case err == nil:
		fmt.Fprintf(f.out, "'nova-evac report %s' shows the timeline\n", f.order[0])
		return nil
	case !errors.Is(err, errInterrupted):
		return err
	}
	fmt.Fprintln(f.out) // ends the line on which the terminal has shown ^C
	return &exit{exitNotYet, errors.New(interrupted)}
}

func (f *follower) look(ctx context.Context) ([]status.Host, error) {
	stored, err := f.records.Query(ctx)
	if err != nil {
		return nil, err
	}
	all := status.Newest(stored, f.newer(ctx))
	var hosts []status.Host
	for _, name := range f.order {
		// An older supervisor may have merged its record into another one, under another name of the host.
		if meant := status.Named(all, name); len(meant) == 1 {
			hosts = append(hosts, meant[0])
		}
	}
	return hosts, nil
}

// ended reports whether all hosts are settled. The error names the hosts on which instances stay.
func (f *follower) ended(hosts []status.Host) (bool, error) {
	var left []string
	for _, h := range hosts {
		if h.Phase == record.Fenced || h.Phase == record.Evacuating || h.Phase == status.Malformed || h.Phase == status.Held {
			return false, nil
		}
		if h.Skipped > 0 {
			left = append(left, fmt.Sprintf("%s: %s", h.Host, h.WaitingFor))
		}
	}
	if len(left) > 0 {
		return true, refused("some instances were not evacuated: %s", strings.Join(left, "; "))
	}
	return true, nil
}
