package warnings

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// site is Nova and a supervisor. The cluster has the compute hosts c1 and c2, and the controllers ctl1 and ctl2.
type site struct {
	*testing.T
	watcher *Watcher
	stop    context.CancelFunc
	options Options
	notes   store.Memory

	mu          sync.Mutex
	evacuations []nova.Migration
	records     []record.Stored
	windows     []record.Disarmed
	controllers map[string]cluster.Node
	departures  cluster.Departures
	fencings    []history.ControllerFencing
	// instances has the ID of each of Nova's hosts' instance, or "".
	instances map[string]string
	inCluster []string
	err       error
	// isStarting is true until the hosts have been checked. hangs, if not nil, holds the list of evacuations back.
	isStarting bool
	hangs      chan struct{}
	// lists counts the lists of evacuations, and serverLists those of a host's instances.
	lists, serverLists int
}

var online = cluster.Node{Online: true}

func newSite(t *testing.T, test func(s *site)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := &site{
			T: t, controllers: map[string]cluster.Node{"ctl1": online, "ctl2": online},
			instances: map[string]string{"c1": "", "c2": ""}, inCluster: []string{"c1", "c2"},
		}
		logger, _ := logtest.NewNullLogger()
		s.options = Options{
			Flapping: settings.Flapping{Within: 3 * time.Hour},
			Nova:     s, Site: s.site, Windows: s.readWindows, Notes: &s.notes, Now: time.Now, StateDir: dir, Log: logrus.NewEntry(logger),
		}
		s.restart()
		test(s)
	})
}

func (s *site) restart() {
	if s.stop != nil {
		s.stop()
		synctest.Wait()
	}
	var ctx context.Context
	ctx, s.stop = context.WithCancel(s.Context())
	s.watcher = New(s.options)
	go s.watcher.Run(ctx)
	time.Sleep(time.Second)
}

func (s *site) do(change func()) { s.mu.Lock(); defer s.mu.Unlock(); change() }

// expect makes a change, lets it last, and compares the findings with a description.
func (s *site) expect(change func(), lasts time.Duration, want string) {
	s.Helper()
	s.do(change)
	time.Sleep(lasts)
	found, got := s.watcher.Findings(), []string{}
	add := func(what string, names ...string) {
		for _, name := range names {
			got = append(got, name+" "+what)
		}
	}
	for _, f := range found.Warnings.Failed {
		add("failed", f.Host)
	}
	add("dead", found.Warnings.DeadControllers...)
	add("offline", found.Warnings.OfflineControllers...)
	add("outside", found.Warnings.Outside...)
	for _, source := range found.Unread {
		add("unread", string(source))
	}
	if text := strings.Join(got, ", "); text != want {
		s.Errorf("got %q, want %q", text, want)
	}
}

func noChange() {}

func (s *site) site() (site Site) {
	s.do(func() {
		var services []nova.Service
		for _, host := range slices.Sorted(maps.Keys(s.instances)) {
			services = append(services, nova.Service{Host: host, Up: true})
		}
		site = Site{
			Records: s.records, Directory: hostname.NewDirectory(services, "", history.Clock{}),
			Census: &status.Census{Names: s.inCluster}, Controllers: maps.Clone(s.controllers), Fencings: s.fencings,
			Departures: s.departures,
		}
		if s.isStarting {
			site.Census = &status.Census{Starting: true}
		}
	})
	return site
}

func (s *site) readWindows(context.Context) (all []record.Disarmed, _ error) {
	s.do(func() { all = s.windows })
	return all, nil
}

func (s *site) Skew() nova.Skew { return nova.Skew{} }

func (s *site) RecentEvacuations(context.Context, time.Duration) (all []nova.Migration, err error) {
	var hangs chan struct{}
	s.do(func() { all, err, hangs, s.lists = slices.Clone(s.evacuations), s.err, s.hangs, s.lists+1 })
	if hangs != nil {
		<-hangs
	}
	return all, err
}

func (s *site) Aggregates(context.Context) ([]nova.Aggregate, error) {
	return []nova.Aggregate{{Name: "rack west", Hosts: []string{"w1", "w2"}}}, nil
}

func (s *site) Hypervisor(_ context.Context, host string) (nova.Hypervisor, error) {
	if host == "metal" {
		return nova.Hypervisor{Type: nova.Ironic}, nil
	}
	return nova.Hypervisor{}, nil
}

func (s *site) Servers(_ context.Context, host string) (all []nova.Server, err error) {
	s.do(func() {
		err, s.serverLists = s.err, s.serverLists+1
		if id := s.instances[host]; id != "" && err == nil {
			all = []nova.Server{{ID: id, Host: host}}
		}
	})
	return all, err
}

