package guests

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// site is one watcher on the simulated cloud, with the hosts a, b and c. The instances are on a.
type site struct {
	*testing.T
	*novasim.Cloud
	watcher *Watcher
	rules   string
	ids     []string
	hosts   map[string]*hostmonitor.HostState
	// reports replaces what a host's monitor answers.
	reports map[string]func(instancemonitor.Report) (instancemonitor.Report, error)
	// editServer, if set, changes what Nova says about an instance.
	editServer func(*nova.Server)
	// isSecond is true while another supervisor comes first.
	isSecond bool
	// novaErr fails the queries about instances, and startErr the starts.
	novaErr, startErr error
	requests, starts  atomic.Int32
	// crashesMu guards crashes during a round, which handles its hosts concurrently.
	crashesMu sync.Mutex
	crashes   []status.Crash
	hangs     []status.Crash
}

// onSite runs a test with a watcher that has had its first round.
func onSite(t *testing.T, batch novasim.Batch, test func(s *site)) {
	onHosts(t, []string{"a", "b", "c"}, batch, test)
}

func onHosts(t *testing.T, hosts []string, batch novasim.Batch, test func(s *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{T: t, rules: "leave tag:leave, restart all", hosts: map[string]*hostmonitor.HostState{},
			reports: map[string]func(instancemonitor.Report) (instancemonitor.Report, error){},
			Cloud: novasim.New(novasim.Config{Hosts: hosts, MoveTime: 3 * time.Minute,
				LandTime: 25 * time.Second, RebuildTime: 30 * time.Second, SettleTime: 5 * time.Second})}
		for _, name := range hosts {
			s.hosts[name] = &hostmonitor.HostState{Node: name, Service: nova.Service{Host: name}, Connected: true, Healthy: true}
		}
		batch.Host, batch.Count = "a", max(batch.Count, 1)
		var err error
		s.ids, err = s.AddInstances(batch)
		s.must(err)
		s.failOver()
		test(s)
	})
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// failOver replaces the watcher by one that remembers nothing.
func (s *site) failOver() {
	restarts, err := rules.ParseRestarts(s.rules)
	s.must(err)
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	s.watcher = New(Options{State: s, Nova: cloud{novasim.Direct{Cloud: s.Cloud}, s}, Rules: restarts,
		OnStart: func(string, string) {}, Observer: s, Now: time.Now, Log: logrus.NewEntry(quiet)})
	s.watcher.Monitors = (&novasim.Monitors{OnReport: s.ask}).Connect(s.watcher.Locate)
	s.watcher.Round(s.Context())
}

func (s *site) Hosts() (states []hostmonitor.HostState) {
	for _, name := range slices.Sorted(maps.Keys(s.hosts)) {
		states = append(states, *s.hosts[name])
	}
	return states
}

func (s *site) MayRestart(context.Context, hostmonitor.HostState) (bool, error) {
	return !s.isSecond, nil
}

func (s *site) OnCrash(c status.Crash) {
	s.crashesMu.Lock()
	defer s.crashesMu.Unlock()
	s.crashes = append(s.crashes, c)
}

func (s *site) OnRestart(status.Crash) {}

func (s *site) OnHang(c status.Crash) { s.hangs = append(s.hangs, c) }

func (s *site) ask(_ context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
	report, err := s.Monitor(node.Name)
	if replace := s.reports[node.Name]; replace != nil {
		return replace(report)
	}
	return report, err
}

func (s *site) silence(host string) {
	s.reports[host] = func(instancemonitor.Report) (instancemonitor.Report, error) {
		return instancemonitor.Report{}, instancemonitor.ErrSilent
	}
}

// claim has a host report a domain in addition to its own.
func (s *site) claim(host string, d instancemonitor.Domain) {
	s.reports[host] = func(r instancemonitor.Report) (instancemonitor.Report, error) {
		r.Domains = append(slices.DeleteFunc(r.Domains, func(own instancemonitor.Domain) bool { return own.ID == d.ID }), d)
		return r, nil
	}
}

// watch runs rounds for a time, and returns the entries of all of them.
func (s *site) watch(duration time.Duration) (entries []status.Host) {
	for range duration / roundInterval {
		time.Sleep(roundInterval)
		s.watcher.Round(s.Context())
		entries = append(entries, s.watcher.Findings().Entries...)
	}
	return entries
}

func (s *site) watchQuietly(duration time.Duration) {
	s.Helper()
	if entries := s.watch(duration); len(entries) > 0 {
		s.Fatalf("%s is named: %s", entries[0].Host, entries[0].WaitingFor)
	}
}

// entry returns the only entry of the last round that has a cause.
func (s *site) entry(host string, cause status.Cause, text string) status.Host {
	s.Helper()
	all := s.watcher.Findings().Entries
	matches := slices.DeleteFunc(slices.Clone(all), func(e status.Host) bool { return e.Cause != cause })
	if len(matches) != 1 || matches[0].Host != host || !strings.Contains(matches[0].WaitingFor, text) {
		s.Fatalf("want %s on %s with %q, got %+v", cause, host, text, all)
	}
	return matches[0]
}

func (s *site) runs(id string) bool {
	report, _ := s.Monitor(s.Instance(id).Host)
	return slices.ContainsFunc(report.Domains, func(d instancemonitor.Domain) bool { return d.ID == id && d.Runs() })
}

// cloud counts and fails the requests with which each inquiry begins.
type cloud struct {
	novasim.Direct
	s *site
}

func (c cloud) InstanceIDsOn(ctx context.Context, host string) ([]string, error) {
	c.s.requests.Add(1)
	ids, err := c.Direct.InstanceIDsOn(ctx, host)
	return ids, errors.Join(err, c.s.novaErr)
}

func (c cloud) Server(ctx context.Context, id string) (nova.Server, error) {
	c.s.requests.Add(1)
	if c.s.novaErr != nil {
		return nova.Server{}, c.s.novaErr
	}
	server, err := c.Direct.Server(ctx, id)
	if c.s.editServer != nil {
		c.s.editServer(&server)
	}
	return server, err
}

func (c cloud) Start(ctx context.Context, id string) error {
	c.s.starts.Add(1)
	if c.s.startErr != nil {
		return c.s.startErr
	}
	return c.Direct.Start(ctx, id)
}
