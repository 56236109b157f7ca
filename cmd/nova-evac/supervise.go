package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/agent/daemon"
	"github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/archive"
	"github.com/nova-evac/nova-evac/pkg/status/metrics"
)

func superviseCommand() *cli.Command {
	return &cli.Command{
		Name:  "supervise",
		Usage: "watch for fenced hosts and evacuate them (the OCF agent starts this)",
		Flags: append(
			parameterFlags(config.Login, "domain", "records", config.Planning, config.Evacuation,
				config.Supervision, "state_dir"),
			&cli.BoolFlag{Name: "config-stdin", Usage: "read the configuration from standard input", Hidden: true},
			&cli.BoolFlag{Name: "mirror", Usage: "maintain the node attribute evacuate, " +
				"as NovaEvacuate does", Hidden: true},
			&cli.StringFlag{Name: "node", Usage: "`NAME` of this node (default: its name in the cluster)"}),
		Action: func(c *cli.Context) error {
			if node := c.String("node"); node != "" {
				if err := record.CheckHost(node); err != nil {
					return misuse("supervise: --node: %w", err)
				}
			}
			cfg, err := superviseConfig(c)
			if err != nil {
				return err
			}
			return supervise(c.Context, cfg, c.String("node"), c.String("state-dir"), c.Bool("mirror"))
		},
	}
}

func superviseConfig(c *cli.Context) (config.Config, error) {
	if !c.Bool("config-stdin") {
		cfg, err := load(c)
		if err != nil {
			return cfg, err
		}
		return cfg, requirePolicy(cfg)
	}
	src, err := config.DecodeSources(stdin(c.Context))
	if errors.Is(err, errInterrupted) {
		return config.Config{}, err
	}
	if err != nil {
		return config.Config{}, &exitError{exitMisuse, err}
	}
	for _, unknown := range ocf.UnknownParameters(src.Given) {
		fmt.Fprintf(c.App.ErrWriter, "nova-evac: %s\n", unknown)
	}
	return loadFrom(src, c.App.ErrWriter)
}

// supervise runs the supervisor of this node until ctx ends. If mirrored, it also maintains the node attribute
// `evacuate`, as NovaEvacuate did.
func supervise(ctx context.Context, cfg config.Config, node, stateDir string, mirrored bool) error {
	log, closeLog := daemon.OpenLog(cfg.Verbose)
	defer closeLog()
	b, err := openBackend(cfg.Records)
	if err != nil {
		return err
	}
	if node == "" {
		if node, err = b.nodeName(ctx); err != nil {
			return err
		}
	}
	if err := makeStateDir(stateDir); err != nil {
		return err
	}
	role, registry := "supervisor "+node, metrics.New(version)
	cfg.Nova.UserAgent, cfg.Nova.Log, cfg.Nova.Observe = userAgent(role), log, registry.ObserveRequest
	client, err := connect(cfg, role)
	if err != nil {
		return err
	}
	conn := connections{cfg, client, b}
	d := daemon.Daemon{Config: cfg, StateDir: stateDir, Version: version, Nova: client, Metrics: registry,
		Supervisor: conn.supervisorOptions(node, log)}
	d.NewHistory = func(state func() status.Snapshot, projectNames func() map[string]string) daemon.History {
		return &report.Keeper{
			Dir: archive.Of(stateDir), StateDir: stateDir, Controller: node, Snapshot: state, ProjectNames: projectNames,
			Sources: func(ctx context.Context) (report.Sources, error) { return conn.reportSources(ctx, stateDir) },
			Log:     log,
		}
	}
	if mirrored {
		d.Mirror = new(conn.manualEvacuation())
	}
	return d.Run(ctx)
}

// nodeName returns this node's name in the cluster, or the machine's host name if there is no cluster.
func (b backend) nodeName(ctx context.Context) (string, error) {
	if b.power == nil {
		return os.Hostname()
	}
	return cluster.Pacemaker{}.NodeName(ctx)
}
