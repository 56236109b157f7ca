package supervisor_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// These tests write only the windows, as 'nova-evac maintenance' does while Nova is down, and as 'nova-evac arm' does.

// idleParking leaves the parking to the test.
type idleParking struct{}

func (idleParking) CanUnpark(context.Context, cluster.View) (bool, error)    { return true, nil }
func (idleParking) Park(context.Context, string) error                       { return nil }
func (idleParking) Unpark(context.Context, string, cluster.Connection) error { return nil }
func (idleParking) SetAway(context.Context, string, bool) error              { return nil }

func newMaintainedSite(t *testing.T, test func(s *recoveringSite), configure ...func(*novasim.Config)) {
	t.Helper()
	newRecoveringSite(t, func(s *recoveringSite) {
		options := s.options
		s.options = func(o *fakes) {
			options(o)
			o.Parking = idleParking{}
			o.disables = true
		}
		test(s)
	}, configure...)
}

func (s *site) setMaintenance(host string, on bool) {
	s.Helper()
	write := s.records.Arm
	if on {
		write = s.records.Disarm
	}
	s.must(write(s.Context(), record.Disarmed{Host: host, Parks: true}))
	s.configure("compute-1", func(*cluster.Cover) {})
}

// expectReason fails unless a host has this disabled_reason after a while. With "" it has to be enabled.
func (s *site) expectReason(after time.Duration, host, want string) {
	s.Helper()
	time.Sleep(after)
	if h := s.cloud.Host(host); h.DisabledReason != want || (h.Status == "enabled") != (want == "") {
		s.Errorf("%s is %s with the reason %q, want %q", host, h.Status, h.DisabledReason, want)
	}
}

func TestSupervisorsCatchUpWithAMaintenance(t *testing.T) {
	newMaintainedSite(t, func(s *recoveringSite) {
		s.supervise()
		s.setMaintenance("compute-2", true)
		s.expectReason(40*time.Second, "compute-2", nova.MaintenanceReason)
		s.must(s.cloud.SetService("compute-2", nova.Enabled()))
		s.expectReason(40*time.Second, "compute-2", nova.MaintenanceReason)
		s.setMaintenance("compute-2", false)
		s.expectReason(40*time.Second, "compute-2", "")

		s.disable("compute-2")
		s.setMaintenance("compute-2", true)
		s.expectReason(5*time.Minute, "compute-2", "new disks")
		s.setMaintenance("compute-2", false)
		s.expectReason(5*time.Minute, "compute-2", "new disks")
	})
}

func TestAReasonWithoutAWindowIsRemovedOnlyFromOwnNodes(t *testing.T) {
	newMaintainedSite(t, func(s *recoveringSite) {
		delete(s.config.Nodes, "compute-3")
		s.supervise()
		for _, host := range []string{"compute-2", "compute-3"} {
			s.must(s.cloud.SetService(host, nova.Disabled(nova.MaintenanceReason)))
		}
		s.expectReason(time.Minute, "compute-2", nova.MaintenanceReason) // the command may be about to write its window
		s.expectReason(2*time.Minute, "compute-2", "")
		s.expectReason(time.Hour, "compute-3", nova.MaintenanceReason)
	})
}

func TestAnEvacuationAvoidsAHostThatIsYetToBeDisabled(t *testing.T) {
	newMaintainedSite(t, func(s *recoveringSite) {
		s.supervise()
		s.setMaintenance("compute-2", true)
		time.Sleep(5 * time.Second)
		s.expectReason(0, "compute-2", "")
		s.must(s.fakePower.fenceHost("compute-1"))
		s.requireMovedWithin(time.Minute)
		if n := len(s.cloud.Servers("compute-2")); n > 0 {
			s.Errorf("%d instances are on the host in maintenance", n)
		}
	})
}

