package supervisor_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

var computes = []string{"compute-1", "compute-2", "compute-3"}

// site is a powered world whose cluster covers all three hosts.
type site struct {
	*world
	mu       sync.Mutex
	config   cluster.Coverage
	requests atomic.Int64 // about single hosts and instances
	listings atomic.Int64
	// noUptime makes Nova refuse the uptime, and failing makes it fail.
	noUptime, failing atomic.Bool
	// skew is what the clocks of Nova's APIs show.
	skew nova.Skew
}

// countingNova counts the requests of a site's supervisors.
type countingNova struct {
	supervisor.Nova
	s *site
}

func (n countingNova) Skew() nova.Skew { return n.s.skew }

func (n countingNova) Services(ctx context.Context) ([]nova.Service, error) {
	n.s.listings.Add(1)
	return n.Nova.Services(ctx)
}

func (n countingNova) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	n.s.requests.Add(1)
	return n.Nova.Servers(ctx, host)
}

func (s *site) uptime(ctx context.Context, host string) (time.Duration, error) {
	s.requests.Add(1)
	switch {
	case s.noUptime.Load():
		return 0, nova.Refusal("read the uptime", 501, nil)
	case s.failing.Load():
		return 0, nova.Refusal("read the uptime", 500, nil)
	}
	return novasim.Direct{Cloud: s.cloud}.Uptime(ctx, host)
}

// newSite runs test on a site with six instances on compute-1, and no supervisors.
func newSite(t *testing.T, test func(s *site), configure ...func(*novasim.Config)) {
	t.Helper()
	simulateWithPower(t, 6, func(w *world, _ *fakePower) {
		s := &site{world: w, config: cluster.Coverage{Nodes: map[string]cluster.Cover{}}}
		for _, host := range computes {
			s.config.Nodes[host] = cluster.Cover{Plug: host, Hooked: true,
				Connection: cluster.Connection{State: cluster.Connected, Began: time.Now().Add(-24 * time.Hour)}}
		}
		w.coverage = func(context.Context) (cluster.Coverage, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			config := s.config
			config.Nodes = maps.Clone(config.Nodes)
			return config, nil
		}
		w.options = func(o *fakes) { o.Nova, o.Uptime, o.Machine = countingNova{o.Nova, s}, s.uptime, o.Owner }
		test(s)
	}, configure...)
}

// supervise starts three supervisors that receive alerts, and lets them come to rest.
func (s *site) supervise() {
	for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
		s.start(node).OnClusterEvent(true)
	}
	time.Sleep(time.Minute)
	synctest.Wait() // each has a poll due now, which would race with the test's next step
}

func (s *site) configure(host string, change func(*cluster.Cover)) {
	s.mu.Lock()
	cover := s.config.Nodes[host]
	change(&cover)
	s.config.Nodes[host] = cover
	s.mu.Unlock()
	for _, p := range s.running {
		p.OnClusterEvent(true)
	}
}

// setNode sets how Pacemaker shows a host. Only ctl2, which holds the connection, gets an alert.
func (s *site) setNode(host string, node cluster.Node) {
	state := cluster.Closed
	if node.Online || node.Unclean {
		state = cluster.Connecting
	}
	s.setConnection(host, node, func(c *cluster.Connection) {
		if c.State = state; state == cluster.Closed {
			c.StoppedAt = time.Now()
		}
	})
}

func (s *site) setConnection(host string, node cluster.Node, change func(*cluster.Connection)) {
	s.mu.Lock()
	if cover, covered := s.config.Nodes[host]; covered {
		change(&cover.Connection)
		s.config.Nodes[host] = cover
	}
	s.mu.Unlock()
	s.members.set(func(v *cluster.View) { v.Nodes[host] = node })
	if p := s.running["ctl2"]; p != nil {
		p.OnClusterEvent(true)
	}
}

func (s *site) changeHost(host string, change novasim.HostChange) {
	s.Helper()
	s.must(s.cloud.ChangeHost(host, change))
}

