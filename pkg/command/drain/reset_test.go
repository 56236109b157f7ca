package drain

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

// simulateErringNova has monitors, and a Nova that puts an instance in error after a rollback.
func simulateErringNova(t *testing.T, test func(s *site)) {
	simulateWith(t, novasim.Config{ErrsAfterRollback: true}, func(s *site) {
		s.withMonitors()
		test(s)
	})
}

// onAbort calls do just before the cloud gets the first request to abort a migration.
func (s *site) onAbort(do func()) {
	s.onRequest = func(r *http.Request) {
		if r.Method == http.MethodDelete {
			s.onRequest = func(*http.Request) {}
			do()
		}
	}
}

func (s *site) wasReset(id string) bool { return slices.Contains(s.actions(id), "resetState") }

func (s *site) requireNoBlame() {
	s.Helper()
	s.is("harm", s.last.Report().HasDoneHarm, false)
	s.is("failing hosts", s.last.Report().FailingHosts, "[]")
}

func TestAnErrorAfterTheDrainsAbortIsResetAndIsNoHarm(t *testing.T) {
	simulateErringNova(t, func(s *site) {
		busy := []string{s.addBusy(), s.addBusy()}
		s.add(batch{})
		s.onMigration(3, func() {
			s.must(errors.Join(s.SetMigrationFault(busy[0], ""), s.SetMigrationFault(busy[1], "")))
		})
		s.drain(nil, "moved moved moved")
		s.is("migrations", s.records(), "[error error completed completed completed]")
		for n, id := range busy {
			s.is("actions", s.actions(id), "[live-migration resetState live_migration_cancel live-migration]")
			s.is("it counts as reset", s.last.Report().Instances[n].WasReset, true)
		}
		s.requireNoBlame()
		s.is("breaches", s.Report().Breaches, "[]")
		golden.Compare(s.T, "testdata/reset.golden", s.transcript())
	})
}

// The error comes a moment after the rollback. Here a poll falls between the two.
func TestAnErrorThatFollowsThePostponementIsReset(t *testing.T) {
	simulateErringNova(t, func(s *site) {
		s.options.Timeout = 0
		id := s.add(batch{Count: 2})
		s.SetArrivalFault("b", novasim.ArrivalIsSilent)
		s.onAbort(func() { time.Sleep(PollInterval - 100*time.Millisecond) })
		s.drain(nil, "moved moved")
		s.is("it was postponed before its reset", len(s.said) > 1 && !strings.Contains(s.said[1], "error"), true)
		s.is("a reset", s.wasReset(id), true)
		s.requireNoBlame()
	})
}

func TestAnErrorAfterTheAbortOfASilentMigrationIsReset(t *testing.T) {
	simulateErringNova(t, func(s *site) {
		s.options.Timeout = 0
		id := s.add(batch{})
		s.SetArrivalFault("b", novasim.ArrivalIsSilent)
		s.drain(nil, "moved")
		s.is("migrations", s.routes(), "[b:error c:completed]")
		s.is("a reset", s.wasReset(id), true)
		s.requireNoBlame()
	})
}

func TestAnErrorAfterTheOperatorsTimeoutIsReset(t *testing.T) {
	simulateErringNova(t, func(s *site) {
		s.add(batch{Count: 2, MigrationFault: novasim.MigrationStalls})
		s.add(batch{})
		s.drain(ErrNotEmpty, "blocks:aborted blocks:aborted moved")
		for _, server := range s.Servers("a") {
			s.is("its state", server.VMState, "active")
		}
		s.requireNoBlame()
		s.is("its explanation", strings.HasSuffix(s.last.Report().Instances[0].Why, "so its state was reset"), true)
	})
}

func TestAnInstanceIsResetOnlyIfItsGuestRunsOnTheSourceAlone(t *testing.T) {
	silence := func(host string) func(*site, string) {
		return func(s *site, _ string) {
			s.replaceReport(host, func() (instancemonitor.Report, error) {
				return instancemonitor.Report{}, context.DeadlineExceeded
			})
		}
	}
	fail := func(m api.Match, status int) func(*site, string) {
		return func(s *site, _ string) { s.must(s.addFault(api.Fault{Match: m, Status: status})) }
	}
	for name, c := range map[string]struct {
		event func(s *site, id string)
		want  string
	}{
		"the source's monitor is silent":      {silence("a"), "blocks:aborted"},
		"the destination's monitor is silent": {silence("b"), "blocks:aborted"},
		"the destination has no monitor":      {nil, "blocks:aborted"},

		"the destination has a guest": {func(s *site, id string) { s.StartBehindNova(id, "b") }, "blocks:second_guest"},
		"a third host has a guest":    {func(s *site, id string) { s.StartBehindNova(id, "c") }, "blocks:second_guest"},
		"its guest is paused": {func(s *site, id string) {
			s.must(s.SetIOError(id, true))
		}, "blocks:guest_down"},
		"no allocation proves the rollback": {fail(api.Match{Path: "/allocations/"}, http.StatusServiceUnavailable),
			"blocks:second_guest"},
		"the rollback has failed": {func(s *site, _ string) { s.SetArrivalFault("b", novasim.ArrivalIsNotUndone) },
			"blocks:failed"},
		"Nova refuses the reset": {fail(api.Match{Path: "/action$"}, http.StatusForbidden), "blocks:aborted"},
	} {
		t.Run(name, func(t *testing.T) {
			simulateErringNova(t, func(s *site) {
				id := s.add(batch{MigrationFault: novasim.MigrationStalls})
				s.allowDown("all")
				if c.event != nil {
					s.onAbort(func() { c.event(s, id) })
				} else { // a drain learns at its start which hosts to ask
					s.options.Witnesses.Hosts = []string{"a", "c"}
				}
				want := ErrNotEmpty
				if c.want == "blocks:guest_down" {
					want = ErrHarm
				}
				s.drain(want, c.want)
				s.is("its state", s.Servers("a")[0].VMState, "error")
				if c.want == "blocks:aborted" {
					s.requireNoBlame()
				}
			})
		})
	}
}

