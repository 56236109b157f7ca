package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"sync"
	"syscall"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"
	"golang.org/x/sync/errgroup"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/agent"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/control"
	"github.com/nova-evac/nova-evac/pkg/metrics"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/reconnect"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

func superviseCommand() *cli.Command {
	return &cli.Command{
		Name:  "supervise",
		Usage: "watch for fenced hosts and evacuate them (the OCF agent starts this)",
		Flags: append(
			parameterFlags(config.Login, "domain", "records", config.Planning, config.Evacuation,
				config.Supervision, "state_dir"),
			&cli.BoolFlag{Name: "config-stdin", Usage: "read the configuration from standard input", Hidden: true},
			&cli.BoolFlag{Name: "mirror", Usage: "keep the node attribute evacuate in step, as NovaEvacuate does", Hidden: true},
			&cli.StringFlag{Name: "node", Usage: "the `NAME` of this node, if not the cluster's"}),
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
		return load(c)
	}
	from, err := config.DecodeSources(stdin(c.Context))
	if errors.Is(err, errInterrupted) {
		return config.Config{}, err
	}
	if err != nil {
		return config.Config{}, &exit{exitMisuse, err}
	}
	for _, unknown := range agents.Unknown(from.Given) {
		fmt.Fprintf(c.App.ErrWriter, "nova-evac: %s\n", unknown)
	}
	return loadFrom(from, c.App.ErrWriter)
}

// memoryLimit makes Go's runtime use memory sparingly beyond this size: a supervisor must
// leave room for a controller's other services.
const memoryLimit = 64 << 20

// supervise runs the supervisor of this node and its control socket until ctx ends. If mirrored, it also keeps the
// node attribute `evacuate`, as NovaEvacuate did.
func supervise(ctx context.Context, cfg config.Config, node, stateDir string, mirrored bool) error {
	debug.SetMemoryLimit(memoryLimit)
	logger, flush := newLog(newLogFile(), cfg.Verbose)
	defer flush()
	system := newToSyslog()
	defer system.lines.flush()
	logger.AddHook(system)
	log := logrus.NewEntry(logger)
	defer onHangup(func() { log.Info("SIGHUP: the log continues in this file") })()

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
	presence, err := cluster.Announce(stateDir, cluster.SupervisorPresence)
	if err != nil {
		return err
	}
	defer presence.Withdraw()
	if local, ok := b.members.(cluster.Local); ok {
		member, err := cluster.Announce(local.Dir, node)
		if err != nil {
			return err
		}
		defer member.Withdraw()
	}

	numbers := metrics.New(version)
	cfg.Nova.Log, cfg.Nova.Observe = log, numbers.ObserveRequest
	client, err := connect(cfg, "supervisor "+node)
	if err != nil {
		return err
	}
	work := connections{cfg, client, b}
	options := work.supervisor(node, log)
	var s *supervisor.Supervisor
	seen := newEvents(cfg, node, stateDir, func(ctx context.Context) (bool, error) { return s.First(ctx) }, log)
	defer seen.flush()
	options.Records, seen.Sinks = numbers.CountWrites(b.records), append(seen.Sinks, numbers.ObserveEvent)
	options.Settings, options.Disarmings, options.Observer = cfg.Supervisor, b.records, seen
	options.Fencings, options.Coverage = b.fencings, b.coverage
	options.LoginRefused = client.LoginRefused
	options.ShellGone = func() bool { return shellGone(stateDir) }
	s = supervisor.New(options)
	group, ctx := errgroup.WithContext(ctx)
	defer onHangup(func() { reload(ctx, client, log) })()
	var telling sync.WaitGroup
	defer telling.Wait()
	telling.Go(func() {
		warmUp(ctx, client, log)
		if b.power != nil {
			cluster.ClockAttribute.Keep(ctx, node, clockText(client.Skew))
		}
	})
	if b.power != nil {
		telling.Go(func() { cluster.VersionAttribute.Keep(ctx, node, func() string { return version }) })
	}
	if seen.webhook != nil {
		go seen.webhook.Run(ctx)
	}
	group.Go(func() error { return s.Run(ctx) })
	if mirrored && b.power != nil {
		hand := work.byHand()
		hand.Records = options.Records
		m := agent.Mirror{Me: node, Attributes: agent.EvacuateAttribute, Members: b.members, Log: log, Hand: hand}
		go m.Run(ctx)
	}
	remotes := reconnect.New(reconnect.Pacemaker{}, log)
	if b.power != nil {
		go remotes.Run(ctx)
	}
	go func() {
		told := func(n control.Notice) {
			if n != control.Recorded {
				remotes.Alerted()
			}
			s.OnClusterEvent(n != control.Recorded)
			if n == control.FencingEnded {
				s.OnFencingEnded()
			}
		}
		if err := control.Listen(ctx, stateDir, told); err != nil {
			log.Warnf("alerts and the hook cannot reach this supervisor, so it asks the cluster more often: %v", err)
		}
	}()
	if cfg.Metrics != "" {
		go func() {
			if err := numbers.Serve(ctx, cfg.Metrics, node, s); err != nil { // the supervisor works without
				log.Warnf("metrics: %v", err)
			}
		}()
	}
	group.Go(func() error {
		return control.Serve(ctx, control.Socket(stateDir), func(ctx context.Context, request control.Request) control.Response {
			if request.Op == control.OpReload {
				setVerbose(logger, request.Verbose)
				return control.Response{OK: true, Node: node}
			}
			return s.Handle(ctx, request)
		})
	})
	return group.Wait()
}

// onHangup calls do at each SIGHUP until stop is called. Otherwise SIGHUP would end the process.
func onHangup(do func()) (stop func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			do()
		}
	}()
	return func() {
		signal.Stop(hangups)
		close(hangups)
	}
}

// reload reads the credentials and the certificates again. If that fails, the client keeps the old ones.
func reload(ctx context.Context, client *nova.Client, log *logrus.Entry) {
	if err := client.Renew(ctx); err != nil && ctx.Err() == nil {
		log.Warnf("SIGHUP: %v", err)
		return
	}
	log.Info("SIGHUP: the credentials and certificates were read again")
}

// warmUp gets a token in advance, so that a takeover does not wait for Keystone. If the cloud
// cannot be reached, it logs that at once.
func warmUp(ctx context.Context, client *nova.Client, log *logrus.Entry) {
	if _, err := client.Services(ctx); err != nil && ctx.Err() == nil {
		log.Warnf("the cloud cannot be reached now: %v; fenced hosts are recorded and evacuated as soon as it can", err)
	}
}

// nodeName is this node's name in the cluster. Without a cluster it is the machine's.
func (b backend) nodeName(ctx context.Context) (string, error) {
	if b.power == nil {
		return os.Hostname()
	}
	return cluster.Pacemaker{}.NodeName(ctx)
}

// shellPresence is the name of the lock that a nova-evac holds while it evacuates from a shell of this node.
const shellPresence = "shell"

// shellGone reports whether no nova-evac evacuates from a shell of this node.
func shellGone(stateDir string) bool {
	p, err := cluster.Announce(stateDir, shellPresence)
	if err != nil {
		if !errors.Is(err, cluster.ErrPresent) {
			fmt.Fprintln(os.Stderr, err)
		}
		return false
	}
	p.Withdraw()
	return true
}
