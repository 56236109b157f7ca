package supervisor_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// onSharedStorage runs a test with one supervisor that has only defaults. Each host has an instance on an image.
func onSharedStorage(t *testing.T, monitors novasim.MonitorState, test func(s *site)) {
	newSite(t, func(s *site) {
		options := s.options
		s.options = func(o *fakes) {
			options(o)
			o.monitors, o.Policy.Rules.LocalDisks = s.cloud.Monitors(), ""
		}
		for _, host := range computes {
			s.changeHost(host, novasim.HostChange{Storage: "nfs", Monitor: monitors})
			_, err := s.cloud.AddInstances(novasim.Batch{Host: host, FromImage: true})
			s.must(err)
		}
		test(s)
	})
}

func (s *site) declareShared(hosts ...string) {
	s.cloud.SetAggregate(nova.Aggregate{Name: "nfs", Hosts: hosts,
		Metadata: map[string]string{rules.SharedDisks: "true"}})
}

// expectNoDiskWarning watches the status for a time.
func (s *site) expectNoDiskWarning(duration time.Duration) {
	s.Helper()
	causes := []status.Cause{status.NoMonitor, status.StorageLost, status.DisksNotShared, status.DisksUnreachable,
		status.LocalDisksNotChosen}
	for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(7 * time.Second) {
		_, hosts := s.headline("ctl1")
		if n := slices.IndexFunc(hosts, func(h status.Host) bool { return slices.Contains(causes, h.Cause) }); n >= 0 {
			s.Fatalf("%s is reported: %s", hosts[n].Host, hosts[n].WaitingFor)
		}
	}
}

func TestAFaultOfTheStorageIsReportedWithinFiveMinutes(t *testing.T) {
	for name, c := range map[string]struct {
		happen     func(*site)
		want, says string
	}{
		"a mount is lost": {func(s *site) { s.changeHost("compute-2", novasim.HostChange{Mounted: new(false)}) },
			"compute-2 unprotected storage_lost", "Check the mount"},
		"a copy is beneath it": {func(s *site) {
			s.must(s.cloud.LeaveStaleCopy("compute-1", "compute-2", time.Second))
			s.changeHost("compute-2", novasim.HostChange{Mounted: new(false)})
		}, "compute-2 unprotected storage_lost", "Check the mount"},
		"the storage hangs": {func(s *site) { s.changeHost("compute-2", novasim.HostChange{StorageHangs: new(true)}) },
			"compute-2 unprotected no_monitor", novasim.ErrStorageHangs.Error()},
		"a declaration is false": {func(s *site) {
			s.changeHost("compute-2", novasim.HostChange{Storage: "other"})
			s.declareShared(computes...)
		}, "compute-2 unprotected disks_not_shared", "aggregate unset"},
	} {
		for _, supervisor := range []string{"runs", "starts"} {
			t.Run(name+", and the supervisor "+supervisor, func(t *testing.T) {
				onSharedStorage(t, novasim.MonitorRuns, func(s *site) {
					if supervisor == "runs" {
						s.start("ctl1").OnClusterEvent(true)
						s.expectNoDiskWarning(4 * time.Minute)
						s.expectHeadline(allProtected)
					}
					c.happen(s)
					if supervisor == "starts" {
						s.start("ctl1").OnClusterEvent(true)
					}
					time.Sleep(5*time.Minute - 2*time.Second)
					s.expectListed(c.want)
					if _, hosts := s.headline("ctl1"); len(hosts) > 0 && !strings.Contains(hosts[0].WaitingFor, c.says) {
						t.Errorf("no %q in: %s", c.says, hosts[0].WaitingFor)
					}
				})
			})
		}
	}
}

func TestOrdinaryEventsRaiseNoWarningAboutDisks(t *testing.T) {
	interrupt := func(stop, start novasim.HostChange) func(*site) {
		return func(s *site) {
			s.changeHost("compute-2", stop)
			s.expectNoDiskWarning(50 * time.Second)
			s.changeHost("compute-2", start)
		}
	}
	for name, happen := range map[string]func(*site){
		"nova-compute restarts": interrupt(novasim.HostChange{Compute: "stop"}, novasim.HostChange{Compute: "start"}),
		"a monitor restarts": interrupt(novasim.HostChange{Monitor: novasim.MonitorStopped},
			novasim.HostChange{Monitor: novasim.MonitorRuns}),
		"nova-compute is down for long": func(s *site) {
			s.changeHost("compute-2", novasim.HostChange{Compute: "stop"})
			s.expectNoDiskWarning(10 * time.Minute)
			s.changeHost("compute-2", novasim.HostChange{Compute: "start"})
		},
		"a host is off for hours": func(s *site) {
			s.shutDown("compute-2")
			time.Sleep(90 * time.Minute)
			s.expectNoDiskWarning(time.Minute)
			s.changeHost("compute-2", novasim.HostChange{Power: "on"})
			s.connect("compute-2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSharedStorage(t, novasim.MonitorRuns, func(s *site) {
				s.start("ctl1").OnClusterEvent(true)
				s.expectNoDiskWarning(90 * time.Second)
				happen(s)
				s.expectNoDiskWarning(6 * time.Minute)
				census := s.running["ctl1"].Handle(s.Context(), control.Request{Op: control.OpStatus}).Census
				if got := census.DiskPeersOf("compute-2"); len(got) != 2 {
					t.Errorf("peers of compute-2: got %v, want both others", got)
				}
			})
		})
	}
}

func TestASiteWithoutMonitorsNeedsOneDeclarationOfAllHosts(t *testing.T) {
	onSharedStorage(t, novasim.MonitorAbsent, func(s *site) {
		s.declareShared(computes...)
		s.start("ctl1").OnClusterEvent(true)
		s.expectNoDiskWarning(10 * time.Minute)
		s.expectHeadline(allProtected)
		s.declareShared("compute-1", "compute-2")
		time.Sleep(3 * time.Minute)
		s.expectListed("compute-3 unprotected local_disks_not_chosen", "compute-1 unprotected disks_unreachable",
			"compute-2 unprotected disks_unreachable")
		for _, host := range computes {
			s.changeHost(host, novasim.HostChange{Monitor: novasim.MonitorRuns})
		}
		time.Sleep(3 * time.Minute)
		s.expectHeadline(allProtected)
	})
}

func TestTheMarkOfAHostThatIsGoneIsDeleted(t *testing.T) {
	onSharedStorage(t, novasim.MonitorRuns, func(s *site) {
		options, retired := s.options, make(chan []string, 10)
		longAgo := time.Now().AddDate(0, -2, 0)
		s.must(s.cloud.AddHost("outside"))
		s.options = func(o *fakes) {
			options(o)
			o.monitors.OnReport = func(_ context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
				report, err := s.cloud.Monitor(node.Name)
				report.Marks.Seen["gone"], report.Marks.Seen["outside"] = longAgo, longAgo
				return report, err
			}
			o.monitors.OnDisks = func(
				_ context.Context, host string, q instancemonitor.DiskQuestion,
			) (instancemonitor.DiskAnswer, error) {
				retired <- q.Retired
				return s.cloud.AskDisks(host, q)
			}
		}
		s.start("ctl1").OnClusterEvent(true)
		time.Sleep(2*time.Hour + time.Minute)
		if len(retired) != 1 {
			t.Fatalf("questions: got %d, want 1", len(retired))
		}
		if got := <-retired; !slices.Equal(got, []string{"gone"}) {
			t.Errorf("retired: got %v, want only the host that Nova does not list", got)
		}
	})
}
