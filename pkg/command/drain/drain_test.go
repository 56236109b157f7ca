package drain

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

type batch = novasim.Batch

func TestAHostIsEmptied(t *testing.T) {
	simulate(t, func(s *site) {
		s.withMonitors()
		id := s.add(batch{Count: 3})
		s.add(batch{VMState: "stopped"})
		s.is("the plan", s.plan(), "waiting waiting waiting stays")
		s.is("the host after the plan", s.Host("a").Status, "enabled")
		s.after(5*time.Second, func() error { s.is("at a time", s.records(), "[running]"); return nil })
		began := time.Now()
		s.drain(nil, "moved moved moved stays")
		s.is("it loses a poll for each at most",
			time.Since(began) <= 3*(moveTime+landTime+PollInterval)+arrivalTime+PollInterval, true)
		s.is("reason", s.Host("a").DisabledReason, nova.DrainReason)
		s.is("actions", s.actions(id), "[live-migration]")
		s.is("breaches", s.Report().Breaches, "[]")
	})
}

func TestAllHostsAreDisabledFirst(t *testing.T) {
	simulate(t, func(s *site) {
		s.must(s.AddHost("d"))
		s.must(s.SetService("d", nova.Disabled("a fan")))
		s.options.Hosts = []string{"a", "b", "d"}
		s.add(batch{})
		s.add(batch{Host: "b"})
		s.add(batch{Host: "c", Count: 5}) // the scheduler would prefer b
		s.drain(nil, "moved moved")
		s.is("migrations", s.records(), "[completed completed]")
		s.is("an operator's reason", s.Host("d").DisabledReason, "a fan")
	})
}

func TestEachGuestThatRemainsIsNamedAndTheOthersMove(t *testing.T) {
	simulate(t, func(s *site) {
		for _, host := range []string{"a", "b", "c"} {
			s.add(batch{Name: "apart", Host: host, Group: "g"})
		}
		erred := s.add(batch{Name: "errs", MigrationFault: novasim.MigrationErrs})
		s.add(batch{Name: "fails", MigrationFault: novasim.MigrationFails})
		paused := s.add(batch{Name: "paused", VMState: "paused"})
		s.add(batch{Name: "rescued", VMState: "rescued"})
		s.add(batch{Name: "resized", VMState: "resized"})
		stalled := s.add(batch{Name: "stalls", MigrationFault: novasim.MigrationStalls})
		s.add(batch{Name: "tpm", MigrationFault: novasim.MigrationRefused, ExtraSpecs: map[string]string{"hw:tpm_version": "2.0"}})
		s.add(batch{Name: "web"})
		s.is("the plan", s.plan(), "waiting:no-host waiting waiting blocks:paused blocks:state blocks:state waiting "+
			"waiting:vtpm waiting")
		terminal := screen.Terminal{Width: 100}
		text := s.last.Report().PlanText(terminal)
		const rest = " blocks:failed blocks:paused blocks:state blocks:state blocks:aborted blocks:refused"
		s.drain(ErrNotEmpty, "blocks:failed blocks:failed"+rest+" moved")
		golden.Compare(s.T, "testdata/remaining.golden", text+s.last.Report().ResultText(terminal))
		s.is("actions of the stalled instance", s.actions(stalled), "[live_migration_cancel live-migration]")

		// The guest of the instance in error runs on.
		s.drain(ErrNotEmpty, "blocks:failed blocks:state"+rest)
		s.allowDown("all")
		s.drain(nil, strings.ReplaceAll("blocks:failed blocks:state"+rest, "blocks", "goes_down"))
		s.is("actions of the paused instance", s.actions(paused), "[pause]")
		s.is("actions of the instance in error", s.actions(erred), "[live-migration]")
	})
}

