package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/bmcproof"
	"github.com/nova-evac/nova-evac/pkg/supervisor/detection"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// connections holds what a command needs if it queries Nova.
type connections struct {
	cfg  config.Config
	nova *nova.Client
	backend
}

// openConnections loads a command's settings, and opens Nova, the records and the cluster.
func openConnections(c *cli.Context) (conn connections, err error) {
	if conn.cfg, err = load(c); err != nil {
		return conn, err
	}
	if conn.nova, err = connect(conn.cfg, "shell"); err != nil {
		return conn, err
	}
	conn.backend, err = openBackend(conn.cfg.Records)
	return conn, err
}

// operator returns the executor of an operator's commands.
func (conn connections) operator() operator.Commands {
	return operator.Commands{Records: conn.records, Members: conn.members, Nova: conn.nova,
		Domain: conn.cfg.Supervisor.Domain, Fencings: conn.fencings,
		Monitors: conn.monitors(), AsksMonitors: conn.asksMonitors(),
		Node: conn.nodeOf, APITimeout: conn.cfg.Supervisor.Policy.APITimeout, Now: time.Now}
}

// manualEvacuation returns the recorder of hosts that are to be evacuated without a fencing by the cluster.
func (conn connections) manualEvacuation() operator.ManualEvacuation {
	manual := operator.ManualEvacuation{Records: conn.records, Nova: conn.nova, Probe: conn.probe,
		Domain:   conn.cfg.Supervisor.Domain,
		Fencings: conn.fencings, Node: conn.nodeOf, Now: time.Now, Machine: machine()}
	if conn.power != nil {
		manual.WhyFenced = witness(cluster.ByRequest, false).WhyFenced
	}
	return manual
}

// probe checks whether a host's machine is on, at the address that Nova has for its hypervisor.
func (conn connections) probe(ctx context.Context, host string) (string, cluster.ProbeResult) {
	h, err := conn.nova.Hypervisor(ctx, host)
	if err != nil {
		return "", cluster.NotProbed
	}
	return h.Address, cluster.Probe(ctx, h.Address)
}

// supervisorOptions connects a supervisor to the outside: the daemon, one in a shell, or a survey.
func (conn connections) supervisorOptions(owner string, log *logrus.Entry) supervisor.Options {
	forecaster := forecast.NewForecaster(conn.nova, conn.cfg.Supervisor)
	options := supervisor.Options{
		Settings: conn.cfg.Supervisor, Owner: owner, Records: conn.records, Members: conn.members, Nova: conn.nova,
		Probe: cluster.Probe, Forecast: forecaster.Of, WhyNotMovable: conn.whyNotMovable(forecaster),
		Commands: supervisor.Commands{
			Before: supervisor.Program(conn.cfg.BeforeEvacuation, conn.cfg.CommandTimeout),
			After:  supervisor.Program(conn.cfg.AfterEvacuation, conn.cfg.CommandTimeout),
		},
		Now: time.Now, Machine: machine(), Log: log,
	}
	if conn.power != nil {
		options.Cluster = cluster.Controller{Power: conn.power, Node: owner,
			Witness: witness(cluster.LastRequest(conn.fencings), true)}
		options.ConnectMonitors, options.BMCs = conn.connectMonitors, bmcproof.LocalCluster()
		options.Connections = &detection.Pacemaker{}
	} else { // only a cluster has the monitors' key
		options.Without |= supervisor.AskingMonitors
	}
	if files := conn.cfg.TransportURLFiles; len(files) > 0 {
		options.Broker = broker.New(files)
	}
	return options
}

// backend stores the records of fenced hosts. It is the cluster, or a records file that stands in for it.
type backend struct {
	records recordStore
	members facts.Membership

	// With a records file there is no cluster, and the remaining fields are nil.

	power *cluster.Power
	// fencings returns the fencing history.
	fencings func(context.Context) ([]cluster.Fencing, error)
	// nodeOf returns the node of the host with one of these names, or "" if there is none.
	nodeOf func(ctx context.Context, names ...string) (string, error)
}

// recordStore holds the records, the maintenance windows, the verifications and the drains.
type recordStore interface {
	store.Store
	store.Drains
	operator.Windows
}

// openBackend opens the records file at path, or the cluster if path is empty.
func openBackend(path string) (backend, error) {
	if path == "" {
		return backend{
			records: store.Pacemaker{}, members: cluster.Pacemaker{},
			power: cluster.NewPower(time.Now), fencings: cluster.Pacemaker{}.Fencings, nodeOf: nodeOf,
		}, nil
	}
	// The processes that share the file find each other through a directory next to it, so they all need its real path.
	// If the file is unusable, the first query reports that, and a gate waits for it.
	if resolved, err := (store.File{Path: path}).Resolve(); err == nil {
		path = resolved
	}
	dir := path + ".nodes"
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return backend{}, fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	return backend{records: store.File{Path: path}, members: cluster.Local{Dir: dir}}, nil
}

func nodeOf(ctx context.Context, names ...string) (string, error) {
	c, err := cluster.ReadConfig(ctx)
	return hostname.NodeIn(c, names...), err
}

// witness returns a witness of the cluster's fencings, with the fields of these names.
func witness(requested func(context.Context, string) (cluster.Answer, error), final bool) cluster.Witness {
	return cluster.Witness{Coverage: cluster.Pacemaker{}.Coverage, View: cluster.Pacemaker{}.View,
		Published: cluster.Recovery{}.Published, Requested: requested, Final: final}
}

// connect creates the Nova client of a command. role identifies the command in nova-api's log.
func connect(cfg config.Config, role string) (*nova.Client, error) {
	cfg.Nova.UserAgent = userAgent(role)
	client, err := nova.Connect(cfg.Nova)
	if err != nil {
		return nil, &exitError{exitMisuse, err}
	}
	return client, nil
}

// makeStateDir creates a process's state_dir. It refuses a directory that another user can modify.
func makeStateDir(dir string) error {
	if err := safefile.CheckOwned(dir); err != nil {
		return &exitError{exitMisuse, fmt.Errorf("state_dir: %w", err)}
	}
	if err := safefile.MakeOwned(dir); err != nil {
		return fmt.Errorf("state_dir: %w", err)
	}
	return nil
}

// findHost opens the connections, and looks up the host of a command that takes one.
func findHost(c *cli.Context, name string) (connections, operator.Host, error) {
	conn, err := openConnections(c)
	if err != nil {
		return conn, operator.Host{}, err
	}
	hosts, err := conn.findInNova(c, name)
	if err != nil {
		return conn, operator.Host{}, err
	}
	return conn, hosts[0], nil
}

// findInNova looks up hosts. It fails if a name does not identify exactly one Nova host.
func (conn connections) findInNova(c *cli.Context, names ...string) ([]operator.Host, error) {
	hosts, err := conn.operator().Find(c.Context, names...)
	for _, h := range hosts {
		if h.Service.Host == "" {
			return nil, fmt.Errorf("%s: host %s: the name matches no unique host in Nova; "+
				"'nova-evac status' lists the candidates", c.Command.Name, h.Name)
		}
	}
	return hosts, err
}
