package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sync/errgroup"

	agent "github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks/finder"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/supervisor/guests"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const guestsPerHost = 200

// watchGuests measures a supervisor's rounds against instance monitors on loopback. Both ends are in this process, and
// libvirt is left out. The baseline only fetches the reports.
func watchGuests(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "nova-evac-bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	key := filepath.Join(dir, "authkey")
	if err := os.WriteFile(key, []byte(rand.Text()+rand.Text()), 0o600); err != nil {
		return err
	}
	return errors.Join(watchHosts(ctx, key, 100, true), watchHosts(ctx, key, 1000, false))
}

// monitoredCloud has the instances that its monitors report. Any request but the list of a host's instances panics.
type monitoredCloud struct {
	guests.Nova
	guests.State
	hosts    []hostmonitor.HostState
	ids      map[string][]string
	requests atomic.Int64
	// seen has the marks in the pool that all hosts share, each from markedAt. It is nil if no host has a mark.
	seen     map[string]time.Time
	markedAt time.Time
}

func (c *monitoredCloud) Hosts() []hostmonitor.HostState { return c.hosts }
func (c *monitoredCloud) Skew() nova.Skew                { return nova.Skew{} }

func (c *monitoredCloud) InstanceIDsOn(_ context.Context, host string) ([]string, error) {
	c.requests.Add(1)
	return c.ids[host], nil
}

// addHost starts a monitor, which ends with ctx.
func (c *monitoredCloud) addHost(ctx context.Context, server agent.Server, running *sync.WaitGroup) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	number := len(c.hosts)
	name := fmt.Sprintf("compute-%04d", number)
	var domains []instancemonitor.Domain
	for n := range guestsPerHost {
		id := fmt.Sprintf("%08x-0000-4000-8000-%012x", number, n)
		domains = append(domains, instancemonitor.Domain{ID: id, State: instancemonitor.Running, Reason: 1})
		c.ids[name] = append(c.ids[name], id)
	}
	c.hosts = append(c.hosts,
		hostmonitor.HostState{Node: name, Address: listener.Addr().String(), Service: nova.Service{Host: name},
			Connected: true})
	server.Domains = func(context.Context) ([]instancemonitor.Domain, error) { return domains, nil }
	if c.seen != nil {
		c.seen[name] = c.markedAt
		server.Marks = func() instancemonitor.Marks {
			storage := instancemonitor.Storage{Host: name, Kind: instancemonitor.Ceph, Name: "vms"}
			return instancemonitor.Marks{Storage: storage, Written: c.markedAt, Seen: c.seen}
		}
	}
	running.Go(func() { _ = server.Serve(ctx, listener) }) // a monitor that fails shows as a failed request
	return nil
}

func watchHosts(ctx context.Context, key string, hosts int, share bool) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	log, cloud := logrus.NewEntry(logrus.New()), &monitoredCloud{ids: map[string][]string{}}
	if share {
		cloud.seen, cloud.markedAt = map[string]time.Time{}, time.Now().Truncate(time.Second)
	}
	for range hosts {
		if err := cloud.addHost(ctx, agent.Server{KeyFile: key, OnSilence: func(bool) {}, Log: log}, &running); err != nil {
			return err
		}
	}
	client := &instancemonitor.Client{KeyFile: key}
	var failures atomic.Int64
	ask := func(ctx context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
		report, err := client.Ask(ctx, node.Connection) // each has a port of its own, which a HostClient would not use
		if err != nil || len(report.Domains) != guestsPerHost {
			failures.Add(1)
		}
		return report, err
	}
	baseline := cpuPerCall(func() {
		var group errgroup.Group
		group.SetLimit(64) // as the watcher does
		for _, h := range cloud.hosts {
			group.Go(func() error { _, err := ask(ctx, h.MonitorNode()); return err })
		}
		_ = group.Wait() // ask counts the failures
	})
	before := liveHeap()
	watcher := guests.New(guests.Options{State: cloud, Nova: cloud, OnStart: func(string, string) {},
		Observer: &event.Observer{Now: time.Now},
		Now:      time.Now, Log: log})
	watcher.Monitors = (&novasim.Monitors{OnReport: ask}).Connect(watcher.Locate)
	watcher.Round(ctx)
	first := cloud.requests.Swap(0)
	round := cpuPerCall(func() { watcher.Round(ctx) })
	memory := liveHeap() - before
	if n := failures.Load(); n > 0 || len(watcher.Findings().Entries) > 0 {
		return fmt.Errorf("%d requests to monitors have failed; the findings are %v", n, watcher.Findings().Entries)
	}
	tell("guests", fmt.Sprintf("a round without news, %d hosts with %d guests each", hosts, guestsPerHost),
		fmt.Sprintf("%.0f ms of CPU at both ends (fetching alone: %.0f ms), %.1f MB; %d requests to Nova (first round: %d)",
			ms(round), ms(baseline), memory/(1<<20), cloud.requests.Load(), first), "no request")
	if share {
		if err := judgeMarks(ctx, cloud.hosts, watcher.Findings().Marks, round); err != nil {
			return err
		}
	}
	return idleDetection(ctx, client, cloud.hosts)
}

// declaredPool is a Nova in which one aggregate declares all hosts. Any request about an instance panics.
type declaredPool struct {
	finder.Nova
	hosts []string
}

func (declaredPool) Skew() nova.Skew                                  { return nova.Skew{} }
func (declaredPool) CanEvacuateStopped(context.Context) (bool, error) { return true, nil }

func (p declaredPool) Aggregates(context.Context) ([]nova.Aggregate, error) {
	return []nova.Aggregate{{Hosts: p.hosts, Metadata: map[string]string{rules.SharedDisks: "true"}}}, nil
}

// judgeMarks adds what a supervisor makes of the marks to the cost of a round. It counts one judgement for each round.
func judgeMarks(
	ctx context.Context, hosts []hostmonitor.HostState, marks disks.Reports, round time.Duration,
) error {
	var pool declaredPool
	request := finder.Request{Reports: marks, IsFinal: true}
	for _, h := range hosts {
		pool.hosts = append(pool.hosts, h.Node)
		request.Services = append(request.Services, nova.Service{Host: h.Node, Up: true, Enabled: true})
	}
	request.Hosts = request.Services
	troubles := finder.Finder{Nova: pool, Now: time.Now}
	var found finder.Findings
	var err error
	judgement := cpuPerCall(func() { found, err = troubles.Find(ctx, request) })
	if err != nil || len(found.Groups) != 1 || len(found.Troubles) > 0 {
		return fmt.Errorf("the marks of one pool show %+v, with the error %v", found, err)
	}
	const roundInterval = 10 * time.Second
	tell("guests", fmt.Sprintf("%d monitors with %[1]d marks each", len(hosts)),
		fmt.Sprintf("%.1f%% of a CPU at both ends; judging the marks takes %.0f ms",
			100*float64(round+judgement)/float64(roundInterval), ms(judgement)), "under 5% for the supervisor")
	return nil
}

// cpuPerCall returns the mean CPU time of this process during some calls.
func cpuPerCall(call func()) time.Duration {
	const calls = 5
	used := func() time.Duration {
		var usage syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for bad arguments
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	before := used()
	for range calls {
		call()
	}
	return (used() - before) / calls
}

// liveHeap returns the size of the reachable objects, in bytes.
func liveHeap() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
