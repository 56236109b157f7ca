package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// reportFormats are the formats of the commands that print reports.
var reportFormats = formats{"text", "json", "html"}

func reportCommand() *cli.Command {
	return &cli.Command{
		Name:      "report",
		Usage:     "list past evacuations, or show one's timeline, downtimes and verification",
		ArgsUsage: "[NAME]",
		Description: "Without NAME, this lists the evacuations that Nova has records of. " +
			"With NAME, it shows that host's latest one.\n" +
			"Instances and their states come from Nova and the record, " +
			"and are the same on every controller. The journal of\n" +
			"this machine's supervisor adds owners, takeovers, holds and boot times. " +
			"Instances that no supervisor has\n" +
			"verified are probed now. The report lists any data that is missing.",
		Flags: append(parameterFlags(config.Login, "domain", "records", "state_dir", "verify_timeout"),
			&cli.IntFlag{Name: "gen", Usage: "the generation `NUMBER`, for a host that was fenced several times",
				DefaultText: "the latest"},
			reportFormats.flag(", a self-contained page with a chart")),
		Action: func(c *cli.Context) error {
			if !c.Args().Present() {
				return listEvacuations(c)
			}
			name, format, err := oneHost(c, reportFormats)
			if err != nil {
				return err
			}
			if c.IsSet("gen") && c.Int("gen") < 1 {
				return misuse("report: --gen %d: generations begin at 1", c.Int("gen"))
			}
			r, err := makeReport(c, name)
			if err != nil {
				return err
			}
			return printout{value: r, text: r.Text, custom: r.HTML}.print(c, format)
		},
	}
}

// listEvacuations implements `report` without a host.
func listEvacuations(c *cli.Context) error {
	format, err := reportFormats.selected(c)
	switch {
	case err != nil:
		return err
	case format == "html":
		return misuse("report: --output html needs a host: nova-evac report --output html NAME")
	case c.IsSet("gen"):
		return misuse("report: --gen needs a host: nova-evac report --gen %d NAME", c.Int("gen"))
	}
	conn, err := openConnections(c)
	if err != nil {
		return err
	}
	list, err := report.NewList(c.Context, conn.nova)
	if err != nil {
		return err
	}
	return printout{value: list, text: list.Text}.print(c, format)
}

func makeReport(c *cli.Context, name string) (report.Report, error) {
	conn, h, err := findHost(c, name)
	if err != nil {
		return report.Report{}, err
	}
	var r *record.Record
	if h.Recorded && h.Record.Err == nil {
		r = &h.Record.Record
	}
	events, gaps := readJournal(conn.cfg.StateDir, name, h.Service.Host, r)
	fencing, err := report.SelectFencing(r, events, c.Int("gen"), machine())
	if err != nil {
		return report.Report{}, refused("report: host %s: %w", name, err)
	}
	if conn.fencings != nil && r == nil {
		all, err := conn.fencings(c.Context)
		if err != nil && fencing.Since.IsZero() {
			gaps = append(gaps, fmt.Sprintf("the cluster's fencing history: %v", err))
		}
		for _, f := range all {
			if !f.Failed && (hostname.Matches(f.Target, name) || hostname.Matches(f.Target, h.Service.Host)) {
				fencing.History, fencing.MayBeSpared = append(fencing.History, f.Completed), f.MayRun
			}
		}
	}
	facts, err := report.Gather(c.Context, conn.nova, h.Service, fencing, time.Now)
	if err != nil {
		return report.Report{}, err
	}
	if facts.Fencing.Since.IsZero() && len(facts.Migrations) == 0 {
		return report.Report{},
			refused("report: host %s: Nova shows no evacuation from it, and no fencing of it is recorded here", name)
	}
	stored, err := verify.Load(c.Context, conn.records)
	if err != nil {
		return report.Report{}, err
	}
	verifier := report.Verifier{Stored: stored, API: conn.nova, Timeout: conn.cfg.Supervisor.VerifyTimeout}
	verifier.Verify(c.Context, &facts)
	verifier.JudgeDisks(c.Context, &facts, conn.nova)
	if facts.Fencing.Failure.IsZero() {
		if facts.Fencing.Failure, err = conn.failure(c.Context, h.Service.Host, facts.Fencing); err != nil {
			gaps = append(gaps, fmt.Sprintf("the time of the host's failure: %v", err))
		}
	}
	facts.Gaps = append(facts.Gaps, gaps...)
	return report.Build(facts), c.Context.Err()
}

// failure returns the failure that led to a host's first fencing, if the cluster still has it.
func (conn connections) failure(ctx context.Context, host string, f report.Fencing) (cluster.Failure, error) {
	if conn.fencings == nil || f.Since.IsZero() || f.Gen > 1 {
		return cluster.Failure{}, nil
	}
	history, err := cluster.ReadFailureHistory(ctx)
	if err != nil {
		return cluster.Failure{}, err
	}
	return history.Before(cmp.Or(f.Node, hostname.NodeIn(history.Config, host)), f.Since), nil
}

// readJournal returns a host's events in this machine's journal, and gaps for what could not be read.
func readJournal(dir, name, host string, r *record.Record) (events []event.Event, gaps []string) {
	if err := safefile.CheckOwned(dir); err != nil {
		return nil, []string{fmt.Sprintf("the local journal, which cannot be trusted: %v", err)}
	}
	all, malformed, err := event.ReadJournal(dir)
	if err != nil {
		return nil, []string{fmt.Sprintf("the local journal: %v", err)}
	}
	var hosts []hostname.Names // of each event
	for _, e := range all {
		hosts = append(hosts, hostname.Names{Host: e.Host, Node: e.Node})
	}
	matching := map[int]bool{}
	for _, alias := range []string{name, host} {
		for _, n := range hostname.Pick(hosts, alias) {
			matching[n] = true
		}
	}
	lost := int64(malformed)
	for n, e := range all {
		lost += e.Lost
		if matching[n] || r != nil && e.Host == r.Host {
			events = append(events, e)
		}
	}
	if lost > 0 {
		gaps = append(gaps, fmt.Sprintf("%d events that the local journal has lost, possibly of other hosts", lost))
	}
	return events, gaps
}
