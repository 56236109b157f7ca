package main

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime/debug"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/agent/daemon"
	"github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

func instanceMonitorCommand() *cli.Command {
	return &cli.Command{
		Name:  "instance-monitor",
		Usage: "report this host's libvirt domains and disks to the supervisors, and remove leftover guests",
		Description: "Answers on TCP port " + instancemonitor.Port + " with the ID and the state of each domain, to " +
			"clients that have Pacemaker's key.\nIt also tells them which instances' disks nova-compute would find. " +
			"Every minute it writes this host's mark\nbeside those disks. If other hosts share their directory, " +
			"it adds the mount to " + cluster.MountsFile + ".\nAt the request of an evacuation, it shuts down and " +
			"undefines a guest that Nova has defined in the last 30\nminutes. It deletes no disk. It reads the statistics of " +
			"the guests that hang_rules selects.",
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
	debug.SetMemoryLimit(monitor.MemoryLimit)
	logger.Infof("the instance monitor listens at %s", listener.Addr())
	libvirt := monitor.Libvirt{Socket: c.String("socket")}
	log := logrus.NewEntry(logger)
	storage := monitor.NewStorageWatch(libvirt, log)
	go storage.Run(c.Context) // a storage that hangs must not delay the exit
	remover := monitor.NewRemover(c.Context, monitor.RemoverOptions{Hypervisor: libvirt,
		Host: func() string { return storage.Marks().Host }, KeepsGuests: c.Bool("keep-leftover-guests"),
		Now: time.Now, Log: log})
	server := monitor.Server{KeyFile: keyFile, Domains: libvirt.Domains, Marks: storage.Marks,
		Answer: storage.Answer, Guests: remover.Answer, OnSilence: storage.OnSilence, Log: log}
	sampler := monitor.NewSampler(libvirt, time.Now, log)
	server.Sample, server.Pulses = sampler.Request, sampler.Pulses
	server.Machine = monitor.LocalMachine
	server.PanicLog = func() instancemonitor.PanicLog { return monitor.ReadPanicLog(os.DirFS("/sys")) }
	if err := server.Serve(c.Context, listener); err != nil {
		return fmt.Errorf("instance-monitor: %w", err)
	}
	return nil
}