func TestInstancesThatMayGoDownGetTheRoomLast(t *testing.T) {
	simulate(t, func(s *site) {
		s.must(s.ChangeHost("b", novasim.HostChange{Capacity: new(2)}))
		s.options.Hosts = []string{"a", "c"}
		s.add(batch{Count: 2, Tags: []string{"test"}})
		s.add(batch{Host: "c"})
		s.allowDown("name:none, tag:test")
		s.is("instances without room", strings.Count(s.plan(), "no-host"), 1)
		s.is("the other one", s.last.Report().Instances[2].Cause, "")
		s.options.Parallel = 2
		s.plan()
		s.must(s.last.Run(s.Context(), func(Report) {}))
		s.is("the first source", s.Migrations("")[0].Source, "c")
		s.is("going down", len(s.last.Report().In(GoesDown)), 1)
	})
}

func TestTheTimeInNovasQueueDoesNotCount(t *testing.T) {
	simulate(t, func(s *site) {
		s.options.Parallel, s.options.Timeout = 3, 200*time.Second
		s.must(s.addFault(noBytes))
		s.add(batch{Count: 3, MigrationFault: novasim.MigrationStalls})
		began := time.Now()
		s.drain(ErrNotEmpty, "blocks:aborted blocks:aborted blocks:aborted")
		s.is("one has counted as stuck", s.causes[StuckMigration], false)
		s.is("minutes", time.Since(began).Truncate(2*time.Minute), 10*time.Minute)
	})
}

func TestAnAbortMayComeTooLate(t *testing.T) {
	simulate(t, func(s *site) {
		s.options.Timeout = 8 * time.Second
		id := s.add(batch{})
		s.drain(nil, "moved")
		s.is("actions", s.actions(id), "[live_migration_cancel live-migration]")
	})
}

func TestAHungMigrationDoesNotFillTheQueue(t *testing.T) {
	simulate(t, func(s *site) {
		s.add(batch{MigrationFault: novasim.MigrationHangs})
		s.add(batch{Count: 2})
		s.allowDown("all")
		s.drain(ErrNotEmpty, "blocks:stuck_migration blocks:stuck_migration goes_down:not_tried")
	})
}

func TestUsersGoOnWorking(t *testing.T) {
	simulate(t, func(s *site) {
		s.withMonitors()
		for _, do := range []func(id, request string) error{
			func(id, _ string) error { return s.Delete(id) }, s.Stop, s.Shelve, s.Reboot, s.Suspend,
			func(id, request string) error { return s.Resize(id, "", request) },
		} {
			id := s.add(batch{})
			s.after(3*time.Second, func() error { return do(id, "req-user") })
		}
		stopped := s.add(batch{VMState: "stopped"})
		s.after(3*time.Second, func() error { return s.Start(stopped, "req-user") })
		s.drain(nil, "deleted stays moved moved stays moved moved")
	})
}

func TestAnInstanceThatIsPausedAfterTheListingIsNotMigrated(t *testing.T) {
	simulate(t, func(s *site) {
		id := s.add(batch{})
		pause := sync.OnceValue(func() error { return s.Pause(id, "req-user") })
		s.onRequest = func(r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "os-migrations") && s.Host("a").Status == "disabled" {
				s.is("pause", pause(), nil)
			}
		}
		s.drain(ErrNotEmpty, "blocks:paused")
	})
}

func TestAnInstanceThatIsArrivingIsAwaited(t *testing.T) {
	for _, hosts := range [][]string{{"b"}, {"a", "b"}} {
		simulate(t, func(s *site) {
			s.options.Hosts = hosts
			s.must(s.LiveMigrate(s.add(batch{}), "b", "req-operator"))
			s.drain(nil, "moved")
			s.is("migrations", s.records(), "[completed completed]")
		})
	}
}

func TestTheSameCommandContinues(t *testing.T) {
	simulate(t, func(s *site) {
		s.add(batch{MigrationFault: novasim.MigrationStalls})
		s.add(batch{})
		s.drainFor(5*time.Second, context.DeadlineExceeded, "migrating waiting")
		s.after(5*time.Second, func() error { s.is("at a time", s.records(), "[running]"); return nil })
		s.drain(ErrNotEmpty, "blocks:aborted moved")
		s.is("migrations", s.records(), "[cancelled completed]")
	})
}

