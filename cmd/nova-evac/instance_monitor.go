package main

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/agent/daemon"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

func instanceMonitorCommand() *cli.Command {
	return &cli.Command{
		Name:  "instance-monitor",
		Usage: "report this host's libvirt domains to the supervisors",
		Description: "Answers on TCP port " + instancemonitor.Port + " with the ID and the state of each domain, to " +
			"clients that have Pacemaker's key.\nIt changes nothing. The supervisors ask it if instance_monitor=yes is set.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "address", Usage: "listen only at this `IP` address (default: all)"},
			&cli.StringFlag{Name: "key-file", Usage: "`FILE` with the key of Pacemaker's remote connections",
				Value: instancemonitor.DefaultKeyFile, EnvVars: []string{instancemonitor.KeyFileVariable}},
			&cli.StringFlag{Name: "socket", Usage: "`PATH` of libvirt's read-only socket (default: that of libvirtd, " +
				"or else of virtqemud)"},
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
	libvirt := instancemonitor.Libvirt{Socket: c.String("socket")}
	server := instancemonitor.Server{KeyFile: keyFile, Domains: libvirt.Domains, Log: logrus.NewEntry(logger)}
	if err := server.Serve(c.Context, listener); err != nil {
		return fmt.Errorf("instance-monitor: %w", err)
	}
	return nil
}

// monitorAsker returns the value of supervisor.Options.AskMonitor. It keeps a name's addresses while the name servers fail.
func (conn connections) monitorAsker() func(context.Context, hostmonitor.HostState) (instancemonitor.Report, error) {
	client, resolver := &instancemonitor.Client{KeyFile: instancemonitor.KeyFile()}, cluster.NewResolver(time.Now)
	return func(ctx context.Context, h hostmonitor.HostState) (report instancemonitor.Report, err error) {
		var hypervisor nova.Hypervisor
		if h.Address == "" && h.Service.Host != "" {
			hypervisor, err = conn.nova.Hypervisor(ctx, h.Service.Host) // the client caches it
		}
		if err != nil {
			return report, fmt.Errorf("find its address: %w", err)
		}
		addresses, err := resolver.Resolve(ctx, instancemonitor.Address(h.Node, h.Address, hypervisor))
		for _, address := range addresses {
			if report, err = client.Ask(ctx, address); err == nil {
				break
			}
		}
		return report, err
	}
}
