package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/drain"
	"github.com/nova-evac/nova-evac/pkg/command/maintenance"
	"github.com/nova-evac/nova-evac/pkg/config/rules"
)

// This file is 'nova-evac maintenance --migrate'.

var drainFormats = formats{"table", "json"}

// drainFlags returns the options that need --migrate.
func drainFlags() []cli.Flag {
	timeout := durationFlag("migration-timeout", "abort a migration that has run for this `TIME` (default: Nova's limit)")
	return []cli.Flag{
		&cli.BoolFlag{Name: "dry-run", Usage: "only say what would move", DisableDefaultText: true},
		&cli.StringSliceFlag{Name: "allow-down", Usage: "instances that may go down with the host if they cannot move: " +
			"IDs, or `SELECTORS` as in instance_rules, such as name:test-*,tag:gpu"},
		&cli.BoolFlag{Name: "copy-local-disks", DisableDefaultText: true,
			Usage: "let Nova copy local disks; it can lose the disk of a guest that powers off during the copy"},
		&cli.BoolFlag{Name: "move-stopped", DisableDefaultText: true,
			Usage: "also move the stopped instances, by cold migration; they do not move back"},
		&cli.BoolFlag{Name: "force-complete", DisableDefaultText: true,
			Usage: "let Nova force a migration that does not converge; that " + drain.ForceHazard},
		&cli.BoolFlag{Name: "drain-only", Usage: "empty the hosts, and begin no maintenance", DisableDefaultText: true},
		&cli.IntFlag{Name: "parallel", Value: 1,
			Usage: "`NUMBER` of migrations at a time from each host, or back to it, as Nova's max_concurrent_live_migrations"},
		timeout, drainFormats.flag(""),
	}
}

// moveBackFlags are those of drainFlags that also apply to --move-back.
var moveBackFlags = []string{"copy-local-disks", "force-complete", "parallel", "migration-timeout", "output"}

// checkDrainFlags refuses the combinations of options in which one would have no effect.
func checkDrainFlags(c *cli.Context) error {
	for _, flag := range drainFlags() {
		name := flag.Names()[0]
		isForMoveBack := c.Bool("move-back") && slices.Contains(moveBackFlags, name)
		if c.IsSet(name) && !c.Bool("migrate") && !isForMoveBack {
			return misuse("maintenance: --%s needs --migrate", name)
		}
	}
	switch {
	case c.Bool("migrate") && c.Bool("end"):
		return misuse("maintenance: --migrate cannot be combined with --end")
	case c.Bool("migrate") && c.Bool("move-back"):
		return misuse("maintenance: --migrate cannot be combined with --move-back: use that with --end, after the work")
	case c.IsSet("records") && !c.Bool("end") && !c.Bool("move-back") && !onlyDrains(c):
		return misuse("maintenance: with --records there is no cluster to park a host in: use --migrate --drain-only")
	case c.Int("parallel") < 1:
		return misuse("maintenance: --parallel must be at least 1")
	case c.IsSet("migration-timeout") && durationOf(c, "migration-timeout") <= 0:
		return misuse("maintenance: --migration-timeout must be more than 0")
	}
	return nil
}

func onlyDrains(c *cli.Context) bool { return c.Bool("dry-run") || c.Bool("drain-only") }

// drainResult is the output of --output json.
type drainResult struct {
	drain.Report
	// InMaintenance is true if this command has begun the maintenance.
	InMaintenance bool   `json:"in_maintenance"`
	Error         string `json:"error,omitempty"`
}