func (s *site) Server(_ context.Context, id string) (server nova.Server, err error) {
	s.do(func() {
		err = s.err
		for host, other := range s.instances {
			if other == id && err == nil {
				server = nova.Server{ID: id, Host: host, Name: "web", Project: "shop"}
				return
			}
		}
		if err == nil {
			err = nova.ErrNotFound
		}
	})
	return server, err
}

func (s *site) fence(cause record.Cause) {
	s.records = []record.Stored{{Record: record.NewlyFenced("c1", "", record.Stamp{At: time.Now()}).WithCause(cause)}}
}

func (s *site) reboot(host string, cause record.BootCause) {
	now := time.Now()
	r := record.NewlyRebooted(host, "", record.Outage{From: now, To: now}, 2, record.Stamp{At: now})
	s.records = []record.Stored{{Record: r.WithBootCause(cause)}}
}

func (s *site) failAndEvacuate() {
	s.fence(record.HasFailed)
	s.records[0].Phase, s.records[0].Done = record.Evacuated, 1
	s.evacuations = append(s.evacuations, nova.Migration{Source: "c1", Status: nova.StatusDone, Created: time.Now()})
}

func (s *site) boot() {
	last := &s.evacuations[len(s.evacuations)-1]
	last.Status, last.Updated, s.records = nova.StatusCompleted, time.Now(), nil
}

func (s *site) fenceController() {
	s.controllers["ctl2"] = cluster.Node{}
	s.fencings = append(slices.Clone(s.fencings), history.ControllerFencing{Names: []string{"ctl2"}, At: time.Now()})
}

func TestAHostIsUnstableFromItsThirdEvacuationUntilOneIsOld(t *testing.T) {
	newSite(t, func(s *site) {
		for _, step := range []struct {
			name       string
			change     func()
			lasts      time.Duration
			isUnstable bool
			lists      int
		}{
			{"idle", noChange, 50 * time.Minute, false, 0},
			{"the first failure", s.failAndEvacuate, time.Minute, false, 1}, {"its boot", s.boot, time.Minute, false, 1},
			{"the second", s.failAndEvacuate, time.Minute, false, 1}, {"its boot", s.boot, time.Minute, false, 1},
			{"the third", s.failAndEvacuate, time.Minute, true, 1},
			{"Nova fails", func() { s.boot(); s.err = errors.New("down") }, time.Minute, true, 4},
			{"Nova is back", func() { s.err = nil }, 170 * time.Minute, true, 3},
			{"the first is old", noChange, 5 * time.Minute, false, 0},
		} {
			s.do(func() { step.change(); s.lists = 0 })
			time.Sleep(step.lasts)
			got := s.watcher.Findings().Unstable
			s.do(func() {
				if (len(got) == 1) != step.isUnstable || s.lists != step.lists {
					s.Errorf("%s: got %+v after %d lists, want unstable: %v after %d",
						step.name, got, s.lists, step.isUnstable, step.lists)
				}
			})
		}
	})
}

func TestAFailureWithoutAnEvacuationIsReportedForADayAcrossRestarts(t *testing.T) {
	newSite(t, func(s *site) {
		s.expect(func() { s.fence(record.HasFailed) }, time.Minute, "c1 failed")
		s.expect(func() { s.records = nil }, time.Hour, "c1 failed")
		s.restart()
		s.expect(noChange, 22*time.Hour, "c1 failed")
		s.expect(noChange, time.Hour, "")
	})
}

func TestWatcherReportsBootsAfterFailuresButNoUnstableHost(t *testing.T) {
	newSite(t, func(s *site) {
		for range 3 {
			s.expect(func() { s.reboot("c1", record.HostFailed) }, time.Minute, "c1 failed")
		}
		if found := s.watcher.Findings(); !found.Warnings.Failed[0].HasBooted || len(found.Unstable) > 0 {
			s.Errorf("got %+v, want one boot, and no unstable host", found)
		}
	})
}

func TestWatcherEndsAcknowledgedWarningsUntilTheNextFailure(t *testing.T) {
	newSite(t, func(s *site) {
		for range 3 {
			s.expect(s.failAndEvacuate, time.Minute, "c1 failed")
			s.expect(s.boot, time.Minute, "c1 failed")
		}
		s.expect(func() {
			_ = s.notes.ReplaceNote(s.Context(), status.AcknowledgedNote, "", status.Acknowledged{"c1": time.Now()}.Encode())
		}, 2*roundInterval, "")
		if unstable := s.watcher.Findings().Unstable; len(unstable) > 0 {
			s.Errorf("still unstable: %+v", unstable)
		}
		s.restart()
		s.expect(noChange, time.Minute, "")
		s.expect(func() { s.reboot("c1", record.HostFailed) }, time.Minute, "c1 failed")
	})
}

