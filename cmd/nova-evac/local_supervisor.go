package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/agent/daemon"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// This file runs a supervisor inside a command, where the cluster has none.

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