// shutDown has a remote node leave cleanly and go off. Its port closes first: pacemaker_remote stops listening when it
// asks the cluster to disconnect (execd_stop_tls_server).
func (s *site) shutDown(host string) {
	s.changeHost(host, novasim.HostChange{Power: "off"})
	s.setNode(host, cluster.Node{Remote: true})
}

// reboot has a remote node leave cleanly, boot after a while, and be connected again.
func (s *site) reboot(host string, takes time.Duration) {
	s.shutDown(host)
	time.Sleep(takes)
	s.changeHost(host, novasim.HostChange{Power: "on"})
	s.connect(host)
}

// connect has Pacemaker connect to a remote node.
func (s *site) connect(host string) {
	s.setConnection(host, cluster.Node{Remote: true, Online: true}, func(c *cluster.Connection) {
		c.State, c.Began = cluster.Connected, time.Now()
	})
}

func (s *site) disable(host string) {
	s.Helper()
	s.must(s.cloud.SetService(host, nova.Disabled("new disks")))
}

// headline returns the first line of status on a controller, and its entries.
func (s *site) headline(node string) (string, []status.Host) {
	response := s.running[node].Handle(s.Context(), control.Request{Op: control.OpStatus})
	return status.Summary(response.Hosts, status.Pace{}, status.Viewer{Now: time.Now(), Census: response.Census}), response.Hosts
}

// expectListed fails unless every controller names exactly these hosts, each as "host phase cause".
func (s *site) expectListed(want ...string) {
	s.Helper()
	for _, node := range slices.Sorted(maps.Keys(s.running)) {
		headline, hosts := s.headline(node)
		if got := entries(hosts); !slices.Equal(got, want) {
			s.Errorf("%s names %q, want %q: %s", node, got, want, headline)
		}
	}
}

func entries(hosts []status.Host) (all []string) {
	for _, h := range hosts {
		all = append(all, strings.TrimSpace(h.Host+" "+string(h.Phase)+" "+string(h.Cause)))
	}
	return all
}

func (s *site) expectHeadline(want string) {
	s.Helper()
	if got, _ := s.headline("ctl1"); got != want {
		s.Errorf("headline: %s\nwant:     %s", got, want)
	}
}

const allProtected = "Nothing to do. No compute host is down or being evacuated. 3 of 3 hosts are protected."