func TestWatcherReportsAColdStartOnce(t *testing.T) {
	newSite(t, func(s *site) {
		began := time.Now()
		s.expect(func() { s.fence(record.WasLate) }, time.Minute, "* failed")
		s.expect(func() { s.reboot("c2", record.ClusterFailed) }, time.Minute, "* failed")
		if at := s.watcher.Findings().Warnings.Failed[0].At; !at.Equal(began) {
			s.Errorf("the cold start: got %v, want the time of its first record, %v", at, began)
		}
		s.expect(func() { s.records = nil }, status.FailedWithin, "")
		s.expect(func() { s.reboot("c2", record.ClusterFailed) }, time.Minute, "* failed")
	})
}

func TestAnEvacuationIsReportedWithoutAnyMemory(t *testing.T) {
	newSite(t, func(s *site) {
		s.expect(s.failAndEvacuate, time.Minute, "c1 failed")
		s.expect(s.boot, time.Minute, "c1 failed")
		if err := os.WriteFile(filepath.Join(s.options.StateDir, seenFile), []byte("\x00"), 0o600); err != nil {
			s.Fatal(err)
		}
		s.restart()
		s.expect(noChange, time.Minute, "c1 failed")
		s.expect(func() { s.inCluster = []string{"c2"} }, time.Minute, "") // it is another cluster's
	})
}

func TestASeriesDescribesOnlyAnInstanceThatWasAtEachHostsLastFailure(t *testing.T) {
	newSite(t, func(s *site) {
		s.do(func() { s.inCluster, s.instances["c3"] = []string{"c1", "c2", "c3"}, "" })
		evacuate := func(id string, hosts ...string) string {
			for _, host := range hosts {
				s.do(func() {
					if len(s.evacuations) > 0 {
						s.boot()
					}
					s.failAndEvacuate()
					last := &s.evacuations[len(s.evacuations)-1]
					s.records[0].Host, last.Source, last.Instance, s.instances["c2"] = host, host, id, id
				})
				time.Sleep(20 * time.Minute)
			}
			return s.watcher.Findings().Warnings.Series.Problem()
		}
		if got, want := evacuate("a", "c1", "c2", "c3"), "web a of project shop (on each"; !strings.Contains(got, want) {
			s.Errorf("got %q, want %q", got, want)
		}
		if got := evacuate("b", "c1"); strings.Contains(got, "instances") {
			s.Errorf("after a failure without that instance: got %q, want no suspect", got)
		}
	})
}

func TestAHostThatTheGuardHoldsHasFailedAndIsCounted(t *testing.T) {
	newSite(t, func(s *site) {
		s.expect(func() {
			s.fence(record.CauseUnknown)
			s.records[0].Hold, s.instances["c1"] = record.HeldByGuard, "a"
		}, time.Minute, "c1 failed")
		s.do(func() {
			if got := s.watcher.Findings().Warnings.OnHeldHosts; got["c1"] != 1 || s.serverLists != 1 {
				s.Errorf("got %v after %d lists, want 1 instance on c1 after 1", got, s.serverLists)
			}
		})
	})
}

func TestAFencingIsNoFailureWithoutEvidence(t *testing.T) {
	for name, change := range map[string]func(s *site){
		"the host had shut down":                    func(s *site) { s.fence(record.HadLeft) },
		"it had left, and was late at a cold start": func(s *site) { s.fence(record.WasLate); s.departures = "c1" },
		"the cause is not known yet":                func(s *site) { s.fence(record.CauseUnknown) },
		"it has rebooted cleanly":                   func(s *site) { s.reboot("c1", record.NoFailure) },
		"Nova has no such host":                     func(s *site) { s.fence(record.HasFailed); s.records[0].Host = "blade-7" },
		"it was disarmed":                           func(s *site) { s.fence(record.HasFailed); s.windows = []record.Disarmed{{Host: "c1"}} },
	} {
		t.Run(name, func(t *testing.T) {
			newSite(t, func(s *site) {
				s.expect(func() { change(s) }, time.Minute, "")
				s.expect(func() { s.windows = nil }, time.Minute, "")
			})
		})
	}
}

func TestAControllerIsDeadFromItsFencingUntilItJoins(t *testing.T) {
	newSite(t, func(s *site) {
		s.expect(s.fenceController, time.Minute, "ctl2 failed, ctl2 dead")
		s.restart()
		s.expect(noChange, 25*time.Hour, "ctl2 dead")
		s.expect(func() { s.controllers["ctl2"] = online }, time.Minute, "")
		s.expect(func() { s.controllers["ctl2"] = cluster.Node{} }, time.Hour, "ctl2 offline") // a clean shutdown
	})
}

func TestAControllerThatCannotBeFencedIsDeadUntilItIsRemoved(t *testing.T) {
	newSite(t, func(s *site) {
		s.expect(func() { s.controllers["ctl2"] = cluster.Node{Unclean: true} }, time.Minute, "ctl2 failed, ctl2 dead")
		s.expect(func() { delete(s.controllers, "ctl2") }, time.Minute, "ctl2 failed")
	})
}

