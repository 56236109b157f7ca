package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/bmcproof"
	"github.com/nova-evac/nova-evac/pkg/supervisor/detection"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// idleDetection measures the keepalive connections to some hosts' monitors, and the rounds of a Prover in which no proof is
// due. The kernel's work on the probes belongs to no process, and is left out.
func idleDetection(ctx context.Context, client *instancemonitor.Client, hosts []hostmonitor.HostState) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		nodes  []instancemonitor.Node
		site   bmcproof.Site
		opened atomic.Int64
	)
	for _, h := range hosts {
		nodes, site.Hosts = append(nodes, h.MonitorNode()), append(site.Hosts, bmcproof.Host{Node: h.MonitorNode()})
	}
	log := logrus.NewEntry(logrus.New())
	detector := detection.New(detection.Options{
		Nodes: func() []instancemonitor.Node { return nodes }, Log: log,
		Connect: func(ctx context.Context, node instancemonitor.Node) (instancemonitor.Keepalive, error) {
			defer opened.Add(1)
			return client.OpenKeepalive(ctx, node.Connection)
		},
	})
	prover := bmcproof.Prover{Site: func() bmcproof.Site { return site }, Now: time.Now, Log: log}
	running.Go(func() { detector.Run(ctx) })
	running.Go(func() { prover.Run(ctx) })
	hasEachOnce := func(context.Context) error {
		if n := opened.Load(); n != int64(len(hosts)) {
			return fmt.Errorf("%d connections were opened to %d hosts", n, len(hosts))
		}
		return nil
	}
	if err := lab.Wait(ctx, time.Minute, "the keepalive connections", hasEachOnce); err != nil {
		return err
	}
	const period = 4 * time.Second
	used := cpuPerCall(func() { loop.Sleep(ctx, period) })
	if err := hasEachOnce(ctx); err != nil {
		return err
	}
	tell("guests", fmt.Sprintf("keepalive connections to %d idle hosts", len(hosts)),
		fmt.Sprintf("%.2f%% of a CPU at both ends", 100*float64(used)/float64(period)),
		fmt.Sprintf("under %d%%", len(hosts)/100))
	return nil
}