func TestAccount(t *testing.T) {
	remote, member := cluster.Node{Remote: true}, cluster.Node{}
	for name, c := range map[string]struct {
		event    func(s *site)
		want     []string
		headline string
	}{
		"nothing happens": {event: func(*site) {}, headline: allProtected},
		"a remote node shuts down": {
			event: func(s *site) { s.park("compute-1", cluster.Left); s.shutDown("compute-1") }, want: []string{"compute-1 unfenced shut_down"},
			headline: "YOU HAVE TO ACT for compute-1. Down: 6 instances of compute-1.",
		},
		"a member shuts down": {
			event: func(s *site) { s.shutDown("compute-1"); s.setNode("compute-1", member) },
			want:  []string{"compute-1 unfenced shut_down"},
		},
		"a dead host is shown as online": {
			event: func(s *site) { s.changeHost("compute-1", novasim.HostChange{Power: "off"}) },
			want:  []string{"compute-1 unfenced lost"},
		},
		"a fencing never ends": {
			event: func(s *site) {
				s.shutDown("compute-1")
				s.setNode("compute-1", cluster.Node{Remote: true, Unclean: true})
			},
			want: []string{"compute-1 unfenced lost"},
		},
		"a host cannot be probed": {
			event: func(s *site) {
				s.fakePower.set(func() { s.fakePower.probeResults = map[string]cluster.ProbeResult{"compute-1": cluster.NotProbed} })
				s.changeHost("compute-1", novasim.HostChange{Power: "off"})
			},
			want: []string{"compute-1 unfenced unknown"},
		},
		"an empty host shuts down": {
			event: func(s *site) { s.shutDown("compute-2") }, want: []string{"compute-2 unprotected lost"},
			headline: "WARNING for compute-2. No instances are down.",
		},
		"an empty, disabled host shuts down": {
			event:    func(s *site) { s.disable("compute-2"); s.shutDown("compute-2") },
			headline: "Nothing to do. 2 of 3 hosts are protected. Out of use: compute-2.",
		},
		"a disabled host with instances shuts down": {
			event: func(s *site) { s.disable("compute-1"); s.park("compute-1", cluster.Left); s.shutDown("compute-1") },
			want:  []string{"compute-1 unfenced shut_down"},
		},
		"a disarmed host shuts down": {
			event: func(s *site) {
				s.must(s.records.Disarm(s.Context(), record.Disarmed{Host: "compute-1"}))
				s.shutDown("compute-1")
			},
			headline: "Nothing to do. 2 of 3 hosts are protected. Not monitored, as configured: compute-1.",
		},
		"a connection is unmanaged": {
			event: func(s *site) { s.configure("compute-1", func(c *cluster.Cover) { c.Connection.Unmanaged = true }) },
			want:  []string{"compute-1 unprotected not_monitored"},
		},
		"a connection is stopped": {
			event: func(s *site) {
				s.setNode("compute-1", remote)
				s.configure("compute-1", func(c *cluster.Cover) { c.Connection.Stopped = true })
			},
			want: []string{"compute-1 unprotected not_monitored"},
		},
		"nova-compute stops": {
			event: func(s *site) { s.changeHost("compute-1", novasim.HostChange{Compute: "kill"}) },
			want:  []string{"compute-1 unprotected compute_down"},
		},
		"nova-compute does not start after a reboot": {
			event: func(s *site) {
				s.reboot("compute-1", 10*time.Second)
				s.changeHost("compute-1", novasim.HostChange{Compute: "kill"})
			},
			want: []string{"compute-1 unfenced compute_down"},
		},
		"a host reboots, and its uptime cannot be read": {
			event: func(s *site) {
				s.failing.Store(true)
				s.reboot("compute-1", 80*time.Second)
				time.Sleep(5 * time.Minute)
			},
			want: []string{"compute-1 unfenced unknown"},
		},
		"Nova does not know a host": {
			event: func(s *site) { s.configure("compute-2", func(c *cluster.Cover) { c.Plug = "other" }) },
			want:  []string{"other unprotected unknown_host"},
		},
		"Nova does not answer": {
			event:    func(s *site) { s.setNovaDown(true) },
			want:     []string{"* unprotected nova_unavailable"},
			headline: "WARNING for all hosts. Nova does not answer, so it is unknown whether instances are down.",
		},
	} {
		t.Run(name, func(t *testing.T) {
			newSite(t, func(s *site) {
				s.supervise()
				c.event(s)
				time.Sleep(2 * time.Minute)
				s.expectListed(c.want...)
				if c.headline != "" {
					s.expectHeadline(c.headline)
				}
			})
		})
	}
}

func TestAccountHasOneMessageForOneCause(t *testing.T) {
	newSite(t, func(s *site) {
		s.supervise()
		for _, host := range computes { // RabbitMQ stops
			s.changeHost(host, novasim.HostChange{Compute: "kill"})
			time.Sleep(7 * time.Second)
		}
		time.Sleep(20 * time.Minute)
		s.expectListed("compute-1 unprotected compute_down", "compute-2 unprotected compute_down", "compute-3 unprotected compute_down")
		_, hosts := s.headline("ctl1")
		if n := strings.Count(status.Table(hosts, status.Viewer{Now: time.Now()}), "RabbitMQ"); n != 1 {
			s.Errorf("status has the message %d times", n)
		}
		logged := 0
		for _, e := range s.log.AllEntries() {
			logged += strings.Count(e.Message, "RabbitMQ")
		}
		if _, offs, _ := s.fakePower.calls(); logged != 1 || len(offs) > 0 {
			s.Errorf("the log has the message %d times; fenced: %v", logged, offs)
		}
		for _, host := range computes {
			s.changeHost(host, novasim.HostChange{Compute: "start"})
		}
		time.Sleep(time.Minute)
		s.expectHeadline(allProtected)
	})
}