func TestAControllerThatIsFencedAtAColdStartHasNotFailed(t *testing.T) {
	newSite(t, func(s *site) {
		s.stop()
		s.do(s.fenceController)
		s.restart()
		s.expect(noChange, time.Minute, "ctl2 offline")
		s.expect(func() { s.controllers["ctl2"] = online }, time.Minute, "")
	})
}

func TestAControllerThatIsFencedInItsMaintenanceHasNotFailed(t *testing.T) {
	newSite(t, func(s *site) {
		s.expect(func() { s.windows = []record.Disarmed{{Host: "ctl2"}}; s.fenceController() }, time.Minute, "ctl2 offline")
		s.expect(func() { s.windows = nil }, time.Minute, "ctl2 offline")
	})
}

func TestAnOldFencingThatAMemberBringsAlongIsNoFailure(t *testing.T) {
	newSite(t, func(s *site) {
		old := history.ControllerFencing{Names: []string{"ctl2"}, At: time.Now().Add(-time.Hour)}
		s.expect(func() { s.fencings = append(s.fencings, old) }, time.Minute, "")
	})
}

func TestAControllerIsDeadAlthoughTheViewIsOlderThanItsFencing(t *testing.T) {
	newSite(t, func(s *site) {
		s.expect(func() { s.fenceController(); s.controllers["ctl2"] = online }, roundInterval, "ctl2 failed, ctl2 dead")
		s.expect(func() { s.controllers["ctl2"] = cluster.Node{} }, time.Minute, "ctl2 failed, ctl2 dead")
	})
}

func TestAControllerStaysDeadWhileTheClusterHasNoQuorum(t *testing.T) {
	newSite(t, func(s *site) {
		s.expect(s.fenceController, time.Minute, "ctl2 failed, ctl2 dead")
		s.expect(func() { s.controllers = nil }, time.Minute, "ctl2 failed, ctl2 dead")
	})
}

func TestADeadControllerIsReportedWhileNovaHangs(t *testing.T) {
	newSite(t, func(s *site) {
		hangs := make(chan struct{})
		defer close(hangs)
		time.Sleep(queryInterval)
		s.expect(func() { s.hangs = hangs; s.failAndEvacuate(); s.fenceController() }, time.Minute,
			"ctl2 failed, c1 failed, ctl2 dead")
	})
}

func TestPastFailuresAreUnreadWhileNovaDoesNotListThem(t *testing.T) {
	newSite(t, func(s *site) {
		s.expect(func() { s.err = errors.New("down") }, evacuationsMaxAge+time.Minute, "past_failures unread")
		s.expect(func() { s.err = nil }, time.Minute, "")
	})
}

func TestNoHostIsOutsideTheClusterBeforeItsNodesAreKnown(t *testing.T) {
	newSite(t, func(s *site) {
		s.stop()
		s.do(func() { s.isStarting, s.instances["c1"] = true, "a" })
		s.restart()
		s.expect(noChange, time.Minute, "past_failures unread, outside_hosts unread")
		s.expect(func() { s.isStarting = false }, time.Minute, "")
	})
}

func TestAHostOutsideTheClusterIsReportedWhileItHasInstances(t *testing.T) {
	newSite(t, func(s *site) {
		const noticed = outsideInterval + time.Minute
		s.expect(func() { s.instances["c1"], s.instances["c3"], s.instances["metal"] = "a", "", "b" }, noticed, "")
		s.expect(func() { s.instances["c3"] = "c" }, noticed, "c3 outside")
		s.expect(func() { s.serverLists = 0 }, time.Hour, "c3 outside")
		s.do(func() {
			if s.serverLists > 0 {
				s.Errorf("lists of instances in an hour: got %d, want none", s.serverLists)
			}
		})
		s.expect(func() { s.err = errors.New("down") }, noticed, "c3 outside, outside_hosts unread")
		s.expect(func() { s.err, s.instances["c3"] = nil, "" }, time.Minute, "")
		s.expect(func() { s.instances["c3"] = "d" }, noticed, "c3 outside")
		s.expect(func() { s.inCluster = []string{"c1", "c2", "c3"} }, roundInterval, "")
	})
}

func TestNamedHostsAndAggregatesMayBeOutsideTheCluster(t *testing.T) {
	newSite(t, func(s *site) {
		s.options.IgnoredOutsideHosts = []string{"gpu", "rack west", "misspelt"}
		s.restart()
		s.expect(func() {
			for n, host := range []string{"gpu.example.org", "w1", "w2", "c3"} {
				s.instances[host] = fmt.Sprint(n)
			}
		}, time.Minute, "c3 outside")
	})
}
