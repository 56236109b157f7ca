// Package daemon is the long-running process on each controller. It connects a supervisor to its control socket,
// log, event sinks, metrics and node attributes. The decisions are in package supervisor.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"sync"
	"syscall"

	"github.com/sirupsen/logrus"
	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/agent/resource"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/status/metrics"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/pkg/supervisor/reconnect"
)

// memoryLimit is the soft limit of the Go runtime. A supervisor shares its controller with other services. The limit
// has to leave room above what 200 concurrent evacuations and a copy of the journal need: at 64 MiB, the garbage
// collector takes half of the supervisor's CPU time. `make bench PARTS=engine` shows both effects.
const memoryLimit = 96 << 20

// Daemon describes the supervisor process of one node.
type Daemon struct {
	Config config.Config
	// StateDir holds the lock, the control socket and the journal. It must exist.
	StateDir string
	// Version is announced to the cluster.
	Version string
	Nova    *nova.Client
	Metrics *metrics.Metrics
	// Supervisor has the supervisor's connections. Run adds what belongs to this process: its metrics,
	// its observer and its state directory.
	Supervisor supervisor.Options
	// Mirror, if not nil, makes the daemon maintain NovaEvacuate's node attribute `evacuate`. It records the hosts
	// whose evacuation is requested through that attribute.
	Mirror *operator.ManualEvacuation
	// NewHistory returns the writer of the controller's history. state and projectNames make no query.
	NewHistory func(state func() status.Snapshot, projectNames func() map[string]string) History
}

// History keeps the outages on the controller's disk. *report.Keeper has the contracts of its methods.
type History interface {
	Run(ctx context.Context)
	OnJournaled(event.Event)
	Trouble() error
	Flush()
}

// Run runs the supervisor and its control socket until ctx ends or either fails. It returns an error that wraps
// cluster.ErrPresent if another supervisor uses the same state directory.
func (d Daemon) Run(ctx context.Context) error {
	debug.SetMemoryLimit(memoryLimit)
	options := d.Supervisor
	node, log, inCluster := options.Owner, options.Log, options.Cluster != nil
	presence, err := cluster.Announce(d.StateDir, cluster.SupervisorPresence)
	if err != nil {
		return err
	}
	defer presence.Withdraw()
	if local, ok := options.Members.(cluster.Local); ok {
		member, err := cluster.Announce(local.Dir, node)
		if err != nil {
			return err
		}
		defer member.Withdraw()
	}

	var s *supervisor.Supervisor
	events := d.newEventSinks(func(ctx context.Context) (bool, error) { return s.First(ctx) })
	defer events.flush()
	events.Sinks = append(events.Sinks, d.Metrics.ObserveEvent)
	options.Records = d.Metrics.CountWrites(options.Records)
	options.Observer = events
	options.ShellGone = func() bool { return shellGone(d.StateDir) }
	s = supervisor.New(options)
	state := d.withWarnings(s, events)
	events.snapshots.supervisorState = state

	group, ctx := errgroup.WithContext(ctx)
	defer onSIGHUP(func() { reloadCredentials(ctx, d.Nova, log) })()
	if inCluster {
		detected := newDetections(events.Observer, log)
		events.Sinks = append(events.Sinks, detected.observe)
		go detected.run(ctx)
		go state.bmcLogs.Run(ctx)
		go cluster.NewPowerRelay().Serve(ctx, s.Changes)
	}
	var attributes sync.WaitGroup // they are cleared before the process exits
	defer attributes.Wait()
	attributes.Go(func() {
		warmUp(ctx, d.Nova, log)
		if inCluster {
			cluster.ClockAttribute.Keep(ctx, node, skewAttribute(d.Nova.Skew), s.Changes)
		}
	})
	if inCluster {
		yes := func() string { return "yes" }
		attributes.Go(func() { cluster.RecordsBootsAttribute.Keep(ctx, node, yes, s.Changes) })
		attributes.Go(func() { cluster.UnparksAttribute.Keep(ctx, node, yes, s.Changes) })
		attributes.Go(func() { cluster.VersionAttribute.Keep(ctx, node, func() string { return d.Version }, s.Changes) })
	}
	go state.watcher.Run(ctx)
	go d.preflight(ctx) // a file system or a cloud that hangs must not delay the supervisor
	group.Go(func() error { events.run(ctx); return nil })
	group.Go(func() error { return s.Run(ctx) })
	if d.Mirror != nil && inCluster {
		manual := *d.Mirror
		manual.Records = options.Records
		m := resource.Mirror{
			Node: node, Attributes: resource.EvacuateAttribute, Members: options.Members, Log: log, Manual: manual,
		}
		go m.Run(ctx)
	}
	remotes := reconnect.New(reconnect.Pacemaker{}, log)
	if inCluster {
		go remotes.Run(ctx)
	}
	go d.forwardNotices(ctx, s, func() {
		remotes.Alerted()
		events.snapshots.stale.Store(true)
	})
	if d.Config.Metrics != "" {
		go func() {
			// The supervisor works without metrics.
			endpoint := metrics.Endpoint{Address: d.Config.Metrics, HasPage: d.Config.ServesStatusPage(), Node: node}
			if err := d.Metrics.Serve(ctx, endpoint, events.snapshots); err != nil {
				log.Warnf("metrics: %v", err)
			}
		}()
	}
	group.Go(func() error { return d.serveControl(ctx, state) })
	return group.Wait()
}