// A few heartbeats after the boot must not give the host a new grace period.
func TestAHostStaysNamedUntilItsGuestsAreInspected(t *testing.T) {
	newSite(t, func(s *site) {
		s.supervise()
		s.failing.Store(true)
		s.reboot("compute-1", 5*time.Minute)
		time.Sleep(time.Minute)
		s.changeHost("compute-1", novasim.HostChange{Compute: "kill"})
		for range 30 {
			if headline, hosts := s.headline("ctl1"); len(hosts) != 1 || hosts[0].Phase != status.Unfenced {
				s.Fatalf("%s", headline)
			}
			time.Sleep(5 * time.Second)
		}
	})
}

func TestAccountOfABoot(t *testing.T) {
	const named = "compute-1 unfenced rebooted"
	resumes := func(s *site) { s.changeHost("compute-1", novasim.HostChange{ResumeGuests: new(true)}) }
	selfStop := func(s *site) {
		for _, i := range s.cloud.Servers("compute-1") {
			s.must(s.cloud.ShutDown(i.ID))
		}
	}
	for name, c := range map[string]struct {
		before func(s *site) // before the supervisors start
		want   []string
	}{
		"a blackout":                  {func(s *site) { s.reboot("compute-1", time.Minute) }, []string{named}},
		"a blackout without uptime":   {func(s *site) { s.noUptime.Store(true); s.reboot("compute-1", time.Minute) }, []string{named}},
		"a boot three hours ago":      {func(s *site) { s.reboot("compute-1", time.Minute); time.Sleep(3 * time.Hour) }, []string{named}},
		"a boot last week":            {func(s *site) { s.reboot("compute-1", time.Minute); time.Sleep(7 * 24 * time.Hour) }, nil},
		"Nova has resumed the guests": {func(s *site) { resumes(s); s.reboot("compute-1", time.Minute) }, nil},
		"guests shut themselves down": {selfStop, nil},
		"guests shut themselves down before a boot": {func(s *site) {
			selfStop(s)
			time.Sleep(10 * time.Minute)
			s.reboot("compute-1", time.Minute)
		}, nil},
		"a resumed guest shuts itself down": {func(s *site) {
			resumes(s)
			s.reboot("compute-1", time.Minute)
			time.Sleep(5 * time.Minute)
			s.must(s.cloud.ShutDown(s.cloud.Servers("compute-1")[0].ID))
		}, nil},
		"a user has started one guest": {func(s *site) {
			s.changeHost("compute-1", novasim.HostChange{SyncDelay: "55s"})
			s.reboot("compute-1", time.Minute)
			time.Sleep(20 * time.Second)
			s.must(novasim.Direct{Cloud: s.cloud}.Reboot(s.Context(), s.cloud.Servers("compute-1")[0].ID))
			time.Sleep(15 * time.Second)
		}, []string{named}},
	} {
		t.Run(name, func(t *testing.T) {
			newSite(t, func(s *site) {
				c.before(s)
				s.supervise()
				time.Sleep(2 * time.Minute)
				s.expectListed(c.want...)
				if c.want == nil {
					return
				}
				for _, i := range s.cloud.Servers("compute-1") {
					s.must(novasim.Direct{Cloud: s.cloud}.Reboot(s.Context(), i.ID))
				}
				time.Sleep(2 * time.Minute)
				s.expectHeadline(allProtected)
			})
		})
	}
}

func TestAccountOfARebootThatOnlyOneControllerSaw(t *testing.T) {
	newSite(t, func(s *site) {
		s.supervise()
		s.reboot("compute-1", 17*time.Second)
		time.Sleep(time.Minute)
		if _, hosts := s.headline("ctl2"); len(hosts) != 1 || hosts[0].Cause != status.Rebooted || hosts[0].Total != 6 {
			s.Errorf("%+v", hosts)
		}
		time.Sleep(5 * time.Minute)
		s.expectListed("compute-1 unfenced rebooted")
	})
}