func TestAnInstanceThatChangesBeforeItsResetIsLeftAlone(t *testing.T) {
	simulateErringNova(t, func(s *site) {
		id := s.add(batch{MigrationFault: novasim.MigrationStalls})
		s.drainFor(5*time.Second, context.DeadlineExceeded, "migrating")
		s.must(s.AbortMigration(id, 1, true, ""))
		time.Sleep(time.Minute)
		s.plan()
		s.must(s.Stop(id, "req-user"))
		s.last.reset(s.Context(), s.last.known[id])
		s.is("a reset", s.wasReset(id), false)
	})
}

func TestAnErrorAfterAnotherAbortIsNeitherResetNorHarm(t *testing.T) {
	for name, c := range map[string]struct {
		after   time.Duration
		request string
	}{
		"an operator's": {5 * time.Second, "req-operator"},
		"Nova's limit":  {5 * time.Minute, ""},
	} {
		t.Run(name, func(t *testing.T) {
			simulateErringNova(t, func(s *site) {
				id := s.addBusy()
				s.after(c.after, func() error { return s.AbortMigration(id, 1, true, c.request) })
				s.drain(ErrNotEmpty, "blocks:aborted")
				s.is("a reset", s.wasReset(id), false)
				s.requireNoBlame()
				if c.request != "" {
					result := s.last.Report().ResultText(screen.Terminal{Width: 100})
					golden.Compare(s.T, "testdata/not_reset.golden", result)
				}
			})
		})
	}
}

func TestAnErrorAfterAFailedCopyIsStillHarm(t *testing.T) {
	simulateErringNova(t, func(s *site) {
		s.add(batch{Count: 3, MigrationFault: novasim.MigrationFails})
		s.drainFor(time.Hour, ErrHarm, "blocks:failed blocks:failed blocks:not_tried")
	})
}

func TestAGuestThatGoesDownAfterItsResetIsHarm(t *testing.T) {
	simulateErringNova(t, func(s *site) {
		id := s.add(batch{MigrationFault: novasim.MigrationStalls})
		s.onAbort(func() { s.after(5*time.Second, func() error { return s.Crash(id) }) })
		s.drain(ErrHarm, "blocks:guest_down")
		s.is("a reset", s.wasReset(id), true)
	})
}

func TestABusyGuestIsNotAbortedIfNoMonitorCouldConfirmItsReset(t *testing.T) {
	simulateErringNova(t, func(s *site) {
		s.options.Witnesses.Hosts = []string{"a", "c"}
		s.addBusy()
		s.add(batch{})
		s.drainFor(5*time.Minute, context.DeadlineExceeded, "migrating waiting")
		s.is("migrations", s.routes(), "[b:running]")
		s.is("it says why", strings.Contains(s.last.Report().Instances[0].Choices, "monitors of a and b"), true)
	})
}

func TestAnInstanceIsNotResetWhileItsGuestDoesNotRunOrItHasATask(t *testing.T) {
	for name, c := range map[string]struct {
		domain   instancemonitor.Domain
		task     string
		isNeeded bool
	}{
		"it runs":       {instancemonitor.Domain{State: instancemonitor.Running}, "", true},
		"it is paused":  {instancemonitor.Domain{State: instancemonitor.Paused}, "", false},
		"it is off":     {instancemonitor.Domain{State: instancemonitor.ShutOff}, "", false},
		"it has a task": {instancemonitor.Domain{State: instancemonitor.Running}, "rebooting_hard", false},
	} {
		i := running(func(i *instance) { i.VMState, i.TaskState, i.domain = "error", c.task, &c.domain })
		i.hasErred, i.isOwnAbort, i.isWitnessed = true, true, true
		if i.needsReset() != c.isNeeded {
			t.Errorf("%s: reset: %v, want %v", name, i.needsReset(), c.isNeeded)
		}
	}
}

// A poll reads the records and the doubts at different moments.
func TestASetbackOfAMigrationThatHasGivenWayIsForgotten(t *testing.T) {
	i := running(withRecord(nova.StatusError))
	i.abort, i.abortedFor, i.setbacks = intervention{count: 1}, NotConverging, []setback{{record: i.migration}}
	i.postponeIfGivenWay()
	if v := i.judge(); v.state != Waiting || len(v.failingHosts()) > 0 {
		t.Errorf("got %s:%s and the failing hosts %v, want a second try and none", v.state, v.cause, v.failingHosts())
	}
}
