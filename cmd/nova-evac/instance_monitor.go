package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/agent/daemon"
	"github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

func instanceMonitorCommand() *cli.Command {
	return &cli.Command{
		Name:  "instance-monitor",
		Usage: "report this host's libvirt domains and disks to the supervisors, and remove leftover guests",
		Description: "Answers on TCP port " + instancemonitor.Port + " with the ID and the state of each domain, to " +
			"clients that have Pacemaker's key.\nIt also tells them which instances' disks nova-compute would find. " +
			"Every minute it writes this host's mark\nbeside those disks. If other hosts share their directory, " +
			"it adds the mount to " + cluster.MountsFile + ".\nAt the request of an evacuation, it shuts down and " +
			"undefines a guest that Nova has defined in the last 30\nminutes. It deletes no disk.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "address", Usage: "listen only at this `IP` address (default: all)"},
			&cli.StringFlag{Name: "key-file", Usage: "`FILE` with the key of Pacemaker's remote connections",
				Value: instancemonitor.DefaultKeyFile, EnvVars: []string{instancemonitor.KeyFileVariable}},
			&cli.StringFlag{Name: "socket", Usage: "`PATH` of libvirt's read-only socket (default: that of libvirtd, " +
				"or else of virtqemud); the writable one has that path without -ro"},
			&cli.BoolFlag{Name: "keep-leftover-guests", Usage: "remove no guest, and never open libvirt's writable " +
				"socket; an instance with a leftover guest then needs an operator",
				EnvVars: []string{"NOVA_EVAC_KEEP_LEFTOVER_GUESTS"}},
		}, parameterFlags("verbose")...),
		Action: runInstanceMonitor,
	}
}

func runInstanceMonitor(c *cli.Context) error {
	if c.Args().Present() {
		return misuse("instance-monitor: unexpected argument %q", c.Args().First())
	}
	address := c.String("address")
	if _, err := netip.ParseAddr(address); address != "" && err != nil {
		return misuse("instance-monitor: --address: %q is not an IP address", address)
	}
	keyFile := c.String("key-file")
	if _, err := instancemonitor.LoadKey(keyFile); err != nil {
		return misuse("instance-monitor: %w", err)
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(address, instancemonitor.Port))
	if err != nil {
		return fmt.Errorf("instance-monitor: %w", err)
	}
	logger, flush := daemon.NewLogger(c.App.ErrWriter, c.Bool("verbose"))
	defer flush()
	logger.Infof("the instance monitor listens at %s", listener.Addr())
	libvirt := monitor.Libvirt{Socket: c.String("socket")}
	log := logrus.NewEntry(logger)
	storage := monitor.NewStorageWatch(log)
	go storage.Run(c.Context) // a storage that hangs must not delay the exit
	remover := monitor.NewRemover(c.Context, monitor.RemoverOptions{Hypervisor: libvirt,
		Host: func() string { return storage.Marks().Host }, KeepsGuests: c.Bool("keep-leftover-guests"),
		Now: time.Now, Log: log})
	server := monitor.Server{KeyFile: keyFile, Domains: libvirt.Domains, Marks: storage.Marks,
		Answer: storage.Answer, Guests: remover.Answer, Log: log}
	if err := server.Serve(c.Context, listener); err != nil {
		return fmt.Errorf("instance-monitor: %w", err)
	}
	return nil
}

// monitorAsker reaches the instance monitors of Nova's hosts. It keeps a name's addresses while the name servers fail.
type monitorAsker struct {
	nova     *nova.Client
	client   *instancemonitor.Client
	resolver *cluster.Resolver
	// locate completes what a caller knows of a host's node.
	locate func(context.Context, hostmonitor.HostState) hostmonitor.HostState
}

func (conn connections) monitorAsker() monitorAsker {
	client := &instancemonitor.Client{KeyFile: instancemonitor.KeyFile()}
	asGiven := func(_ context.Context, h hostmonitor.HostState) hostmonitor.HostState { return h }
	return monitorAsker{conn.nova, client, cluster.NewResolver(time.Now), asGiven}
}

// askReport is the value of supervisor.Options.AskMonitor.
func (m monitorAsker) askReport(ctx context.Context, h hostmonitor.HostState) (instancemonitor.Report, error) {
	var report instancemonitor.Report
	err := m.tryAddresses(ctx, h, func(address string) (err error) {
		report, err = m.client.Ask(ctx, address)
		return err
	})
	return report, err
}

// askDisks is the value of supervisor.Options.AskDisks.
func (m monitorAsker) askDisks(ctx context.Context, h hostmonitor.HostState,
	q instancemonitor.DiskQuestion) (answer instancemonitor.DiskAnswer, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, instancemonitor.AskTimeout, instancemonitor.ErrSilent)
	defer cancel()
	err = m.tryAddresses(ctx, h, func(address string) (err error) {
		answer, err = m.client.AskDisks(ctx, address, q)
		return err
	})
	return answer, err
}

// askGuests is the value of supervisor.Options.AskGuests. It may repeat a request at another address, which is
// harmless: a monitor starts a removal only once, and only for its own host.
func (m monitorAsker) askGuests(ctx context.Context, h hostmonitor.HostState,
	r instancemonitor.GuestRequest) (guests map[string]instancemonitor.Guest, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, instancemonitor.AskTimeout, instancemonitor.ErrSilent)
	defer cancel()
	err = m.tryAddresses(ctx, h, func(address string) (err error) {
		guests, err = m.client.AskGuests(ctx, address, r)
		return err
	})
	return guests, err
}

// tryAddresses calls ask with the addresses of a host's monitor, until one call succeeds. The error is that of an
// address that has answered, if one has: the monitor may listen at only one.
func (m monitorAsker) tryAddresses(ctx context.Context, h hostmonitor.HostState, ask func(string) error) (err error) {
	h = m.locate(ctx, h)
	var hypervisor nova.Hypervisor
	if h.Address == "" && h.Service.Host != "" {
		hypervisor, err = m.nova.Hypervisor(ctx, h.Service.Host) // the client caches it
	}
	if err != nil {
		return fmt.Errorf("find its address: %w", err)
	}
	node := cmp.Or(h.Node, h.Service.Host)
	addresses, err := m.resolver.Resolve(ctx, instancemonitor.Address(node, h.Address, hypervisor))
	for _, address := range addresses {
		failure := ask(address)
		if failure == nil {
			return nil
		}
		if err == nil || errors.Is(err, instancemonitor.ErrRefused) || errors.Is(err, instancemonitor.ErrSilent) {
			err = failure
		}
	}
	return err
}