func TestAccountCostsAnIdleSupervisorNoRequest(t *testing.T) {
	newSite(t, func(s *site) {
		s.disable("compute-3")
		s.shutDown("compute-3")
		s.configure("compute-3", func(c *cluster.Cover) { c.Connection.Stopped = true })
		s.supervise()
		time.Sleep(10 * time.Minute)
		requests, listings, views := s.requests.Load(), s.listings.Load(), s.members.count()
		time.Sleep(time.Hour)
		requests, listings, views = s.requests.Load()-requests, (s.listings.Load()-listings)/3, (s.members.count()-views)/3
		if requests > 0 || listings > 121 || views > 12 {
			s.Errorf("in an hour: %d requests about hosts; by each supervisor %d listings and %d views", requests, listings, views)
		}
	})
}

func TestSurvey(t *testing.T) {
	newSite(t, func(s *site) {
		s.reboot("compute-1", time.Minute)
		s.shutDown("compute-2")
		time.Sleep(2 * time.Minute)
		account, err := supervisor.Survey(s.Context(), fakes{
			Records: s.records, Members: s.members, Nova: novasim.Direct{Cloud: s.cloud}, Now: time.Now,
			Power: s.fakePower, Uptime: s.uptime, Coverage: s.coverage,
			Fencings: func(context.Context) ([]cluster.Fencing, error) { return nil, nil },
		}.options())
		s.must(err)
		want := []string{"compute-1 unfenced rebooted", "compute-2 unprotected lost"}
		if got := entries(account.Named); !slices.Equal(got, want) || account.Census.Protected != 1 || s.records.Writes() > 0 {
			s.Errorf("%q, %+v, %d writes", got, account.Census, s.records.Writes())
		}
	})
}

func TestAccountCountsNoDisarmedHostAsProtected(t *testing.T) {
	newSite(t, func(s *site) {
		s.must(s.records.Disarm(s.Context(), record.Disarmed{Host: "compute-1"}))
		s.start("ctl1")
		time.Sleep(time.Minute)
		census := s.running["ctl1"].Handle(s.Context(), control.Request{Op: control.OpStatus}).Census
		if want := []string{"compute-2", "compute-3"}; !slices.Equal(census.ProtectedNames, want) || census.Protected != 2 {
			s.Errorf("%+v, want %q to be protected", census, want)
		}
	})
}

// The probe of a host that is off takes its whole timeout, and so does the poll that follows 'nova-evac arm'.
func TestStatusWaitsForThePollAfterAWindowHasEnded(t *testing.T) {
	newSite(t, func(s *site) {
		window := record.Disarmed{Host: "compute-1"}
		s.must(s.records.Disarm(s.Context(), window))
		s.fakePower.set(func() { s.fakePower.probeTimeout = cluster.DialTime })
		s.supervise()
		s.changeHost("compute-1", novasim.HostChange{Power: "off"})
		s.setNode("compute-1", cluster.Node{Remote: true})
		time.Sleep(5 * time.Minute)
		s.expectListed()

		s.must(s.records.Arm(s.Context(), window))
		s.running["ctl1"].OnClusterEvent(true)
		if headline, hosts := s.headline("ctl1"); len(hosts) != 1 || hosts[0].Phase != status.Unfenced {
			s.Errorf("status names %q: %s", entries(hosts), headline)
		}
	})
}

func TestAccountIgnoresALostProbe(t *testing.T) {
	newSite(t, func(s *site) {
		s.supervise()
		s.changeHost("compute-1", novasim.HostChange{Compute: "kill"})
		time.Sleep(5 * time.Minute)
		s.fakePower.set(func() { s.fakePower.burst = time.Second })
		time.Sleep(2 * time.Minute)
		s.expectListed("compute-1 unprotected compute_down")
	})
}
