package main

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/check"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/metrics"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/screen"
)

var checkFormats = formats{"table", "json", "prometheus"}

func checkCommand() *cli.Command {
	return &cli.Command{
		Name:  "check",
		Usage: "check whether the instances of a failed host would be recovered",
		Description: "Queries the cluster and the OpenStack APIs, and changes nothing. The most severe findings come first.\n" +
			"Exit codes: 0 fine, or hints only; 1 broken; 4 Nova is unavailable; 5 the cluster is unavailable; 6 warnings.",
		Flags: append(parameterFlags(config.Login, "domain", "records", "state_dir", "transport_url_file"),
			checkFormats.flag(", for the textfile collector of node_exporter")),
		Action: func(c *cli.Context) error {
			format, err := checkFormats.chosen(c)
			switch {
			case err != nil:
				return err
			case c.Args().Present():
				return misuse("check: %s: it checks all hosts, and takes no names", c.Args().First())
			}
			facts, unavailable, err := gather(c)
			if err != nil {
				return err
			}
			if facts.Cluster != nil && facts.Cloud.Reached {
				facts.StatusHosts = (&accountant{c: c}).ask(c.Context, false).Hosts
			}
			findings := check.Findings(facts)
			err = checked(findings, facts).print(c, format)
			switch worst := check.Worst(findings); {
			case err != nil:
				return err
			case unavailable != nil && c.Context.Err() == nil && facts.Cloud.Accounts[0].Err == unavailable:
				return &exit{exitCode(unavailable), nil} // the first finding says it
			case unavailable != nil:
				return unavailable
			case worst == check.Broken:
				return &exit{exitFailed, nil}
			case worst == check.Warning:
				return &exit{exitWarnings, nil}
			}
			return nil
		},
	}
}

// gather collects the facts for the command's configuration: see check.Collector.Collect.
func gather(c *cli.Context) (facts check.Facts, unavailable, err error) {
	cfg, invalid := load(c)
	b, err := openBackend(cfg.Records)
	if err != nil {
		return facts, nil, err
	}
	facts, unavailable = check.Collector{
		Config: cfg, ConfigErr: invalid, Records: b.records, InCluster: !c.IsSet("records"),
		Connect: func(cfg config.Config) (*nova.Client, error) { return connect(cfg, "check") },
		Machine: machine(), Version: version,
	}.Collect(c.Context)
	return facts, unavailable, context.Cause(c.Context)
}

// checked is the answer of a check.
func checked(findings []check.Finding, facts check.Facts) printout {
	told := struct {
		Worst    check.Severity  `json:"worst"`
		Findings []check.Finding `json:"findings"`
		// Losses has an entry for each host, Bears is about the whole cloud. Both
		// are null if placement did not answer.
		Losses []check.Loss     `json:"losses"`
		Bears  *check.Tolerance `json:"bears"`
	}{Worst: check.Worst(findings), Findings: append([]check.Finding{}, findings...), Losses: check.Losses(facts)}
	if bears, known := check.FailureTolerance(facts); known {
		told.Bears = &bears
	}
	return printout{
		value: told,
		text:  func(terminal screen.Terminal) string { return findingsText(findings, terminal) },
		own: func(w io.Writer) error {
			return metrics.WriteCheck(w, facts.Now, findings, told.Losses, told.Bears)
		},
	}
}

// findingsText has a row for each finding.
func findingsText(findings []check.Finding, terminal screen.Terminal) string {
	rows := [][]string{{"SEVERITY", "CHECK", "ABOUT", "FOUND -> WHAT TO DO"}}
	styles := map[check.Severity]screen.Style{check.Broken: screen.Red, check.Warning: screen.Yellow}
	var ofRows []screen.Style
	counts := map[check.Severity]int{}
	for _, f := range findings {
		line := f.Found
		if f.Remedy != "" {
			line += " -> " + f.Remedy
		}
		rows = append(rows, []string{f.Severity.String(), string(f.Topic), cmp.Or(f.About, "-"), line})
		ofRows = append(ofRows, styles[f.Severity])
		counts[f.Severity]++
	}
	return screen.Grid(rows, terminal, ofRows...) +
		fmt.Sprintf("broken: %d, warnings: %d, hints: %d\n", counts[check.Broken], counts[check.Warning], counts[check.Hint])
}
