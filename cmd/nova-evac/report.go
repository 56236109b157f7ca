package main

import (
	"errors"
	"fmt"
	"io"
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
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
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
			"With --since, it covers all outages of that time, and their projects. " +
			"Instances and their states come from Nova\n" +
			"and the record. The journal of this machine's supervisor adds owners, takeovers, holds, " +
			"and both ends of each\n" +
			"downtime. Instances that no supervisor has verified are probed now. " +
			"The report lists any data that is missing.",
		Flags: append(parameterFlags(config.Login, "domain", "records", "state_dir", "verify_timeout"),
			&cli.StringFlag{Name: "since", Usage: "cover all outages since `TIME`, such as 7d, 12h or 2026-03-01"},
			&cli.StringFlag{Name: "at", DefaultText: "the latest",
				Usage: "show the host's outage at `TIME`, such as 2026-03-01T03:00, or the nearest one"},
			&cli.IntFlag{Name: "gen", Usage: "the generation `NUMBER`, for a host that was fenced several times",
				DefaultText: "the latest"},
			&cli.StringFlag{Name: "project", Usage: "cover only the instances of `PROJECT`, a name or an ID"},
			reportFormats.flag(", a self-contained page with a chart")),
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

// printOutages prints the report of one outage, or of a period.
func (conn connections) printOutages(c *cli.Context, o reportOptions) error {
	var service nova.Service
	if o.host != "" {
		hosts, err := conn.findInNova(c, o.host)
		if err != nil {
			return err
		}
		service = hosts[0].Service
	}
	sources, err := conn.reportSources(c)
	if err != nil {
		return err
	}
	site, err := report.NewSite(c.Context, sources, o.project)
	if err != nil {
		return err
	}
	if !o.since.IsZero() {
		p, err := site.Since(c.Context, service.Host, o.since)
		if err != nil {
			return err
		}
		return printout{value: p, text: p.Text, custom: csvWriter(c, p.AllGaps(), p.Outages...)}.print(c, o.format)
	}
	var r report.Report
	if o.at.IsZero() {
		r, err = site.Latest(c.Context, service, o.gen)
	} else {
		r, err = site.At(c.Context, service, o.at)
	}
	if err != nil {
		return err
	}
	out := printout{value: r, text: r.Text, custom: r.HTML}
	if o.format == "csv" {
		out.custom = csvWriter(c, r.Gaps, r)
	}
	return out.print(c, o.format)
}

// csvWriter returns a function that writes reports as CSV. That has no room for their gaps, which go to standard error.
func csvWriter(c *cli.Context, gaps []string, reports ...report.Report) func(io.Writer) error {
	return func(out io.Writer) error {
		for _, gap := range gaps {
			fmt.Fprintf(c.App.ErrWriter, "nova-evac: missing from this report: %s\n", screen.OneLine(gap))
		}
		return report.CSV(out, reports...)
	}
}

// reportSources reads Nova's services, the store and the journal.
func (conn connections) reportSources(c *cli.Context) (report.Sources, error) {
	s := report.Sources{Cloud: conn.nova, VerifyTimeout: conn.cfg.Supervisor.VerifyTimeout, Here: machine(),
		Now: time.Now}
	services, err := conn.nova.Services(c.Context)
	if err != nil {
		return s, err
	}
	s.Directory = hostname.NewDirectory(services, conn.cfg.Supervisor.Domain, history.ClockOf(conn.nova.Skew()))
	if s.Records, err = conn.records.Query(c.Context); err != nil {
		return s, err
	}
	if s.Verifications, err = verify.Load(c.Context, conn.records); err != nil {
		return s, err
	}
	if conn.fencings != nil {
		s.History = sync.OnceValues(func() (cluster.FailureHistory, error) {
			return cluster.ReadFailureHistory(c.Context)
		})
	}
	s.Journal, s.Gaps = readJournal(conn.cfg.StateDir)
	return s, nil
}

// readJournal returns the events in this machine's journal, and gaps for what could not be read.
func readJournal(dir string) (events []event.Event, gaps []string) {
	if err := safefile.CheckOwned(dir); err != nil {
		return nil, []string{fmt.Sprintf("the local journal, which cannot be trusted: %v", err)}
	}
	events, malformed, err := event.ReadJournal(dir)
	if err != nil {
		return nil, []string{fmt.Sprintf("the local journal: %v", err)}
	}
	lost := int64(malformed)
	for _, e := range events {
		lost += e.Lost
	}
	if lost > 0 {
		gaps = append(gaps, fmt.Sprintf("%d events that the local journal has lost, possibly of other hosts", lost))
	}
	return events, gaps
}
