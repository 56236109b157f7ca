package main

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/check"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

var checkFormats = formats{"table", "json", "prometheus"}

func checkCommand() *cli.Command {
	return &cli.Command{
		Name:  "check",
		Usage: "check whether the instances of a failed host would be recovered",
		Description: "Queries the cluster and the OpenStack APIs, and changes nothing. " +
			"The most severe findings come first.\n" +
			"Exit codes: 0 fine, or hints only; 1 broken; 4 Nova is unavailable; 5 the cluster is unavailable; " +
			"6 warnings.",
		Flags: append(parameterFlags(config.Login, "domain", "records", "state_dir", "transport_url_file"),
			checkFormats.flag(", for the textfile collector of node_exporter")),
		Action: func(c *cli.Context) error {
			format, err := checkFormats.selected(c)
			switch {
			case err != nil:
				return err
			case c.Args().Present():
				return misuse("check: %s: it checks all hosts, and takes no names", c.Args().First())
			}
			facts, unavailable, err := collectFacts(c)
			if err != nil {
				return err
			}
			if facts.Cluster != nil && facts.Cloud.Reached {
				accountant := &accountant{c: c}
				account := accountant.query(c.Context, false)
				facts.StatusErr, facts.MismatchedBMCs = accountant.surveyErr, account.Warnings.MismatchedBMCs
				facts.StatusHosts, facts.Unhealthy = account.Hosts, unhealthyHosts(account)
			}
			findings := check.Findings(facts)
			err = checkOutput(findings, facts).print(c, format)
			switch worst := check.Worst(findings); {
			case err != nil:
				return err
			case unavailable != nil && c.Context.Err() == nil && facts.Cloud.Accounts[0].Err == unavailable:
				return &exitError{exitCode(unavailable), nil} // the first finding already reports it
			case unavailable != nil:
				return unavailable
			case worst == check.Broken:
				return &exitError{exitFailed, nil}
			case worst == check.Warning:
				return &exitError{exitWarnings, nil}
			}
			return nil
		},
	}
}

// collectFacts collects the facts for the command's configuration: see check.Collector.Collect.
func collectFacts(c *cli.Context) (facts check.Facts, unavailable, err error) {
	cfg, configErr := load(c)
	b, err := openBackend(cfg.Records)
	if err != nil {
		return facts, nil, err
	}
	facts, unavailable = check.Collector{
		Config: cfg, ConfigErr: configErr, Records: b.records, InCluster: !c.IsSet("records"),
		Connect: func(cfg config.Config) (*nova.Client, error) { return connect(cfg, "check") },
		Machine: machine(), Version: version,
	}.Collect(c.Context)
	return facts, unavailable, context.Cause(c.Context)
}

// checkOutput returns the output of the check command.
func checkOutput(findings []check.Finding, facts check.Facts) printout {
	result := struct {
		Worst    check.Severity  `json:"worst"`
		Findings []check.Finding `json:"findings"`
		// Losses has an entry for each host, and Tolerance applies to the whole cloud. Both are null if placement did
		// not respond.
		Losses    []forecast.Loss     `json:"losses"`
		Tolerance *forecast.Tolerance `json:"bears"`
	}{Worst: check.Worst(findings), Findings: append([]check.Finding{}, findings...), Losses: forecast.Losses(facts.ForForecast())}
	if tolerance, ok := check.FailureTolerance(facts); ok {
		result.Tolerance = &tolerance
	}
	return printout{
		value: result,
		text:  func(terminal screen.Terminal) string { return findingsText(findings, terminal) },
		custom: func(w io.Writer) error {
			return check.WriteMetrics(w, facts.Now, findings, result.Losses, result.Tolerance)
		},
	}
}

// findingsText renders a table with a row for each finding.
func findingsText(findings []check.Finding, terminal screen.Terminal) string {
	rows := [][]string{{"SEVERITY", "CHECK", "ABOUT", "FOUND -> WHAT TO DO"}}
	styles := map[check.Severity]screen.Style{check.Broken: screen.Red, check.Warning: screen.Yellow}
	var rowStyles []screen.Style
	counts := map[check.Severity]int{}
	for _, f := range findings {
		line := f.Found
		if f.Remedy != "" {
			line += " -> " + f.Remedy
		}
		rows = append(rows, []string{f.Severity.String(), string(f.Topic), cmp.Or(f.About, "-"), line})
		rowStyles = append(rowStyles, styles[f.Severity])
		counts[f.Severity]++
	}
	return screen.Grid(rows, terminal, rowStyles...) +
		fmt.Sprintf("broken: %d, warnings: %d, hints: %d\n", counts[check.Broken], counts[check.Warning],
			counts[check.Hint])
}
