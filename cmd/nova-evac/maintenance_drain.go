package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/drain"
	"github.com/nova-evac/nova-evac/pkg/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/losthosts"
	"github.com/nova-evac/nova-evac/pkg/parking"
	"github.com/nova-evac/nova-evac/pkg/rules"
	"github.com/nova-evac/nova-evac/pkg/screen"
)

// This file is 'nova-evac maintenance --migrate'.

var drainFormats = formats{"table", "json"}

// drainFlags returns the options that need --migrate.
func drainFlags() []cli.Flag {
	timeout := durationFlag("migration-timeout", "abort a migration that has run for this `TIME`")
	timeout.Value = new(durationValue(30 * time.Minute))
	return []cli.Flag{
		&cli.BoolFlag{Name: "dry-run", Usage: "only say what would move", DisableDefaultText: true},
		&cli.StringSliceFlag{Name: "allow-down", Usage: "instances that may go down with the host if they cannot move: " +
			"`SELECTORS` as in instance_rules, such as name:test-*,tag:gpu"},
		&cli.BoolFlag{Name: "drain-only", Usage: "empty the hosts, and begin no maintenance", DisableDefaultText: true},
		&cli.IntFlag{Name: "parallel", Value: 1,
			Usage: "`NUMBER` of migrations at a time from each host, as Nova's max_concurrent_live_migrations"},
		timeout, drainFormats.flag(""),
	}
}