func TestFaultsOfTheAPICauseNoSecondMigration(t *testing.T) {
	action := api.Match{Kind: "action"}
	for name, fault := range map[string]api.Fault{
		"a lost response": {Match: action, Cut: "after", Count: 1},
		"a lost request":  {Match: action, Cut: "before", Count: 1},
		"a conflict":      {Match: action, Status: http.StatusConflict, Count: 1},
		"empty lists":     {Match: api.Match{Kind: "servers"}, LostQuery: true},
		"a restart":       {Status: http.StatusServiceUnavailable, For: "1m"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				s.add(batch{Count: 2})
				s.after(3*time.Second, func() error { return s.addFault(fault) })
				s.drain(nil, "moved moved")
				s.is("migrations", s.records(), "[completed completed]")
			})
		})
	}
}

func TestTheDrainStops(t *testing.T) {
	fence := func(host string) func(*site) error {
		return func(s *site) error { return s.SetService(host, nova.Down("nova-evac gen=1")) }
	}
	kill := func(host string) func(*site) error {
		return func(s *site) error { return s.ChangeHost(host, novasim.HostChange{Compute: "kill"}) }
	}
	for name, c := range map[string]struct {
		event func(*site) error
		want  error
	}{
		"the source is fenced":    {fence("a"), ErrHostDown},
		"another host is fenced":  {fence("c"), ErrHostDown},
		"the source is down":      {kill("a"), ErrHostDown},
		"the destination is down": {kill("b"), ErrHostDown},
		"an operator ends it":     {func(s *site) error { return s.SetService("a", nova.Enabled()) }, ErrEnabled},
		"Nova stays away":         {func(s *site) error { return s.addFault(api.Fault{Status: 503}) }, nova.ErrAnswered},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				s.options.Timeout = time.Hour
				s.must(s.addFault(noBytes))
				s.add(batch{Count: 2, MigrationFault: novasim.MigrationStalls})
				s.after(3*time.Second, func() error { return c.event(s) })
				s.drainFor(3*time.Minute, c.want, "migrating waiting")
				s.is("spare capacity", s.last.Report().Spare, nil)
			})
		})
	}
}

func TestAFencingKeepsItsMarker(t *testing.T) {
	simulate(t, func(s *site) {
		s.add(batch{})
		s.plan()
		s.must(s.SetService("a", nova.Down("nova-evac gen=1")))
		s.is("the drain stops", errors.Is(s.last.Run(s.Context(), func(Report) {}), ErrHostDown), true)
		s.is("reason", s.Host("a").DisabledReason, "nova-evac gen=1")
		_, err := Plan(s.Context(), s.options)
		s.is("another drain is refused", errors.Is(err, ErrHostDown), true)
	})
}

func TestNothingMovesThatMayHaveASecondGuest(t *testing.T) {
	lose := func(s *site, status nova.Status) string {
		id := s.add(batch{})
		s.must(s.LiveMigrateAndLose(id, "b", "req-operator", status))
		time.Sleep(2 * moveTime)
		return id
	}
	for name, prepare := range map[string]func(*site){
		"a completed migration":   func(s *site) { lose(s, nova.StatusCompleted) },
		"a reset after an error":  func(s *site) { s.must(s.ResetState(lose(s, nova.StatusError), "active", "")) },
		"a guest on another host": func(s *site) { s.withMonitors(); s.StartBehindNova(s.add(batch{}), "b") },
		"another host's instance": func(s *site) { s.withMonitors(); s.StartBehindNova(s.add(batch{Host: "b"}), "a") },
		"another source's instance": func(s *site) {
			s.withMonitors()
			s.options.Hosts = []string{"a", "b"}
			s.StartBehindNova(s.add(batch{VMState: "stopped"}), "b")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				prepare(s)
				s.allowDown("all")
				s.drain(ErrNotEmpty, "blocks:second_guest")
				s.is("requests", s.api.Requests().Counts["action"], 0)
			})
		})
	}
}