// drainHosts empties the hosts, and then begins their maintenance.
func drainHosts(c *cli.Context, m maintenance.Command, names []string) error {
	format, err := drainFormats.selected(c)
	if err != nil {
		return err
	}
	var request maintenanceRequest
	if !onlyDrains(c) {
		if request, err = readMaintenanceRequest(c, names); err != nil {
			return err
		}
	}
	conn, err := openConnections(c)
	if err != nil {
		return err
	}
	m.Nova, m.Directory = conn.nova, directoryOf(conn.cfg, conn.nova)
	options, err := conn.drainOptions(c, m, names)
	if err != nil {
		return err
	}
	d, err := drain.Plan(c.Context, options)
	if errors.Is(err, drain.ErrHostDown) {
		return fmt.Errorf("maintenance: %w. Nothing was changed. See 'nova-evac status', or omit --migrate", err)
	}
	if err != nil {
		return fmt.Errorf("maintenance: nothing was changed: %w", err)
	}
	if c.Bool("dry-run") {
		return printout{value: drainResult{Report: d.Report()}, text: d.Report().PlanText}.print(c, format)
	}
	view := newDrainView(c, format)
	view.print(d.Report().PlanText)
	err = view.follow(c.Context, d)
	if err == nil && !onlyDrains(c) {
		err = beginAfterDrain(c, m, request, d, view)
	} else if err == nil {
		fmt.Fprintln(view.out, "No maintenance has begun: do not switch a machine off. "+endAdvice(options.Hosts))
	}
	return printDrainResult(c, format, drainResult{Report: d.Report(), InMaintenance: err == nil && !onlyDrains(c)}, err)
}

// newDrainView leaves standard output to the JSON, if that is asked for.
func newDrainView(c *cli.Context, format string) *drainView {
	out := c.App.Writer
	if format == "json" {
		out = c.App.ErrWriter
	}
	return &drainView{out: out, display: newDisplay(out), printed: map[string]string{}, now: time.Now}
}

// printDrainResult prints the JSON, if that is asked for, and returns the run's error.
func printDrainResult(c *cli.Context, format string, result drainResult, err error) error {
	if format != "json" {
		return err
	}
	if err != nil {
		result.Error = err.Error()
	}
	return errors.Join(err, printout{value: result}.print(c, format))
}

// beginAfterDrain begins the maintenance of empty hosts. That takes seconds, in which a user may start an instance. The
// hosts are then protected again.
func beginAfterDrain(
	c *cli.Context, m maintenance.Command, r maintenanceRequest, d *drain.Drain, view *drainView,
) error {
	inNova, err := m.BeginIf(c.Context, r.window(), r.nodes, d.Confirm)
	if errors.Is(err, drain.ErrNotEmpty) || errors.Is(err, drain.ErrHarm) {
		view.print(d.Report().ResultText)
	}
	if err != nil {
		return fmt.Errorf("maintenance: do not switch the machines off yet: %w", err)
	}
	for host, found := range inNova { // the drain has named them, and knows better
		found.Running, found.Arriving, found.GuestsErr = nil, nil, nil
		inNova[host] = found
	}
	return announceMaintenance(c, view.out, m, r.nodes, inNova)
}

// drainOptions resolves the names, and reads the options.
func (conn connections) drainOptions(
	c *cli.Context, m maintenance.Command, names []string,
) (o drain.Options, err error) {
	o.Limits, o.Now = drain.Limits{Parallel: c.Int("parallel"), Timeout: durationOf(c, "migration-timeout")}, time.Now
	for _, text := range c.StringSlice("allow-down") {
		selectors, err := rules.ParseSelectors(text)
		if err != nil {
			return o, misuse("maintenance: --allow-down %w", err)
		}
		o.MayGoDown = append(o.MayGoDown, selectors...)
	}
	o.CopiesLocalDisks, o.ForcesCompletion = c.Bool("copy-local-disks"), c.Bool("force-complete")
	o.MovesStopped = c.Bool("move-stopped")
	o.Nova, o.Records, o.Drains, o.Settings = conn.nova, conn.records.All, conn.records, conn.cfg.Supervisor
	services, err := m.ServicesOf(c.Context, names)
	if err != nil {
		return o, fmt.Errorf("maintenance: %w", err)
	}
	for _, s := range services {
		o.Hosts = append(o.Hosts, s.Host)
	}
	slices.Sort(o.Hosts)
	o.Hosts = slices.Compact(o.Hosts)
	o.Unhealthy = unhealthyHosts((&accountant{c: c}).query(c.Context, false))
	o.Witnesses, err = conn.witnesses(c.Context)
	return o, err
}