// checkDrainFlags refuses the combinations of options in which one would have no effect.
func checkDrainFlags(c *cli.Context) error {
	for _, flag := range drainFlags() {
		if name := flag.Names()[0]; c.IsSet(name) && !c.Bool("migrate") {
			return misuse("maintenance: --%s needs --migrate", name)
		}
	}
	switch {
	case c.Bool("migrate") && c.Bool("end"):
		return misuse("maintenance: --migrate cannot be combined with --end")
	case c.IsSet("records") && !c.Bool("end") && !onlyDrains(c):
		return misuse("maintenance: with --records there is no cluster to park a host in: use --migrate --drain-only")
	case c.Int("parallel") < 1:
		return misuse("maintenance: --parallel must be at least 1")
	case durationOf(c, "migration-timeout") <= 0:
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
func drainHosts(c *cli.Context, m parking.Maintenance, names []string) error {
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
	out := c.App.Writer
	if format == "json" {
		out = c.App.ErrWriter
	}
	view := drainView{out: out, display: newDisplay(out), printed: map[string]string{}}
	view.print(d.Report().PlanText)
	err = view.follow(c.Context, d)
	if err == nil && !onlyDrains(c) {
		err = beginAfterDrain(c, m, request, d, view)
	} else if err == nil {
		fmt.Fprintln(out, "No maintenance has begun: do not switch a machine off. "+endAdvice(options.Hosts))
	}
	if format == "json" {
		result := drainResult{Report: d.Report(), InMaintenance: err == nil && !onlyDrains(c)}
		if err != nil {
			result.Error = err.Error()
		}
		return errors.Join(err, printout{value: result}.print(c, format))
	}
	return err
}

// beginAfterDrain begins the maintenance of empty hosts. That takes seconds, in which a user may start an instance. The
// hosts are then protected again.
func beginAfterDrain(c *cli.Context, m parking.Maintenance, r maintenanceRequest, d *drain.Drain, view drainView) error {
	inNova, err := m.BeginIf(c.Context, r.window(), r.nodes, d.Confirm)
	if errors.Is(err, drain.ErrNotEmpty) {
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
func (conn connections) drainOptions(c *cli.Context, m parking.Maintenance, names []string) (o drain.Options, err error) {
	o.Limits, o.Now = drain.Limits{Parallel: c.Int("parallel"), Timeout: durationOf(c, "migration-timeout")}, time.Now
	for _, text := range c.StringSlice("allow-down") {
		selectors, err := rules.ParseSelectors(text)
		if err != nil {
			return o, misuse("maintenance: --allow-down %w", err)
		}
		o.MayGoDown = append(o.MayGoDown, selectors...)
	}
	o.Nova = conn.nova
	services, err := m.ServicesOf(c.Context, names)
	if err != nil {
		return o, fmt.Errorf("maintenance: %w", err)
	}
	for _, s := range services {
		o.Hosts = append(o.Hosts, s.Host)
	}
	slices.Sort(o.Hosts)
	o.Hosts = slices.Compact(o.Hosts)
	if conn.cfg.Supervisor.InstanceMonitor {
		o.Monitors, err = conn.monitors(c.Context, m)
	}
	return o, err
}

// monitors returns the instance monitors of the cluster's compute hosts, except those that are down.
func (conn connections) monitors(ctx context.Context, m parking.Maintenance) (map[string]drain.Monitor, error) {
	coverage, coverageErr := m.Coverage(ctx)
	view, viewErr := conn.members.View(ctx)
	services, servicesErr := conn.nova.Services(ctx)
	if err := errors.Join(coverageErr, viewErr, servicesErr); err != nil {
		return nil, err
	}
	monitors, ask, cloud := map[string]drain.Monitor{}, conn.monitorAsker(), m.Directory(services)
	for _, covers := range []map[string]cluster.Cover{coverage.Nodes, coverage.OtherMembers} {
		for node, cover := range covers {
			h := losthosts.HostState{Node: node, Address: cover.Address, Service: cloud.Named(cover.Plug).Service}
			if h.Service.Host != "" && (h.Service.Up || view.Nodes[node].Live()) {
				monitors[h.Service.Host] = func(ctx context.Context) (instancemonitor.Report, error) { return ask(ctx, h) }
			}
		}
	}
	return monitors, nil
}

// drainView shows a drain: a line for each change and, on a terminal, the migrations in progress below those.
type drainView struct {
	out     io.Writer
	display *display // nil without a terminal
	// printed has the last line about each instance, by its ID.
	printed map[string]string
}

func (v drainView) print(text func(screen.Terminal) string) {
	t, out := terminalOf(v.out)
	fmt.Fprint(out, text(t))
}

func (v drainView) show(r drain.Report) {
	lines, states := v.out, []drain.State{drain.Moved, drain.Deleted, drain.Blocks, drain.GoesDown}
	if v.display == nil {
		states = append(states, drain.Migrating, drain.Busy)
	} else {
		t, _ := terminalOf(v.out)
		v.display.draw(r.ProgressText(t) + screen.Note("Ctrl-C ends the drain; migrations in progress continue", t))
		lines = v.display
	}
	for _, e := range r.In(states...) {
		if line := e.String(); line != v.printed[e.ID] {
			v.printed[e.ID] = line
			fmt.Fprintln(lines, line)
		}
	}
}

// follow runs a drain, and prints its result. Its error says how to go on.
func (v drainView) follow(ctx context.Context, d *drain.Drain) error {
	for _, e := range d.Report().Instances { // the plan has said so
		v.printed[e.ID] = e.String()
	}
	err := d.Run(ctx, v.show)
	if v.display != nil {
		v.display.draw("")
	}
	fmt.Fprintln(v.out)
	v.print(d.Report().ResultText)
	const unchanged = "Do not switch a machine off: no maintenance has begun, and the protection is unchanged."
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		err = errInterrupted
	case errors.Is(err, drain.ErrEnabled):
		return fmt.Errorf("maintenance: %w, which ends the drain. %s", err, unchanged)
	case errors.Is(err, drain.ErrHostDown):
		err = fmt.Errorf("%w. The usual recovery takes over: see 'nova-evac status'", err)
	}
	return fmt.Errorf("maintenance: %w.\n%s\nRepeat this command to continue. %s", err, unchanged, endAdvice(d.Hosts))
}

func endAdvice(hosts []string) string {
	return "To end the drain: nova-evac maintenance --end " + strings.Join(hosts, " ")
}