func TestTheMonitorKnowsBetterThanNova(t *testing.T) {
	simulate(t, func(s *site) {
		s.withMonitors()
		s.must(s.Crash(s.add(batch{})))
		s.must(s.SetIOError(s.add(batch{}), true))
		s.drain(ErrNotEmpty, "stays blocks:paused")
		s.is("migrations", s.records(), "[]")
	})
	simulate(t, func(s *site) {
		const foreign = "00000000-0000-4000-a000-000000000001"
		report := instancemonitor.Report{Domains: []instancemonitor.Domain{
			{ID: foreign, State: instancemonitor.Running}, {ID: s.add(batch{VMState: "stopped"}), State: instancemonitor.Running}}}
		s.withMonitors()
		s.options.Witnesses.Hosts = []string{"a"}
		s.replaceReport("a", func() (instancemonitor.Report, error) { return report, nil })
		s.drain(ErrNotEmpty, "blocks:unknown_to_nova blocks:state")
		s.allowDown("name:vm-*, name:" + foreign)
		s.drain(nil, "goes_down:unknown_to_nova goes_down:state")

		report = instancemonitor.Report{LibvirtError: "it hangs"}
		s.add(batch{})
		s.drain(ErrNotEmpty, "stays moved")

		report = instancemonitor.Report{} // as from a libvirt that is not Nova's
		s.add(batch{})
		s.drain(nil, "stays moved")
	})
}

func TestAGuestThatStartsAfterTheDrainIsNoticed(t *testing.T) {
	simulate(t, func(s *site) {
		id := s.add(batch{VMState: "stopped"})
		s.drain(nil, "stays")
		s.must(s.last.Confirm(s.Context()))
		s.must(s.Start(id, "req-user"))
		s.is("the confirmation", s.last.Confirm(s.Context()), ErrNotEmpty)
	})
}

func TestWithoutATimeoutOrBytesNothingIsAborted(t *testing.T) {
	for fault, c := range map[novasim.MigrationFault]struct {
		err  error
		want string
	}{
		novasim.MigrationStalls: {nil, "moved"},
		novasim.MigrationHangs:  {ErrNotEmpty, "blocks:stuck_migration"},
	} {
		simulate(t, func(s *site) {
			const speed = 60 // of the drain's clock, which saves thousands of polls
			began := time.Now()
			s.options.Timeout, s.options.Now = 0, func() time.Time { return began.Add(speed * time.Since(began)) }
			s.must(s.addFault(noBytes))
			id := s.add(batch{MigrationFault: fault})
			s.after(3*defaultPatience/speed, func() error { return s.SetMigrationFault(id, "") })
			s.drain(c.err, c.want)
			s.is("actions", s.actions(id), "[live-migration]")
		})
	}
}

func TestAnOldTaskIsStuckAtOnce(t *testing.T) {
	for age, want := range map[time.Duration]Cause{5 * time.Hour: "", 7 * time.Hour: StuckTask} {
		simulate(t, func(s *site) {
			s.plan()
			s.last.update("a", nova.Server{ID: "vm", Host: "a", VMState: "active", TaskState: "deleting",
				Updated: time.Now().Add(-age)})
			s.is("cause", s.last.Report().Instances[0].Cause, want)
		})
	}
}

func TestAMigrationGetsAFreshToken(t *testing.T) {
	simulate(t, func(s *site) {
		s.add(batch{})
		s.plan()
		time.Sleep(40 * time.Minute) // of the token's hour
		logins := 0
		s.onRequest = func(r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/auth/tokens") && len(s.records()) == 0 {
				logins++
			}
		}
		s.drain(nil, "moved")
		s.is("logins before the migration", logins, 1)
	})
}
