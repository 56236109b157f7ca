package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/agent/daemon"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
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
	supervisorRuns := supervised(view)
	if c.Bool("detach") && !supervisorRuns {
		return refused("no supervisor is running, so nothing would be evacuated with --detach; start the " +
			"nova-evacuate resource, or omit --detach to evacuate from this shell")
	}
	if err := checkPolicy(c, conn.cfg, supervisorRuns); err != nil {
		return err
	}
	if err := conn.checkBeforeEvacuation(c, names, supervisorRuns); err != nil {
		return err
	}
	if c.Bool("fence") { // all of them first: each record waits for Nova
		for _, name := range names {
			if err := conn.fenceFirst(c, view, name); err != nil {
				return err
			}
		}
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

// fencingDelayLimit is how long `host --fence` waits for OpenStack in all before it fences. A host's guests may be
// corrupting their disks meanwhile.
const fencingDelayLimit = 10 * time.Second

// checkBeforeEvacuation refuses if this command would have to evacuate and may not, and has the operator confirm the
// disks at stake. It asks Nova about both at once, so that neither uses up the other's time.
func (conn connections) checkBeforeEvacuation(c *cli.Context, hosts []string, supervisorRuns bool) error {
	ctx := c.Context
	if c.Bool("fence") {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, fencingDelayLimit)
		defer cancel()
	}
	var stakes []diskStake
	var listing sync.WaitGroup
	listing.Go(func() { stakes = conn.manualDiskStakes(ctx, hosts) })
	var refusal error
	if !supervisorRuns {
		refusal = conn.requirePermission(ctx, c.App.ErrWriter, hosts)
	}
	listing.Wait()
	if err := cmp.Or(refusal, context.Cause(c.Context)); err != nil {
		return err
	}
	return confirmDiskStakes(c, stakes)
}

// requirePermission refuses if Nova's policy does not let this command's user evacuate the hosts. If Nova does not say,
// it only warns: a host may have to be fenced while Nova is down.
func (conn connections) requirePermission(ctx context.Context, warnings io.Writer, hosts []string) error {
	for _, host := range hosts {
		err := conn.manualEvacuation().CheckPermission(ctx, host, conn.nova.MayEvacuate)
		if nova.IsEvacuationForbidden(err) {
			return refused("host: Nova's policy %s refuses this command's user, so nothing was fenced or changed. "+
				"To use the credentials of the nova-evacuate resource, unset the OS_* variables and omit the login "+
				"options. Otherwise %s", nova.EvacuationPolicy, nova.GrantAdvice)
		}
		if err != nil {
			fmt.Fprintf(warnings, "nova-evac: it is unknown whether this user may evacuate: %v\n", err)
			break // the other hosts would wait for the same timeout
		}
	}
	return nil
}

// supervised reports whether a supervisor is running on any node.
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
	if matches := hostname.Recorded(all, host); len(matches) == 1 {
		names = []string{matches[0].NodeName(), host}
	}
	node, err := conn.nodeOf(c.Context, names...)
	if err != nil {
		return err
	}
	if node == "" {
		return refused("host: the cluster has no node %s; fence the host by its node name: "+
			"stonith_admin --fence NODE\nFor a spared host, that command and 'crm node fence' can succeed without "+
			"cutting the power. Verify that 'nova-evac status' shows the host as off", host)
	}
	if err := conn.power.CheckUnshared(c.Context, node); err != nil { // before its connection is banned
		return fmt.Errorf("host: %w", err)
	}
	fmt.Fprintf(c.App.Writer, "%s: being fenced\n", node)
	if !supervised(view) { // a supervisor would do this when the node returns
		defer func() { _ = conn.power.UnbanRemote(context.WithoutCancel(c.Context), node) }()
	}
	if _, err := supervisor.Fence(c.Context, conn.power, cluster.Pacemaker{}.View, node); err != nil {
		return err
	}
	return conn.manualEvacuation().CheckFenced(c.Context, host, node)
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
	// The other settings decide whether and when hosts are evacuated. An operator who evacuates manually has already
	// decided that.
	configured := conn.cfg.Supervisor
	options.Settings = settings.Settings{Policy: configured.Policy, Domain: configured.Domain,
		KeepOff: configured.KeepOff,
		Refence: configured.Refence}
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
