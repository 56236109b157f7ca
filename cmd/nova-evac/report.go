package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/archive"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

var reportFormats = formats{"text", "json", "csv", "html"}

func reportCommand() *cli.Command {
	return &cli.Command{
		Name:      "report",
		Usage:     "list past evacuations, or show one's timeline, downtimes and verification",
		ArgsUsage: "[NAME]",
		Description: "Without NAME, this lists the evacuations that Nova has records of. " +
			"With NAME, it shows that host's latest outage.\n" +
			"With --since or --month, it covers all outages of that time, and sums the downtime of each project.\n" +
			"Finished outages come from this controller's history, and the others from Nova, the record and the journal.\n" +
			"Instances that no supervisor has verified are probed now. The report lists any data that is missing.",
		Flags: append(parameterFlags(config.Login, "domain", "records", "state_dir", "verify_timeout"),
			&cli.StringFlag{Name: "since", Usage: "cover all outages since `TIME`, such as 7d, 12h or 2026-03-01"},
			&cli.StringFlag{Name: "until", Usage: "end the period of --since at `TIME`", DefaultText: "now"},
			&cli.StringFlag{Name: "month", Usage: "cover all outages of `MONTH`, such as 2026-03"},
			&cli.StringFlag{Name: "at", DefaultText: "the latest",
				Usage: "show the host's outage at `TIME`, such as 2026-03-01T03:00, or the nearest one"},
			&cli.IntFlag{Name: "gen", Usage: "the generation `NUMBER`, for a host that was fenced several times",
				DefaultText: "the latest"},
			&cli.StringFlag{Name: "project", Usage: "show only `PROJECT`, a name or an ID, and nothing of any other"},
			&cli.StringSliceFlag{Name: "merge", Usage: "also read `DIRECTORY`, a copy of another controller's history"},
			&cli.BoolFlag{Name: "by-project", Usage: "give the CSV of a period a row for each project, with its sums"},
			&cli.BoolFlag{Name: "excel", Usage: "begin the CSV with a byte order mark, so that Excel reads it as UTF-8"},
			reportFormats.flag(", a self-contained page")),
		Action: runReport,
	}
}

func runReport(c *cli.Context) error {
	o, err := parseReportOptions(c, time.Now())
	if err != nil {
		return err
	}
	conn, err := openConnections(c)
	if err != nil {
		return err
	}
	if o.host == "" && o.since.IsZero() {
		list, err := report.NewList(c.Context, conn.nova)
		if err != nil {
			return err
		}
		return printout{value: list, text: list.Text}.print(c, o.format)
	}
	err = conn.printOutages(c, o)
	switch {
	case errors.Is(err, report.ErrNoOutage), errors.As(err, new(report.SelectionError)) && o.host != "":
		return refused("report: host %s: %w", o.host, err)
	case errors.As(err, new(report.SelectionError)):
		return refused("report: %w", err)
	}
	return err
}

// reportMemory is the soft limit of the Go runtime for a period. A month of 40,000 instances needs two thirds of it, and
// the runtime would otherwise take twice as much as it needs.
const reportMemory = 70 << 20

// printOutages prints the report of one outage, or of a period.
func (conn connections) printOutages(c *cli.Context, o reportOptions) error {
	sources, err := conn.reportSources(c.Context, conn.cfg.StateDir)
	if err != nil {
		return err
	}
	sources.Archives = append(sources.Archives, o.merged...)
	site, err := report.NewSite(c.Context, sources, o.project)
	if err != nil {
		return err
	}
	var service nova.Service
	var unknownErr error
	if o.host != "" {
		hosts, err := conn.findInNova(c, o.host)
		switch {
		case err == nil:
			service = hosts[0].Service
		case sources.Directory.Named(o.host).State == hostname.Unknown:
			service, unknownErr = site.RemovedHost(o.host), err
		default:
			return err
		}
	}
	if !o.since.IsZero() {
		debug.SetMemoryLimit(reportMemory)
		debug.SetGCPercent(400) // the heap only grows, so early collections free little
		p, err := site.Between(c.Context, service.Host, o.since, o.until)
		switch {
		case err != nil:
			return err
		case unknownErr != nil && len(p.Outages) == 0 && !site.Remembers(service.Host):
			return unknownErr
		}
		return printPeriod(c, o, p)
	}
	var r report.Report
	if o.at.IsZero() {
		r, err = site.Latest(c.Context, service, o.gen)
	} else {
		r, err = site.At(c.Context, service, o.at)
	}
	switch {
	case err != nil && unknownErr != nil && !site.Remembers(service.Host):
		return unknownErr
	case err != nil:
		return err
	case o.format == "csv":
		return printCSV(c, o, r.Gaps, func(out io.Writer) error { return report.CSV(out, r) })
	}
	return printout{value: r, text: r.Text, custom: r.HTML}.print(c, o.format)
}

func printPeriod(c *cli.Context, o reportOptions, p report.Period) error {
	switch {
	case o.format == "json":
		return printByLines(c, p.JSON)
	case o.format == "html":
		return printByLines(c, p.HTML)
	case o.byProject:
		return printCSV(c, o, p.AllGaps(), p.ProjectsCSV)
	case o.format == "csv":
		return printCSV(c, o, p.AllGaps(), func(out io.Writer) error { return report.CSV(out, p.Outages...) })
	}
	return printout{text: p.Text}.print(c, o.format)
}

// printCSV prints a CSV. That has no room for the report's gaps, which go to standard error.
func printCSV(c *cli.Context, o reportOptions, gaps []string, write func(io.Writer) error) error {
	for _, gap := range gaps {
		fmt.Fprintf(c.App.ErrWriter, "nova-evac: missing from this report: %s\n", screen.OneLine(gap))
	}
	if o.excel {
		fmt.Fprint(c.App.Writer, report.ByteOrderMark) // a failure repeats itself below
	}
	return printByLines(c, write)
}

// reportSources reads Nova's services, the store, and the journal of a state_dir.
func (conn connections) reportSources(ctx context.Context, stateDir string) (report.Sources, error) {
	dir := archive.Of(stateDir)
	s := report.Sources{Cloud: conn.nova, VerifyTimeout: conn.cfg.Supervisor.VerifyTimeout, Here: machine(),
		Now: time.Now, JournalRead: time.Now().UTC(), Archives: []archive.Dir{dir}}
	services, err := conn.nova.Services(ctx)
	if err != nil {
		return s, err
	}
	s.Directory = hostname.NewDirectory(services, conn.cfg.Supervisor.Domain, history.ClockOf(conn.nova.Skew()))
	if s.Records, err = conn.records.Query(ctx); err != nil {
		return s, err
	}
	if s.Verifications, err = verify.Load(ctx, conn.records); err != nil {
		return s, err
	}
	if conn.fencings != nil {
		s.History = sync.OnceValues(func() (cluster.FailureHistory, error) { return cluster.ReadFailureHistory(ctx) })
	}
	events, malformed, err := dir.Journal(stateDir)
	if err != nil {
		s.Gaps = append(s.Gaps, fmt.Sprintf("the local journal: %v", err))
	}
	lost := int64(malformed)
	for _, e := range events {
		lost += e.Lost
	}
	if lost > 0 {
		s.Gaps = append(s.Gaps, fmt.Sprintf("%d events that the local journal has lost, possibly of other hosts", lost))
	}
	s.Journal = events
	return s, nil
}