func TestAHostReturnsToServiceInItsMaintenance(t *testing.T) {
	for name, disabledFirst := range map[string]bool{"it was fenced first": false, "it was in maintenance first": true} {
		t.Run(name, func(t *testing.T) {
			newMaintainedSite(t, func(s *recoveringSite) {
				s.supervise()
				if disabledFirst {
					s.setMaintenance("compute-1", true)
					s.expectReason(40*time.Second, "compute-1", nova.MaintenanceReason)
				}
				s.must(s.fakePower.fenceHost("compute-1"))
				s.setMaintenance("compute-1", true)
				time.Sleep(time.Minute)
				_ = s.operator().Resume(s.Context(), "compute-1") // refused if the evacuation has begun by itself
				s.requireMovedWithin(2 * time.Minute)
				time.Sleep(time.Minute)
				s.fakePower.pressButton("compute-1")
				for range 10 * 60 * 10 {
					if time.Sleep(100 * time.Millisecond); s.service().Enabled {
						s.Fatal("it was enabled")
					}
				}
				s.expectReason(0, "compute-1", nova.MaintenanceReason)
				s.setMaintenance("compute-1", false)
				s.expectReason(40*time.Second, "compute-1", "")
			})
		})
	}
}

func TestAMaintenanceEndsWhileItsHostIsFenced(t *testing.T) {
	newMaintainedSite(t, func(s *recoveringSite) {
		s.supervise()
		s.setMaintenance("compute-1", true)
		s.expectReason(40*time.Second, "compute-1", nova.MaintenanceReason)
		s.must(s.fakePower.fenceHost("compute-1"))
		time.Sleep(time.Minute)
		s.setMaintenance("compute-1", false)
		s.requireMovedWithin(2 * time.Minute)
		s.awaitReturn()
		s.expectReason(0, "compute-1", "")
	})
}

func TestTheReserveSkipsAHostInMaintenance(t *testing.T) {
	newMaintainedSite(t, func(s *recoveringSite) {
		s.cloud.SetAggregate(nova.Aggregate{Name: "spare", Hosts: []string{"compute-2", "compute-3"}})
		for _, host := range computes[1:] {
			s.must(s.cloud.SetService(host, nova.Disabled(nova.ReserveReason)))
		}
		options := s.options
		s.options = func(o *fakes) { options(o); o.Reserve, o.Guard.Share = "spare", 0 }
		s.setMaintenance("compute-2", true)
		s.supervise()
		s.must(s.fakePower.fenceHost("compute-1"))
		s.requireMovedWithin(3 * time.Minute)
		s.expectReason(0, "compute-2", nova.ReserveReason)
	})
}

func TestStatusCountsTheGuestsThatAreDownInAMaintenance(t *testing.T) {
	newMaintainedSite(t, func(s *recoveringSite) {
		expect := func(want string) {
			s.Helper()
			time.Sleep(2 * time.Minute)
			response := s.running["ctl1"].Handle(s.Context(), control.Request{Op: control.OpStatus})
			windows, _ := s.records.Disarmed(s.Context())
			sources := status.Sources{Known: response.Hosts, Census: response.Census, Disarmed: windows}
			hosts := status.Build(sources).Hosts
			got := status.Summary(hosts, status.Pace{}, status.Viewer{Now: time.Now(), Census: response.Census})
			if want += " Not monitored, as configured: compute-1."; got != want {
				s.Errorf("headline: %s\nwant:     %s", got, want)
			}
			if slices.ContainsFunc(hosts, func(h status.Host) bool { return h.NeedsOperator(time.Now()) }) {
				s.Errorf("it pages: %+v", hosts)
			}
		}
		const down = "Waiting, as configured. Down: 6 instances of compute-1; see below why."
		s.supervise()
		s.setMaintenance("compute-1", true)
		s.park("compute-1", cluster.Left)
		s.setNode("compute-1", cluster.Node{Remote: true})
		s.changeHost("compute-1", novasim.HostChange{Compute: "kill"})
		expect("Nothing to do.")
		s.changeHost("compute-1", novasim.HostChange{Power: "off"})
		expect(down)
		s.changeHost("compute-1", novasim.HostChange{Power: "on", Compute: "held"})
		expect(down)
	})
}