// preflight logs the problems of the configuration that would otherwise show only when a host dies.
func (d Daemon) preflight(ctx context.Context) {
	log := d.Supervisor.Log
	for _, warning := range d.Config.FileWarnings() {
		log.Warn(warning)
	}
	if err := d.Config.CheckCommands(); err != nil {
		log.Warnf("%v; evacuations will wait until the command can be run", err)
	}
	if reserve := d.Config.Supervisor.Reserve; reserve != "" {
		aggregates, err := d.Nova.Aggregates(ctx) // warmUp logs a cloud that is unreachable
		if err == nil && !slices.ContainsFunc(aggregates, func(a nova.Aggregate) bool { return a.Name == reserve }) {
			log.Warnf("reserve: Nova has no host aggregate %s, so there are no reserved hosts", reserve)
		}
	}
}

// forwardNotices passes the notices of Pacemaker's alerts and of the fence hook to the supervisor until ctx ends.
// It also calls onAlert for each alert.
func (d Daemon) forwardNotices(ctx context.Context, s *supervisor.Supervisor, onAlert func()) {
	err := control.Listen(ctx, d.StateDir, func(n control.Notice) {
		if n != control.Recorded {
			onAlert()
		}
		s.OnClusterEvent(n != control.Recorded)
		if n == control.FencingEnded {
			s.OnFencingEnded()
		}
	})
	if err != nil {
		s.Log.Warnf("alerts and the hook cannot reach this supervisor, so it polls the cluster more often: %v", err)
	}
}

// serveControl handles requests on the control socket until ctx ends.
func (d Daemon) serveControl(ctx context.Context, s withWarnings) error {
	return control.Serve(ctx, control.Socket(d.StateDir), func(ctx context.Context, r control.Request) control.Response {
		switch r.Op {
		case control.OpReload:
			setVerbose(d.Supervisor.Log.Logger, r.Verbose)
		case control.OpTestAlert:
			if err := d.Metrics.RaiseTestAlert(); err != nil {
				return control.Response{Error: err.Error()}
			}
			d.Supervisor.Log.Info("an operator has raised the test alert")
		default:
			return s.Handle(ctx, r)
		}
		return control.Response{OK: true, Node: s.Owner}
	})
}

// onSIGHUP calls do at each SIGHUP until stop is called. Otherwise SIGHUP would end the process.
func onSIGHUP(do func()) (stop func()) {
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

// reloadCredentials reads the credentials and the certificates again. If that fails, the client keeps the old ones.
func reloadCredentials(ctx context.Context, client *nova.Client, log *logrus.Entry) {
	if err := client.Renew(ctx); err != nil && ctx.Err() == nil {
		log.Warnf("SIGHUP: %v", err)
		return
	}
	log.Info("SIGHUP: the credentials and certificates were reloaded")
}

// warmUp gets a token in advance, so that a takeover does not wait for Keystone. If the cloud
// cannot be reached, it logs that at once.
func warmUp(ctx context.Context, client *nova.Client, log *logrus.Entry) {
	if _, err := client.Services(ctx); err != nil && ctx.Err() == nil {
		log.Warnf("the cloud is unreachable: %s; fenced hosts are recorded, and evacuated as soon as it is reachable",
			nova.Explain(err))
	}
}

// ShellPresence names the lock in the state directory that a command holds while it evacuates from a shell.
const ShellPresence = "shell"

// shellGone reports whether no command evacuates from a shell of this node.
func shellGone(stateDir string) bool {
	p, err := cluster.Announce(stateDir, ShellPresence)
	if err != nil {
		if !errors.Is(err, cluster.ErrPresent) {
			fmt.Fprintln(os.Stderr, err)
		}
		return false
	}
	p.Withdraw()
	return true
}