// The gate holds nova-compute until the maintenance has ended, so the host's last heartbeat is then as old as the work.
func TestAHostHasTimeToStartAfterItsMaintenance(t *testing.T) {
	for name, c := range map[string]struct {
		boots, computeStarts bool
		// The first page comes between these times after the end; with zero, there is none.
		earliest, latest time.Duration
	}{
		"nova-compute starts":         {boots: true, computeStarts: true},
		"nova-compute does not start": {boots: true, earliest: 90 * time.Second, latest: 2 * time.Minute},
		"the machine is off":          {latest: 15 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			newMaintainedSite(t, func(s *recoveringSite) {
				s.supervise()
				s.setMaintenance("compute-1", true)
				s.park("compute-1", cluster.Left)
				s.shutDown("compute-1")
				time.Sleep(10 * time.Minute)
				if c.boots {
					s.changeHost("compute-1", novasim.HostChange{Power: "on", Compute: "held"})
				}
				s.setMaintenance("compute-1", false)
				ended := time.Now()
				var paged time.Duration
				watch := func(d time.Duration) {
					for end := time.Now().Add(d); time.Now().Before(end) && paged == 0; {
						if time.Sleep(time.Second); s.pageOf() != "" {
							paged = time.Since(ended)
						}
					}
				}
				watch(15 * time.Second)
				if c.boots {
					s.park("compute-1", cluster.NotParked)
					s.awaitAnswer(s.reportBoot(), 10*time.Second)
					watch(45 * time.Second)
				}
				if c.computeStarts {
					s.changeHost("compute-1", novasim.HostChange{Compute: "start"})
				}
				watch(5 * time.Minute)
				if (paged == 0) != (c.latest == 0) || paged < c.earliest || paged > c.latest {
					s.Fatalf("the first page comes after %v: %q", paged, s.pageOf())
				}
				if c.computeStarts {
					s.expectAllRun()
				}
			})
		})
	}
}

// In Pacemaker's maintenance mode, only the grace period decides whether a silent host pages.
func TestALateBootDoesNotEndThePageAfterAMaintenance(t *testing.T) {
	newMaintainedSite(t, func(s *recoveringSite) {
		inMaintenanceMode(s)
		s.supervise()
		s.setMaintenance("compute-1", true)
		s.park("compute-1", cluster.Left)
		s.shutDown("compute-1")
		time.Sleep(10 * time.Minute)
		s.setMaintenance("compute-1", false)
		time.Sleep(30 * time.Second)
		s.changeHost("compute-1", novasim.HostChange{Power: "on", Compute: "held"})
		time.Sleep(30 * time.Second)
		if s.pageOf() == "" {
			s.Error("the page has ended, although nova-compute is down")
		}
	})
}

// A request advances a service's updated_at like a heartbeat, which must not pass for the return of a fenced host.
func TestAMaintenanceDoesNotHideAFencing(t *testing.T) {
	for name, disabledFirst := range map[string]bool{"it begins after the fencing": false, "it ends after it": true} {
		t.Run(name, func(t *testing.T) {
			newMaintainedSite(t, func(s *recoveringSite) {
				if disabledFirst {
					s.must(s.cloud.SetService("compute-1", nova.Disabled(nova.MaintenanceReason)))
				}
				s.must(s.records.Disarm(s.Context(), record.Disarmed{Host: record.AllHosts}))
				s.setMaintenance("compute-1", disabledFirst)
				s.supervise()
				s.shutDown("compute-1") // and the hook does not reach Nova
				_, _, err := store.NoteFenced(s.Context(), s.records, "compute-1", "", record.Stamp{At: time.Now(), By: "ctl1"})
				s.must(err)
				time.Sleep(5 * time.Minute)
				s.setMaintenance("compute-1", !disabledFirst)
				time.Sleep(5 * time.Minute)
				s.must(s.operator().Resume(s.Context(), "compute-1"))
				s.requireMovedWithin(3 * time.Minute)
			})
		})
	}
}
